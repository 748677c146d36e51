// LoginThrottle: how fast passwords may be tried from an address.
//
// An address may be wrong kAtOnce times in a row, and then once in kIntervalMs. A right password
// costs nothing: it only waits while its address has used that up, and then as long as the wrong
// ones that came before it take. Other addresses never wait.
//
// Only guesses count. A name and password that the node has checked before, right or wrong, tell the
// sender nothing new. So clients with a stale password don't use up what their balancer's address is
// allowed. Such an attempt still waits its turn: if it went ahead, a guesser could see at any speed
// whether it has hit a password that others send.
//
// An attempt that has to wait asks again, ten times a second, in the order of the tickets. Those who
// wait go before those who come, so that nobody gets ahead by connecting anew.
//
// Thread safety: any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <unordered_map>
#include <unordered_set>
#include <utility>

namespace syntropy {

class LoginThrottle {
 public:
  static constexpr uint64_t kAtOnce = 10;
  static constexpr uint64_t kIntervalMs = 100;
  /// Beyond so many addresses that were wrong within the last second or so, some are forgotten.
  static constexpr size_t kMostAddresses = 65536;
  /// At least so many of the latest fingerprints are remembered, and at most twice as many.
  static constexpr size_t kRememberedLogins = 4096;

  /// Whether a password from `address` (Client::network) may be looked at now. If not, the attempt
  /// has a ticket from then on: lower than those of all who begin to wait later. 0 is none.
  /// `now_ms` monotonic.
  bool admit(uint64_t address, uint64_t* ticket, uint64_t now_ms);
  /// Notes the fingerprint of a name and password that are being checked. Returns whether it was known.
  bool remember(uint64_t fingerprint);
  /// It was wrong, and remember() didn't know it.
  void failed(uint64_t address, uint64_t now_ms);
  /// Whether another one may be looked at at once: for several in one transaction.
  bool may_fail(uint64_t address, uint64_t now_ms) const;
  /// The attempt is given up.
  void leave(uint64_t address, uint64_t* ticket);

  /// Addresses held.
  size_t size() const {
    const std::lock_guard lock(mutex_);
    return addresses_.size();
  }

 private:
  struct Failures {
    uint64_t paid_at_ms = 0;  // each wrong one adds kIntervalMs
    uint64_t waiting = 0;     // attempts

    bool allow_more(uint64_t now_ms) const {
      return paid_at_ms <= now_ms + (kAtOnce - 1) * kIntervalMs;
    }
    bool matters(uint64_t now_ms) const { return waiting != 0 || paid_at_ms > now_ms; }
  };

  void make_room(uint64_t now_ms);

  mutable std::mutex mutex_;  // guards all below
  std::unordered_map<uint64_t, Failures> addresses_;
  std::unordered_set<uint64_t> recent_logins_;
  std::unordered_set<uint64_t> earlier_logins_;  // recent_logins_ when that was last full
  uint64_t swept_ms_ = 0;
  uint64_t last_ticket_ = 0;
};

inline bool LoginThrottle::admit(uint64_t address, uint64_t* ticket, uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  const auto at = addresses_.find(address);
  if (at == addresses_.end()) return true;
  Failures& failures = at->second;
  const bool waits = *ticket != 0;
  if (failures.allow_more(now_ms) && (waits || failures.waiting == 0)) {
    if (waits) --failures.waiting;
    *ticket = 0;
    return true;
  }
  if (!waits) {
    ++failures.waiting;
    *ticket = ++last_ticket_;
  }
  return false;
}

inline bool LoginThrottle::remember(uint64_t fingerprint) {
  const std::lock_guard lock(mutex_);
  if (recent_logins_.contains(fingerprint)) return true;
  const bool is_known = earlier_logins_.contains(fingerprint);
  if (recent_logins_.size() >= kRememberedLogins)
    earlier_logins_ = std::exchange(recent_logins_, {});
  recent_logins_.insert(fingerprint);
  return is_known;
}

inline void LoginThrottle::failed(uint64_t address, uint64_t now_ms) {
  const std::lock_guard lock(mutex_);
  if (addresses_.size() >= kMostAddresses && !addresses_.contains(address)) make_room(now_ms);
  uint64_t& paid_at_ms = addresses_[address].paid_at_ms;
  paid_at_ms = std::max(paid_at_ms, now_ms) + kIntervalMs;
}

inline bool LoginThrottle::may_fail(uint64_t address, uint64_t now_ms) const {
  const std::lock_guard lock(mutex_);
  const auto at = addresses_.find(address);
  return at == addresses_.end() || at->second.allow_more(now_ms);
}

inline void LoginThrottle::leave(uint64_t address, uint64_t* ticket) {
  if (std::exchange(*ticket, 0) == 0) return;
  const std::lock_guard lock(mutex_);
  --addresses_.at(address).waiting;
}

// All are looked at once an interval at most: when that many are wrong at the same time, it is of no
// use to do so for each.
inline void LoginThrottle::make_room(uint64_t now_ms) {
  if (now_ms >= swept_ms_ + kIntervalMs) {
    swept_ms_ = now_ms;
    std::erase_if(addresses_, [&](const auto& entry) { return !entry.second.matters(now_ms); });
  }
  if (addresses_.size() < kMostAddresses) return;
  const auto at = std::find_if(addresses_.begin(), addresses_.end(),
                               [](const auto& entry) { return entry.second.waiting == 0; });
  if (at != addresses_.end()) addresses_.erase(at);
}

}  // namespace syntropy
