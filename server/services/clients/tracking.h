// Tracking: tells clients that cache values when these are no longer good (CLIENT TRACKING).
//
// A client hears once of a key that it has read; in broadcast mode, of every key with one of its
// prefixes. Databases are not told apart, as in Redis.
//
// A client of the proxy also hears of the keys of other nodes (server/proxy/proxy_pool.h). Their replies
// and their changes travel apart, so a key that changed while its reply was on the way is invalidated
// once more behind that reply.
//
// Invariant: a key is remembered before it is read, and invalidated after its change is visible. So a
// client may hear of a key needlessly, but never keeps an old value.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/services/clients/client.h"
#include "storage/keyspace/commit/key_changes.h"

namespace syntropy {

struct TrackingOptions {
  uint64_t redirect = 0;           // the id of the client that gets the messages; 0: itself
  bool skips_own = false;          // NOLOOP
  std::set<std::string> prefixes;  // not empty: broadcast mode
  bool is_proxied = false;
};

class Tracking {
 public:
  /// Both must outlive this.
  Tracking(KeyInterest& interest, ClientRegistry& clients)
      : interest_(interest), clients_(clients) {}

  /// Its prefixes include those that it had.
  void start(Client& client, TrackingMode mode, const TrackingOptions& options);
  void stop(Client& client);
  TrackingOptions options_of(const Client& client) const;

  void remember(uint64_t client, std::string_view key);
  void invalidate(const KeyChanges& changes);
  /// For the clients of the proxy: these keys of another node have changed. None: any may have.
  void invalidate_proxied(std::span<const std::string_view> keys);
  /// After the client has got another node's reply about these keys, which were remembered before.
  void confirm(uint64_t client, std::span<const std::string> keys);
  bool has_proxied() const;
  /// Beyond so many keys, others are invalidated to make room. 0: no limit.
  void set_most_keys(uint64_t most);

  struct Counts {
    size_t clients = 0;
    size_t keys = 0;
    size_t items = 0;  // pairs of key and client
    size_t prefixes = 0;
  };
  Counts counts() const;

 private:
  using Table = std::map<std::string, std::set<uint64_t>, std::less<>>;

  bool is_spared(uint64_t client, uint64_t writer) const;
  void invalidate(Table::iterator key, uint64_t writer);
  using Broadcasts = std::map<uint64_t, std::vector<std::string_view>>;  // by client
  void invalidate(std::string_view key, uint64_t writer, Broadcasts* broadcasts);
  /// No keys: all.
  void send(uint64_t client, std::span<const std::string_view> keys) const;

  KeyInterest& interest_;
  ClientRegistry& clients_;
  mutable std::mutex mutex_;  // guards all below
  std::unordered_map<uint64_t, TrackingOptions> trackers_;
  Table keys_;  // may name clients that have stopped
  Table prefixes_;
  size_t items_ = 0;
  uint64_t most_keys_ = 0;
};

}  // namespace syntropy
