// HostCache: turns host names into IP addresses for dials, and goes on with the last good answer while
// DNS fails or hangs (RFC 8767, "Serving Stale Data to Improve DNS Resiliency").
//
//   1. Each dial asks DNS, so that a node which has moved is found at once.
//   2. If the name has a last good answer, the dial waits only kStaleAfterMs for DNS. If the last lookup
//      has failed or was late, the dial doesn't wait at all.
//   3. Only the names given to keep() have a last good answer. These are also looked up in the
//      background, because a node may never have dialed the peer that it needs after a failover.
//   4. A kept name that has had no answer yet takes the address from which its node's messages come.
//
// An old answer may lead to another node. The handshake finds that out, as it does for an IP address.
//
//   record := *(name 1*(" " ip) "\n")        Check: "a.example 10.0.0.1 ::1\n"
//
// Thread safety: one thread. No clock, no I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "membership/base/entry.h"
#include "rpc/resolver.h"

namespace syntropy {

/// False for an IP address, and for the empty text.
bool is_host_name(const std::string& host);

class HostCache {
 public:
  using Done = std::function<void(const ResolvedHost&)>;
  /// Begins a lookup. on_answer() must follow, but not before this call has returned.
  using LookUp = std::function<void(const std::string& name)>;

  static constexpr TimeMs kStaleAfterMs = 100;
  /// A dial of a name without a last good answer fails after so long.
  static constexpr TimeMs kTimeoutMs = 10'000;
  /// A kept name is looked up again after so long. One such lookup begins per second at most.
  static constexpr TimeMs kRefreshMs = 30'000;

  explicit HostCache(LookUp look_up) : look_up_(std::move(look_up)) {}

  /// Calls `done` once: with addresses at once, or with any result from on_answer() or tick().
  void resolve(const std::string& host, TimeMs now, Done done);
  /// Replaces the set of kept names. IP addresses among `hosts` are ignored.
  void keep(const std::set<std::string>& hosts);
  void on_answer(const std::string& name, const ResolvedHost& answer, TimeMs now);
  /// Whether a kept name has no last good answer.
  bool lacks_answer() const;
  /// The node of that name has connected from `ip`. Does nothing if the name has a last good answer.
  void note_origin(const std::string& name, const std::string& ip, TimeMs now);
  void tick(TimeMs now);
  /// UINT64_MAX: there is nothing to wait for.
  TimeMs next_deadline() const { return next_deadline_; }

  /// The last good answers. Equal answers give equal bytes.
  std::string record() const;
  /// Keeps the names of a record(), with their answers. Skips what is ill-formed.
  void restore(std::string_view record);
  /// The kept names for which the last good answer stands in now.
  std::vector<std::string> stale_names() const;

 private:
  struct Waiter {
    TimeMs until = 0;
    Done done;
  };
  struct Name {
    bool is_kept = false;
    std::vector<std::string> addresses;  // the last good answer; empty: there is none
    bool is_asked = false;               // a lookup is under way
    bool is_failing = false;             // the last lookup has failed, or this one is late
    TimeMs refresh_at = 0;               // 0: it has had no lookup since the start
    std::vector<Waiter> waiters;
  };

  void ask(const std::string& name, Name& entry);
  void refresh(TimeMs now);

  const LookUp look_up_;
  std::map<std::string, Name> names_;  // those that are kept or asked
  TimeMs paced_until_ = 0;             // no refresh begins before
  TimeMs next_deadline_ = UINT64_MAX;
};

}  // namespace syntropy
