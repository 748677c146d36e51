#include "server/services/clients/waiters.h"

#include <cassert>
#include <utility>

#include "server/protocol/resp/reply.h"

namespace syntropy {

std::string Waiter::refusal(std::string_view error) const {
  std::string reply;
  ReplyWriter writer(&reply, protocol);
  error.empty() ? writer.null_array() : writer.error(error);
  return reply;
}

void Waiters::set_wake(std::function<void()> wake) {
  const std::lock_guard lock(mutex_);
  wake_ = std::move(wake);
}

void Waiters::add(const WaiterPtr& waiter) {
  const std::lock_guard lock(mutex_);
  assert(!by_client_.contains(waiter->client));
  waiter->ticket = ++tickets_;
  by_client_[waiter->client] = waiter;
  for (const auto& [key, wish] : waiter->wishes)
    by_key_[key].queues[{waiter->db, wish}][waiter->ticket] = waiter;
  ++interest_.in_fills;
  if (waiter->timeout_ms != 0) ++with_timeout_;
}

WaiterPtr Waiters::take(uint64_t client, std::optional<uint64_t> ticket) {
  const std::lock_guard lock(mutex_);
  const auto found = by_client_.find(client);
  if (found == by_client_.end() || (ticket && found->second->ticket != ticket)) return nullptr;
  WaiterPtr waiter = std::move(by_client_.extract(found).mapped());
  for (const auto& [key, wish] : waiter->wishes) {
    const auto awaited = by_key_.find(key);
    auto& queues = awaited->second.queues;
    const auto queue = queues.find({waiter->db, wish});
    queue->second.erase(waiter->ticket);
    if (queue->second.empty()) queues.erase(queue);
    if (queues.empty()) by_key_.erase(awaited);
  }
  --interest_.in_fills;
  if (waiter->timeout_ms != 0) --with_timeout_;
  return waiter;
}

std::vector<WaiterPtr> Waiters::first(std::string_view key) const {
  const std::lock_guard lock(mutex_);
  std::vector<WaiterPtr> waiters;
  const auto awaited = by_key_.find(key);
  if (awaited == by_key_.end()) return waiters;
  for (const auto& [what, queue] : awaited->second.queues) waiters.push_back(queue.begin()->second);
  return waiters;
}

bool Waiters::awaits(std::string_view key) const {
  if (interest_.in_fills == 0) return false;
  const std::lock_guard lock(mutex_);
  return by_key_.contains(key);
}

void Waiters::signal(std::span<const std::string> keys, bool wakes) {
  if (keys.empty()) return;
  const std::lock_guard lock(mutex_);
  for (const std::string& key : keys) {
    const auto awaited = by_key_.find(key);
    if (awaited != by_key_.end() && !std::exchange(awaited->second.is_ready, true))
      ready_.push_back(key);
  }
  has_ready_ = !ready_.empty();
  if (wakes && has_ready_ && wake_) wake_();
}

std::optional<std::string> Waiters::take_ready() {
  const std::lock_guard lock(mutex_);
  if (ready_.empty()) return std::nullopt;
  std::string key = std::move(ready_.front());
  ready_.pop_front();
  has_ready_ = !ready_.empty();
  if (const auto awaited = by_key_.find(key); awaited != by_key_.end())
    awaited->second.is_ready = false;
  return key;
}

std::vector<std::string> Waiters::keys() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> keys;
  keys.reserve(by_key_.size());
  for (const auto& [key, awaited] : by_key_) keys.push_back(key);
  return keys;
}

Waiters::KeyTotals Waiters::key_totals() const {
  const std::lock_guard lock(mutex_);
  KeyTotals totals;
  for (const auto& [key, awaited] : by_key_) {
    // The queues of one database are neighbours.
    std::optional<uint16_t> counted_db;
    std::optional<uint16_t> ending_db;
    for (const auto& [what, queue] : awaited.queues) {
      const Waiter& waiter = *queue.begin()->second;
      if (std::exchange(counted_db, waiter.db) != waiter.db) ++totals.all;
      if (waiter.ends_on_deletion && std::exchange(ending_db, waiter.db) != waiter.db)
        ++totals.ending_on_deletion;
    }
  }
  return totals;
}

}  // namespace syntropy
