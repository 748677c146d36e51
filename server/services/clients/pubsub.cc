#include "server/services/clients/pubsub.h"

#include <algorithm>
#include <utility>

#include "server/config/glob.h"
#include "server/protocol/resp/reply.h"
#include "storage/base/request_budget.h"

namespace syntropy {
namespace {

// A push in both protocols, made when it is first needed: most messages have listeners of one.
class Push {
 public:
  explicit Push(std::vector<std::string_view> parts) : parts_(std::move(parts)) {}

  void send_to(Client& client) {
    if (!client.push || client.shared.closing.load(std::memory_order_relaxed)) return;
    const int protocol = client.shared.protocol.load(std::memory_order_relaxed);
    std::string& bytes = bytes_[protocol == 3 ? 1 : 0];
    if (bytes.empty()) {
      ReplyWriter writer(&bytes, protocol);
      writer.push(parts_.size());
      for (const std::string_view part : parts_) writer.bulk(part);
    }
    client.push(bytes);
  }

 private:
  const std::vector<std::string_view> parts_;
  std::array<std::string, 2> bytes_;
};

// What one more name costs: its bytes, and about so many for the nodes of the containers. A name
// with several listeners is held once, and counts for each: any of them may be the last.
uint64_t cost_of(std::string_view name) { return name.size() + 256; }

std::string_view message_word(Listening kind) {
  return kind == Listening::kChannel ? "message" : "smessage";
}

std::atomic<uint32_t>& count_of(Client& client, Listening kind) {
  return client.shared.listening[static_cast<size_t>(kind)];
}

}  // namespace

std::string_view PubSub::verb(Listening kind, bool ends) {
  switch (kind) {
    case Listening::kChannel:
      return ends ? "unsubscribe" : "subscribe";
    case Listening::kPattern:
      return ends ? "punsubscribe" : "psubscribe";
    case Listening::kShardChannel:
      break;
  }
  return ends ? "sunsubscribe" : "ssubscribe";
}

void PubSub::subscribe(const std::shared_ptr<Client>& client, Listening kind,
                       std::string_view name) {
  const std::lock_guard lock(mutex_);
  add(client, kind, name);
}

void PubSub::keep_messages() {
  const std::lock_guard lock(mutex_);
  kept_.emplace();
  kept_bytes_ = 0;
}

bool PubSub::resubscribe(const std::shared_ptr<Client>& client,
                         const std::vector<Subscription>& all) {
  const std::lock_guard lock(mutex_);
  if (!kept_) return false;
  for (const auto& [kind, name] : all) add(client, kind, name);
  for (const auto& [channel, text, wording] : *kept_) {
    const std::string worded = wording ? wording(*client) : std::string();
    const std::string_view message = wording ? worded : text;
    for (const auto& [kind, name] : all) {
      if (kind == channel.kind && name == channel.name) {
        Push({message_word(kind), name, message}).send_to(*client);
      } else if (kind == Listening::kPattern && channel.kind == Listening::kChannel &&
                 glob_match(name, channel.name)) {
        Push({"pmessage", name, channel.name, message}).send_to(*client);
      }
    }
  }
  return true;
}

void PubSub::add(const std::shared_ptr<Client>& client, Listening kind, std::string_view name) {
  Names& all = names(kind);
  auto at = all.find(name);
  if (at == all.end()) at = all.emplace(name, Listeners()).first;
  if (!at->second.emplace(client->id, client).second) return;
  clients_[client->id][static_cast<size_t>(kind)].emplace(at->first);
  count_of(*client, kind).fetch_add(1, std::memory_order_relaxed);
  client->shared.listening_bytes.fetch_add(cost_of(name), std::memory_order_relaxed);
}

bool PubSub::unsubscribe(Client& client, Listening kind, std::string_view name) {
  const std::lock_guard lock(mutex_);
  const auto at = names(kind).find(name);
  if (at == names(kind).end() || !at->second.contains(client.id)) return false;
  remove(client, kind, at);
  return true;
}

// The client listens to it.
void PubSub::remove(Client& client, Listening kind, Names::iterator at) {
  const auto of_client = clients_.find(client.id);
  of_client->second[static_cast<size_t>(kind)].erase(at->first);
  count_of(client, kind).fetch_sub(1, std::memory_order_relaxed);
  client.shared.listening_bytes.fetch_sub(cost_of(at->first), std::memory_order_relaxed);
  const bool silent = std::all_of(of_client->second.begin(), of_client->second.end(),
                                  [](const auto& all) { return all.empty(); });
  if (silent) clients_.erase(of_client);
  at->second.erase(client.id);
  if (at->second.empty()) names(kind).erase(at);
}

std::vector<std::string> PubSub::names_of(const Client& client, Listening kind) const {
  const std::lock_guard lock(mutex_);
  const auto at = clients_.find(client.id);
  if (at == clients_.end()) return {};
  const auto& all = at->second[static_cast<size_t>(kind)];
  return {all.begin(), all.end()};
}

void PubSub::forget(Client& client) {
  for (const Listening kind :
       {Listening::kChannel, Listening::kPattern, Listening::kShardChannel}) {
    if (count_of(client, kind).load(std::memory_order_relaxed) == 0) continue;
    for (const std::string& name : names_of(client, kind)) unsubscribe(client, kind, name);
  }
}

void PubSub::keep(Listening kind, std::string_view channel, std::string_view message,
                  const Wording& wording) {
  constexpr size_t kMaxKeptBytes = size_t{4} << 20;
  kept_bytes_ += cost_of(channel) + message.size();
  if (kept_bytes_ > kMaxKeptBytes) kept_.reset();
  if (kept_) kept_->push_back({{kind, std::string(channel)}, std::string(message), wording});
}

// With the lock held, so that the messages of one publisher stay in order. Pushing only queues.
size_t PubSub::deliver(Listening kind, std::string_view channel, std::string_view message) {
  keep(kind, channel, message);
  const auto at = names(kind).find(channel);
  if (at == names(kind).end()) return 0;
  Push push({message_word(kind), channel, message});
  for (const auto& [id, client] : at->second) push.send_to(*client);
  return at->second.size();
}

size_t PubSub::publish(std::string_view channel, std::string_view message) {
  const std::lock_guard lock(mutex_);
  // Matching may exceed the publisher's budget, and then nobody gets the message.
  std::vector<const Names::value_type*> matches;
  for (const Names::value_type& entry : names(Listening::kPattern)) {
    if (glob_match(entry.first, channel)) matches.push_back(&entry);
  }
  if (RequestBudget::current().is_exceeded()) return 0;
  size_t receivers = deliver(Listening::kChannel, channel, message);
  for (const Names::value_type* const match : matches) {
    const auto& [pattern, listeners] = *match;
    Push push({"pmessage", pattern, channel, message});
    for (const auto& [id, client] : listeners) push.send_to(*client);
    receivers += listeners.size();
  }
  return receivers;
}

void PubSub::announce(std::string_view channel, const Wording& wording) {
  const std::lock_guard lock(mutex_);
  keep(Listening::kChannel, channel, {}, wording);
  const Names& channels = names(Listening::kChannel);
  if (const auto at = channels.find(channel); at != channels.end()) {
    for (const auto& [id, client] : at->second)
      Push({"message", channel, wording(*client)}).send_to(*client);
  }
  for (const auto& [pattern, listeners] : names(Listening::kPattern)) {
    if (!glob_match(pattern, channel)) continue;
    for (const auto& [id, client] : listeners)
      Push({"pmessage", pattern, channel, wording(*client)}).send_to(*client);
  }
}

size_t PubSub::receivers(std::string_view channel) const {
  size_t found = listeners(Listening::kChannel, channel);
  const std::lock_guard lock(mutex_);
  for (const auto& [pattern, listeners] : names(Listening::kPattern)) {
    if (glob_match(pattern, channel)) found += listeners.size();
  }
  return found;
}

size_t PubSub::publish_to_shard(std::string_view channel, std::string_view message) {
  const std::lock_guard lock(mutex_);
  return deliver(Listening::kShardChannel, channel, message);
}

void PubSub::end_shard_channels(const std::function<bool(std::string_view channel)>& served) {
  const std::lock_guard lock(mutex_);
  Names& all = names(Listening::kShardChannel);
  for (auto next = all.begin(); next != all.end();) {
    const auto at = next++;
    if (served(at->first)) continue;
    const std::string name = at->first;
    const Listeners listeners = at->second;
    for (const auto& [id, client] : listeners) {
      remove(*client, Listening::kShardChannel, all.find(name));
      if (!client->push) continue;
      std::string bytes;
      ReplyWriter writer(&bytes, client->shared.protocol.load(std::memory_order_relaxed));
      writer.push(3);
      writer.bulk(verb(Listening::kShardChannel, /*ends=*/true));
      writer.bulk(name);
      writer.integer(count_of(*client, Listening::kShardChannel).load(std::memory_order_relaxed));
      client->push(bytes);
    }
  }
}

std::vector<std::string> PubSub::channels(Listening kind) const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> all;
  all.reserve(names(kind).size());
  for (const auto& [name, listeners] : names(kind)) all.push_back(name);
  return all;
}

size_t PubSub::listeners(Listening kind, std::string_view name) const {
  const std::lock_guard lock(mutex_);
  const auto at = names(kind).find(name);
  return at == names(kind).end() ? 0 : at->second.size();
}

size_t PubSub::count(Listening kind) const {
  const std::lock_guard lock(mutex_);
  return names(kind).size();
}

}  // namespace syntropy
