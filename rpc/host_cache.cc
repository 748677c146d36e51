#include "rpc/host_cache.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cassert>
#include <sstream>

namespace syntropy {
namespace {

constexpr TimeMs kRefreshPaceMs = 1000;
constexpr TimeMs kLookupRetryMs = 1000;
constexpr size_t kMaxBackgroundLookups = 16;  // each takes a thread

}  // namespace

bool is_host_name(const std::string& host) {
  in_addr ignored{};
  return !host.empty() && host.find(':') == host.npos &&
         ::inet_pton(AF_INET, host.c_str(), &ignored) != 1;
}

void HostCache::resolve(const std::string& host, TimeMs now, Done done) {
  if (!is_host_name(host)) return done(std::vector{host});
  Name& entry = names_[host];
  ask(host, entry);
  const bool has_answer = !entry.addresses.empty();
  if (has_answer && entry.is_failing) return done(entry.addresses);
  entry.waiters.push_back({now + (has_answer ? kStaleAfterMs : kTimeoutMs), std::move(done)});
  next_deadline_ = std::min(next_deadline_, entry.waiters.back().until);
}

void HostCache::ask(const std::string& name, Name& entry) {
  if (!std::exchange(entry.is_asked, true)) look_up_(name);
}

void HostCache::keep(const std::set<std::string>& hosts) {
  for (auto& [name, entry] : names_) {
    if (hosts.contains(name)) continue;
    entry.is_kept = false;
    entry.addresses.clear();
  }
  std::erase_if(names_, [](const auto& at) { return !at.second.is_kept && !at.second.is_asked; });
  for (const std::string& host : hosts) {
    if (is_host_name(host) && !std::exchange(names_[host].is_kept, true)) next_deadline_ = 0;
  }
}

void HostCache::on_answer(const std::string& name, const ResolvedHost& answer, TimeMs now) {
  Name& entry = names_.at(name);
  assert(entry.is_asked && (!answer.ok() || !answer->empty()));
  entry.is_asked = false;
  entry.is_failing = !answer.ok();
  entry.refresh_at = now + (answer.ok() ? kRefreshMs : kLookupRetryMs);
  if (answer.ok()) entry.addresses = *answer;
  const ResolvedHost result = entry.addresses.empty() ? answer : ResolvedHost(entry.addresses);
  const std::vector<Waiter> waiters = std::exchange(entry.waiters, {});
  if (!entry.is_kept) names_.erase(name);
  next_deadline_ = 0;  // the next name may be looked up
  for (const Waiter& waiter : waiters) waiter.done(result);
}

bool HostCache::lacks_answer() const {
  return std::ranges::any_of(
      names_, [](const auto& at) { return at.second.is_kept && at.second.addresses.empty(); });
}

void HostCache::note_origin(const std::string& name, const std::string& ip, TimeMs now) {
  const auto found = names_.find(name);
  if (found == names_.end() || ip.empty() || is_host_name(ip)) return;
  Name& entry = found->second;
  if (!entry.is_kept || !entry.addresses.empty()) return;
  entry.addresses = {ip};
  for (Waiter& waiter : entry.waiters) waiter.until = std::min(waiter.until, now + kStaleAfterMs);
  next_deadline_ = 0;
}

void HostCache::tick(TimeMs now) {
  if (now < next_deadline_) return;
  next_deadline_ = UINT64_MAX;
  refresh(now);
  std::vector<std::pair<Done, ResolvedHost>> late;
  for (auto& [name, entry] : names_) {
    for (Waiter& waiter : std::exchange(entry.waiters, {})) {
      if (waiter.until > now) {
        next_deadline_ = std::min(next_deadline_, waiter.until);
        entry.waiters.push_back(std::move(waiter));
        continue;
      }
      entry.is_failing = true;
      late.emplace_back(std::move(waiter.done), entry.addresses);
      if (entry.addresses.empty())
        late.back().second = Status::unavailable("cannot resolve " + name + ": DNS doesn't answer");
    }
  }
  // Last, because a callback may dial again.
  for (const auto& [done, result] : late) done(result);
}

// New names are asked at once. The others take turns, so the load on DNS doesn't grow with the cluster.
void HostCache::refresh(TimeMs now) {
  auto asked = static_cast<size_t>(
      std::ranges::count_if(names_, [](const auto& at) { return at.second.is_asked; }));
  auto oldest = names_.end();
  for (auto at = names_.begin(); at != names_.end() && asked < kMaxBackgroundLookups; ++at) {
    Name& entry = at->second;
    if (entry.is_asked) continue;
    if (entry.refresh_at == 0) {
      ask(at->first, entry);
      ++asked;
    } else if (oldest == names_.end() || entry.refresh_at < oldest->second.refresh_at) {
      oldest = at;
    }
  }
  if (oldest == names_.end() || asked >= kMaxBackgroundLookups) return;
  if (now >= std::max(oldest->second.refresh_at, paced_until_)) {
    ask(oldest->first, oldest->second);
    paced_until_ = now + kRefreshPaceMs;
  }
  next_deadline_ = std::max(oldest->second.refresh_at, paced_until_);
  assert(next_deadline_ > now);
}

std::string HostCache::record() const {
  std::string record;
  for (const auto& [name, entry] : names_) {
    if (!entry.is_kept || entry.addresses.empty()) continue;
    // DNS may rotate the addresses of a name. IPv4 comes first, as in an answer.
    std::set<std::pair<bool, std::string>> sorted;
    for (const std::string& ip : entry.addresses) sorted.emplace(ip.find(':') != ip.npos, ip);
    record += name;
    for (const auto& [is_v6, ip] : sorted) record += " " + ip;
    record += '\n';
  }
  return record;
}

void HostCache::restore(std::string_view record) {
  std::istringstream lines{std::string(record)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string name;
    if (!(words >> name) || !is_host_name(name)) continue;
    Name& entry = names_[name];
    entry.is_kept = true;
    for (std::string ip; words >> ip;) {
      if (!is_host_name(ip)) entry.addresses.push_back(ip);
    }
    next_deadline_ = 0;
  }
}

std::vector<std::string> HostCache::stale_names() const {
  std::vector<std::string> stale;
  for (const auto& [name, entry] : names_) {
    if (entry.is_failing && !entry.addresses.empty()) stale.push_back(name);
  }
  return stale;
}

}  // namespace syntropy
