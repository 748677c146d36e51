// ValueHistory: which writes a string or an element has seen, and which of them still count. With it, a removal
// or a reset takes only what its site had seen (docs/conflicts.md).
//
// A row with a history is a kString or a kTombstone that shows the present value. So readers need not know
// of histories. Only writes and merges decode them (history_format.h).
//
//   1. An *assignment* gives a value. Assignments that were made apart all stay, and the later one shows.
//      One that a side has seen, and no longer has, was removed there.
//   2. Each writer has a running total of its *increments*. A reset notes how much of that it has seen, and
//      the rest is added to the value that shows.
//   3. A key's string is a register: its SET or DEL also removes the earlier assignments that it hasn't seen.
//   4. A row without a history has seen all that is older than its version, or than its counter's base.
//
// join() is commutative, associative and idempotent, but for `held`, which only grows.
// Sources: Bieniusa et al., "An optimized conflict-free replicated set", 2012; Weidner, Almeida: "An
// oblivious observed-reset embeddable replicated counter", 2022.
//
// Invariant: no stamp in a history is above that of its version.
//
// Thread safety: values and pure functions.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/row/sites/expiry_state.h"
#include "storage/row/version.h"

namespace syntropy {

/// Whose history it is. Numbers are part of the disk format.
enum class HistoryUse : uint8_t {
  kKey = 0,
  kField = 1,   // of a hash
  kMember = 2,  // of a collection whose elements don't expire
  kScore = 3,   // such a member, whose value is an encoded score
};

/// What an assignment does to an earlier one that it hasn't seen. Numbers are part of the disk format.
enum class Precedence : uint8_t { kLater = 0, kGreater = 1, kLess = 2 };

struct AssignedValue {
  HlcStamp stamp = 0;  // 0: there is none
  Precedence precedence = Precedence::kLater;
  std::string_view value = {};  // points into a row, into `owner`, or to what the writer has given
  std::shared_ptr<const std::string> owner = {};
};

/// A writer's increments up to one of them.
struct RunningTotal {
  HlcStamp stamp = 0;       // of that increment; 0: there is none
  std::string total = "0";  // a decimal (decimal.h)

  auto operator<=>(const RunningTotal&) const = default;
};

struct Increments {
  HlcStamp since = 0;  // of the first one; 0: there are none
  RunningTotal all = {};
  RunningTotal taken = {};   // by resets
  HlcStamp taken_at = 0;     // the last of those resets
  RunningTotal lapsed = {};  // known to be older than the lapse
};

struct WriterHistory {
  WriterId writer = 0;
  HlcStamp seen = 0;  // the history has all that the writer did to the value until then
  AssignedValue assignment = {};
  Increments increments = {};
};

/// What a write needs to know.
struct WriteTerms {
  Version version;       // the write takes nothing that is newer
  HlcStamp settled = 0;  // all sites hold all writes up to it; below `version`
  uint64_t now_ms = 0;   // Unix time
};

struct ValueHistory {
  /// The assignment that shows.
  struct Base {
    Version version;
    const AssignedValue* assignment = nullptr;  // null: there is none
  };

  HistoryUse use = HistoryUse::kKey;
  Version version = {};  // of the newest change
  Version cleared = {};  // older assignments are dead, and so are totals that have begun until then
  Version replaced = {};  // rule 3: older assignments are dead
  Version held = {};      // of a deleted key: until then it was a string
  HlcStamp settled = 0;   // counts as seen, of all writers
  ExpiryState expiry = {};
  boost::container::small_vector<WriterHistory, 2> writers = {};  // ascending by writer

  Base base() const;
  /// Whether there is a value. It may have expired.
  bool has_value() const { return base().assignment != nullptr || has_increments(); }
  bool has_increments() const;
  /// The value that has_value() speaks of. It points where an assignment does, or into `buffer`.
  std::string_view value(std::string* buffer) const;
  /// That value as a decimal, and "0" without one. Unset: it is no number.
  std::optional<std::string> number() const;
  bool has_seen(Version write) const;
  /// Null: that writer has left nothing here.
  const WriterHistory* find(WriterId writer) const;
  /// A collection at the same key has no element that is as old as this.
  Version collection_floor() const;

  /// `value` must outlive this. It is a key's or a field's expiry too; 0: never.
  void assign(const WriteTerms& terms, std::string_view value, uint64_t expires_at_ms,
              Precedence precedence = Precedence::kLater);
  void remove(const WriteTerms& terms);
  /// `delta` is a decimal. The value is a number, or is absent or has expired.
  void add(const WriteTerms& terms, std::string_view delta);
  /// Before a write at that stamp: removes all content, as a part of that write.
  void take_all(HlcStamp write) { take_up_to(write - 1, write); }
  /// Removes the content up to that stamp, without a write. False: there is none.
  bool take_older(HlcStamp limit);
  /// There is a value, and it has not expired.
  void set_expiry(const WriteTerms& terms, uint64_t expires_at_ms);
  /// Records that the expiry has passed, as the next write would.
  void let_lapse(const WriteTerms& terms);
  /// `resolved` is from resolve_expiries(). `a` and `b` are the histories that were joined into this one.
  void resolve_expiry(const ExpiryState& resolved, const ValueHistory& a, const ValueHistory& b);

  /// Drops what is dead or says nothing, so that histories which say the same have the same bytes.
  void normalize();

 private:
  WriterHistory& begin_write(const WriteTerms& terms);
  void take_up_to(HlcStamp limit, HlcStamp reset);
  void take_hidden(HlcStamp reset);
  void begin_life(const WriteTerms& terms);
  const RunningTotal& uncounted(const Increments& increments) const;
};

/// The result points where the arguments do.
ValueHistory join(const ValueHistory& a, const ValueHistory& b);

}  // namespace syntropy
