// PubSub: who listens to what is published. Channels, patterns over their names (glob.h), and shard
// channels, which are names of their own and belong to the slot of theirs.
//
// A message goes to the connections that listen at that moment. Only a new primary of a replica set
// keeps its first messages, for the listeners that come over from the former one. Of one
// publisher's messages each listener gets those of a channel in order.
//
// A connection in RESP2 that listens can do nothing but (un)subscribe, PING, RESET and QUIT; in
// RESP3 messages are pushes beside its replies (Redis 7's Pub/Sub).
//
// Thread safety: any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/services/clients/client.h"

namespace syntropy {

enum class Listening : uint8_t { kChannel, kPattern, kShardChannel };

struct Subscription {
  Listening kind = Listening::kChannel;
  std::string name;
};

class PubSub {
 public:
  /// What RESP calls it: "subscribe", "psubscribe", "ssubscribe"; with "un", as "punsubscribe".
  static std::string_view verb(Listening kind, bool ends);

  /// From now on the client gets what is published there. Nothing if it does already.
  void subscribe(const std::shared_ptr<Client>& client, Listening kind, std::string_view name);
  /// False: it didn't listen to that.
  bool unsubscribe(Client& client, Listening kind, std::string_view name);
  /// What the client listens to, in the order of the names.
  std::vector<std::string> names_of(const Client& client, Listening kind) const;
  /// The client is gone, or RESET.
  void forget(Client& client);

  /// Sends the message to all who listen; returns to how many, counted once for the channel and
  /// once for each pattern.
  size_t publish(std::string_view channel, std::string_view message);
  size_t publish_to_shard(std::string_view channel, std::string_view message);
  /// Makes the message for one listener. It runs under this object's lock, perhaps much later.
  using Wording = std::function<std::string(const Client& listener)>;
  /// publish() of a message that depends on its listener.
  void announce(std::string_view channel, const Wording& wording);
  /// What publish() would return.
  size_t receivers(std::string_view channel) const;
  /// Ends all listening to shard channels that `served` doesn't hold for, and tells those who did.
  void end_shard_channels(const std::function<bool(std::string_view channel)>& served);

  /// Drops the kept messages, and keeps those to come until they exceed 4 MiB.
  void keep_messages();
  /// Subscribes the client, and sends it the kept messages that it would have got. False, and nothing is
  /// done, if not all messages since keep_messages() are kept.
  bool resubscribe(const std::shared_ptr<Client>& client, const std::vector<Subscription>& all);

  /// With listeners now, in the order of their names.
  std::vector<std::string> channels(Listening kind) const;
  size_t listeners(Listening kind, std::string_view name) const;
  /// Of different names with listeners.
  size_t count(Listening kind) const;

 private:
  using Listeners = std::map<uint64_t, std::shared_ptr<Client>>;  // by id of the client
  using Names = std::map<std::string, Listeners, std::less<>>;

  struct Kept {
    Subscription channel;
    std::string message;
    Wording wording = nullptr;  // if set, it stands for the message
  };

  Names& names(Listening kind) { return names_[static_cast<size_t>(kind)]; }
  const Names& names(Listening kind) const { return names_[static_cast<size_t>(kind)]; }
  void add(const std::shared_ptr<Client>& client, Listening kind, std::string_view name);
  void remove(Client& client, Listening kind, Names::iterator at);
  void keep(Listening kind, std::string_view channel, std::string_view message,
            const Wording& wording = nullptr);
  size_t deliver(Listening kind, std::string_view channel, std::string_view message);

  mutable std::mutex mutex_;  // guards all below
  std::array<Names, 3> names_;
  // The reverse: what each client listens to, as views of the names above.
  std::unordered_map<uint64_t, std::array<std::set<std::string_view>, 3>> clients_;
  std::optional<std::vector<Kept>> kept_;  // unset: none are kept
  size_t kept_bytes_ = 0;
};

}  // namespace syntropy
