// ExpiryState: the expiry of a value that several sites write (docs/conflicts.md).
//
//   1. The state is a register: the greater version wins. A deletion leaves it alone, so what survives a
//      deletion keeps its expiry.
//   2. A write to a deleted or expired value begins a new *life*, which has no expiry. It gets the version
//      right above the old one, so it cancels only the expiry that its site had seen.
//   3. If the old expiry had passed, the new state records a *lapse*. That hides all older content, and
//      removes nothing.
//   4. A primary that meets two states, neither of which had seen the other, calls resolve_expiries(). A lapse
//      is void if the other side had replaced that expiry in time. Then the hidden content is back.
//   5. Only the last lapse of a value can be void. The next one removes what this one hides.
//
// Thread safety: values and pure functions.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>

#include "storage/row/version.h"

namespace syntropy {

struct Lapse {
  HlcStamp at = 0;  // content below this stamp is hidden; 0: there is no lapse
  Version expiry;   // the version of the expiry that has passed

  auto operator<=>(const Lapse&) const = default;
};

struct ExpiryState {
  Version version;     // zero: no expiry was ever set
  uint64_t at_ms = 0;  // Unix time; 0: never
  /// From this stamp on, each expiry was replaced before it passed. Not below `lapse.at`.
  HlcStamp since = 0;
  Lapse lapse = {};

  auto operator<=>(const ExpiryState&) const = default;

  bool has_passed(uint64_t now_ms) const { return at_ms != 0 && at_ms <= now_ms; }
  /// A client sets the expiry of the live value. 0: it removes the expiry.
  void set(Version write, uint64_t expires_at_ms);
  /// Rule 2, for a value that was deleted.
  void cancel(HlcStamp write);
  /// Rule 3. `newest` is the last stamp of the expired value, and `write` is above it.
  void let_lapse(HlcStamp newest, HlcStamp write);
};

/// One of two rows that are about to be merged.
struct ExpiringRow {
  ExpiryState expiry;
  HlcStamp newest = 0;  // its last write
};

/// Rule 4. Returns a state that wins over both. Unset: the greater of the two is right as it is.
/// The order of the rows doesn't matter.
std::optional<ExpiryState> resolve_expiries(const ExpiringRow& a, const ExpiringRow& b,
                                            uint64_t now_ms);

}  // namespace syntropy
