#include "server/services/clients/client.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {

namespace {

// Ids only grow and clients are appended, so the list is sorted.
template <class List>
auto position_of(List& clients, uint64_t id) {
  return std::lower_bound(
      clients.begin(), clients.end(), id,
      [](const std::shared_ptr<Client>& client, uint64_t wanted) { return client->id < wanted; });
}

}  // namespace

uint64_t held_bytes(Client& client) {
  ClientShared& shared = client.shared;
  uint64_t bytes = 0;
  for (const std::atomic<uint64_t>* part :
       {&shared.query_bytes, &shared.output_bytes, &shared.transaction_bytes,
        &shared.listening_bytes, &shared.forwarded_bytes, &shared.other_bytes}) {
    bytes += part->load(std::memory_order_relaxed);
  }
  const std::lock_guard lock(shared.mutex);
  return bytes + shared.name.size() + shared.lib_name.size() + shared.lib_version.size();
}

void ClientRegistry::add(const std::shared_ptr<Client>& client) {
  std::lock_guard lock(mutex_);
  client->id = next_id_++;
  clients_.push_back(client);
  if (client->shared.placeless) ++placeless_;
}

void ClientRegistry::remove(uint64_t id) {
  // The last reference may be ours; what it destroys must not run under the mutex.
  std::shared_ptr<Client> removed;
  std::lock_guard lock(mutex_);
  const auto at = position_of(clients_, id);
  if (at == clients_.end() || (*at)->id != id) return;
  removed = std::move(*at);
  clients_.erase(at);
  if (removed->shared.placeless.exchange(false)) --placeless_;
  std::erase(monitoring_, removed);
  monitors_.store(monitoring_.size(), std::memory_order_relaxed);
}

std::shared_ptr<Client> ClientRegistry::find(uint64_t id) const {
  std::lock_guard lock(mutex_);
  const auto at = position_of(clients_, id);
  return at != clients_.end() && (*at)->id == id ? *at : nullptr;
}

std::vector<std::shared_ptr<Client>> ClientRegistry::all() const {
  std::lock_guard lock(mutex_);
  return clients_;
}

size_t ClientRegistry::size() const {
  std::lock_guard lock(mutex_);
  assert(placeless_ <= clients_.size());
  return clients_.size() - placeless_;
}

std::shared_ptr<Client> ClientRegistry::find_public(uint64_t id) const {
  if (std::shared_ptr<Client> own = find(id); own && public_id(*own) == id) return own;
  const std::lock_guard lock(mutex_);
  // A client that changes its thread at the member has two guests for a moment. The later one stays.
  const auto at = std::find_if(clients_.rbegin(), clients_.rend(),
                               [id](const auto& client) { return client->set_wide_id == id; });
  return id != 0 && at != clients_.rend() ? *at : nullptr;
}

// The ids stay below 2^53, so a JavaScript number holds them.
uint64_t ClientRegistry::next_set_wide_id(uint64_t wall_us, size_t rank) {
  constexpr uint64_t kRanks = 32;
  const std::lock_guard lock(mutex_);
  last_id_step_ = std::max(last_id_step_ + 1, wall_us / kRanks);
  return last_id_step_ * kRanks + rank % kRanks;
}

void ClientRegistry::give_place(Client& client) {
  const std::lock_guard lock(mutex_);
  if (client.shared.placeless.exchange(false)) --placeless_;
}

void ClientRegistry::remember_kill(uint64_t now_ms, std::function<bool(Client&)> matches) {
  constexpr size_t kMaxKills = 256;
  const std::lock_guard lock(mutex_);
  if (kills_.size() == kMaxKills) kills_.erase(kills_.begin());
  kills_.push_back({now_ms, std::move(matches)});
}

bool ClientRegistry::was_killed(Client& client, uint64_t since_ms) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(
      kills_, [&](const Kill& kill) { return kill.at_ms > since_ms && kill.matches(client); });
}

size_t ClientRegistry::blocked() const {
  std::lock_guard lock(mutex_);
  return static_cast<size_t>(
      std::count_if(clients_.begin(), clients_.end(), [](const std::shared_ptr<Client>& client) {
        return client->shared.blocked.load(std::memory_order_relaxed);
      }));
}

void ClientRegistry::set_monitor(Client& client, bool on) {
  std::lock_guard lock(mutex_);
  const auto at = position_of(clients_, client.id);
  if (at == clients_.end() || at->get() != &client) return;
  if (client.shared.monitor.exchange(on) == on) return;
  if (on) {
    monitoring_.push_back(*at);
  } else {
    std::erase(monitoring_, *at);
  }
  monitors_.store(monitoring_.size(), std::memory_order_relaxed);
}

std::vector<std::shared_ptr<Client>> ClientRegistry::monitors() const {
  std::lock_guard lock(mutex_);
  return monitoring_;
}

}  // namespace syntropy
