#include "server/services/clients/tracking.h"

#include <algorithm>
#include <vector>

#include "server/protocol/resp/reply.h"

namespace syntropy {

void Tracking::start(Client& client, TrackingMode mode, const TrackingOptions& options) {
  const std::lock_guard lock(mutex_);
  if (trackers_.insert_or_assign(client.id, options).second) ++interest_.in_events;
  for (const std::string& prefix : options.prefixes) prefixes_[prefix].insert(client.id);
  client.shared.tracking = mode;
  client.shared.redirect = static_cast<int64_t>(options.redirect);
  client.shared.redirect_broken = false;
}

void Tracking::stop(Client& client) {
  if (client.shared.tracking.exchange(TrackingMode::kOff) == TrackingMode::kOff) return;
  client.shared.redirect = -1;
  client.shared.redirect_broken = false;
  const std::lock_guard lock(mutex_);
  for (const std::string& prefix : trackers_[client.id].prefixes) {
    prefixes_[prefix].erase(client.id);
    if (prefixes_[prefix].empty()) prefixes_.erase(prefix);
  }
  trackers_.erase(client.id);
  --interest_.in_events;
  if (!trackers_.empty()) return;
  keys_.clear();
  items_ = 0;
}

TrackingOptions Tracking::options_of(const Client& client) const {
  const std::lock_guard lock(mutex_);
  const auto found = trackers_.find(client.id);
  return found == trackers_.end() ? TrackingOptions() : found->second;
}

void Tracking::remember(uint64_t client, std::string_view key) {
  const std::lock_guard lock(mutex_);
  const auto at = keys_.try_emplace(std::string(key)).first;
  std::set<uint64_t>& readers = at->second;
  if (readers.size() > 2 * trackers_.size())
    items_ -= std::erase_if(readers, [this](uint64_t id) { return !trackers_.contains(id); });
  if (readers.insert(client).second) ++items_;
  if (most_keys_ == 0 || keys_.size() <= most_keys_) return;
  invalidate(std::next(at) == keys_.end() ? keys_.begin() : std::next(at), 0);
}

void Tracking::set_most_keys(uint64_t most) {
  const std::lock_guard lock(mutex_);
  most_keys_ = most;
  while (most != 0 && keys_.size() > most) invalidate(keys_.begin(), 0);
}

bool Tracking::is_spared(uint64_t client, uint64_t writer) const {
  return client == writer && trackers_.contains(client) && trackers_.at(client).skips_own;
}

// A writer that is spared stays, for it may have read the key again in the same tick.
void Tracking::invalidate(Table::iterator key, uint64_t writer) {
  const std::string_view name = key->first;
  items_ -= std::erase_if(key->second, [&](uint64_t client) {
    if (is_spared(client, writer)) return false;
    const auto tracker = trackers_.find(client);
    if (tracker != trackers_.end() && tracker->second.prefixes.empty()) send(client, {&name, 1});
    return true;
  });
  if (key->second.empty()) keys_.erase(key);
}

void Tracking::invalidate(const KeyChanges& changes) {
  const std::lock_guard lock(mutex_);
  if (trackers_.empty()) return;
  if (changes.rearranged) {
    for (const auto& [client, options] : trackers_) send(client, {});
    keys_.clear();
    items_ = 0;
  }
  std::unordered_map<std::string_view, uint64_t> writers;  // 0: not one client alone
  for (const KeyEvent& event : changes.events) {
    uint64_t& writer = writers.emplace(event.key, event.client).first->second;
    if (writer != event.client) writer = 0;
  }
  Broadcasts broadcasts;
  for (const std::string& key : changes.changed) invalidate(key, writers[key], &broadcasts);
  for (const auto& [client, keys] : broadcasts) send(client, keys);
}

void Tracking::invalidate(std::string_view key, uint64_t writer, Broadcasts* broadcasts) {
  if (const auto read = keys_.find(key); read != keys_.end()) invalidate(read, writer);
  for (const auto& [prefix, listeners] : prefixes_) {
    if (!key.starts_with(prefix)) continue;
    for (const uint64_t client : listeners) {
      if (!is_spared(client, writer)) (*broadcasts)[client].push_back(key);
    }
  }
}

void Tracking::invalidate_proxied(std::span<const std::string_view> keys) {
  const std::lock_guard lock(mutex_);
  const auto is_proxied = [this](uint64_t client) {
    return trackers_.contains(client) && trackers_.at(client).is_proxied;
  };
  Broadcasts broadcasts;
  for (const std::string_view key : keys) invalidate(key, 0, &broadcasts);
  if (keys.empty()) {
    for (const auto& [client, options] : trackers_) broadcasts[client];
    for (auto& [key, readers] : keys_) items_ -= std::erase_if(readers, is_proxied);
    std::erase_if(keys_, [](const auto& key) { return key.second.empty(); });
  }
  for (const auto& [client, its_keys] : broadcasts) {
    if (is_proxied(client)) send(client, its_keys);
  }
}

void Tracking::confirm(uint64_t client, std::span<const std::string> keys) {
  if (keys.empty()) return;
  const std::lock_guard lock(mutex_);
  const auto tracker = trackers_.find(client);
  if (tracker == trackers_.end()) return;
  for (const std::string_view key : keys) {
    const auto read = keys_.find(key);
    if (read == keys_.end() || !read->second.contains(client)) {
      send(client, {&key, 1});
    } else if (!tracker->second.prefixes.empty()) {
      // In broadcast mode it was remembered only for this.
      items_ -= read->second.erase(client);
      if (read->second.empty()) keys_.erase(read);
    }
  }
}

bool Tracking::has_proxied() const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(trackers_, [](const auto& one) { return one.second.is_proxied; });
}

void Tracking::send(uint64_t client, std::span<const std::string_view> keys) const {
  const uint64_t redirect = trackers_.at(client).redirect;
  const std::shared_ptr<Client> deputy = redirect == 0 ? nullptr : clients_.find(redirect);
  const std::shared_ptr<Client> target = deputy ? deputy : clients_.find(client);
  if (!target || !target->push) return;
  const bool is_broken = redirect != 0 && !deputy;
  if (is_broken) target->shared.redirect_broken = true;
  std::string message;
  ReplyWriter writer(&message, target->shared.protocol);
  if (writer.is_resp3()) {
    writer.push(2);
    writer.bulk(is_broken ? "tracking-redir-broken" : "invalidate");
  } else if (deputy && is_listening(*deputy)) {
    writer.push(3);
    writer.bulk("message");
    writer.bulk("__redis__:invalidate");
  } else {
    return;  // it would take the message for a reply
  }
  if (is_broken) {
    writer.integer(target->shared.redirect);
  } else {
    keys.empty() ? writer.null() : writer.array(keys.size());
    for (const std::string_view key : keys) writer.bulk(key);
  }
  target->push(std::move(message));
}

Tracking::Counts Tracking::counts() const {
  const std::lock_guard lock(mutex_);
  return {trackers_.size(), keys_.size(), items_, prefixes_.size()};
}

}  // namespace syntropy
