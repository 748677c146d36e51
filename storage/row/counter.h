// Counter: the payload of a kCounter row, an integer to which several writers add at the same time
// without losing each other's increments.
//
// The version of the row is its *base version*: that of the write (SET, or the first INCR of an
// absent key) that gave the counter its base. An increment leaves the version alone and raises the
// running total of its writer; a write of another kind gives the row a greater version, and with it
// drops all totals. The expiry has a version of its own, so that EXPIRE does not collide with
// increments made elsewhere.
//
//   payload := base:i64 expiry_stamp:u64 expiry_writer:u64 n:varint32 entry*n (since:u64*n)?
//   entry   := writer:u64 stamp:u64 total:i64                                   (little-endian)
//
// Entries ascend by writer. The expiry version is zero while the expiry is as old as the base;
// otherwise it is greater than the base version. value = base + sum of totals.
// Check vector: base 5, no expiry version, writer 7 at stamp 9 with total -2:
//   0500000000000000 0000000000000000 0000000000000000 01
//   0700000000000000 0900000000000000 feffffffffffffff
//
// A kString row whose payload is a decimal 64-bit integer in its shortest form is, for merging, the
// counter of the same version without entries (storage/row/merge.h). parse_counter() takes both.
//
// Linked sites count in histories (storage/row/sites/history.h). Sites of versions before 1.0 have stored two
// other forms, which are read and merged, and which the next write replaces. In the first, an entry has `since`, the stamp
// of its first increment. Such an entry outlasts a deletion or a base that is older than that
// (storage/row/merge.h). The list is left out if all are 0. The second is a kScoreCounter row, for a member
// of a sorted set. Its payload begins with the sum as a score (storage/row/score.h), and its base is a
// kString row with a whole score.
//
// Thread safety: pure functions and values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/row/row.h"
#include "storage/row/version.h"

namespace syntropy {

struct CounterEntry {
  WriterId writer = 0;
  HlcStamp stamp = 0;  // of the writer's newest increment
  int64_t total = 0;   // of all of the writer's increments since the base version
  HlcStamp since = 0;  // above the base version, and not above `stamp`; 0: it goes with its base

  bool operator==(const CounterEntry&) const = default;
};

struct Counter {
  int64_t base = 0;
  Version expiry_version;             // zero: the base version
  std::vector<CounterEntry> entries;  // ascending by writer, one per writer

  bool operator==(const Counter&) const = default;
};

namespace counter_detail {

/// parse_integer() without an optional, which GCC returns through memory. False: it is no integer.
bool read_integer(std::string_view text, int64_t* value);

}  // namespace counter_detail

/// The integer that `text` writes in its shortest decimal form (no sign but '-', no leading zeros,
/// no blanks); nullopt when it isn't one or needs more than 64 bits.
inline std::optional<int64_t> parse_integer(std::string_view text) {
  int64_t value = 0;
  return counter_detail::read_integer(text, &value) ? std::optional(value) : std::nullopt;
}

/// The counter in a kCounter or integer kString row. kInvalidArgument when the row is a string that
/// is no integer, or of another kind; kCorruption when the payload of a kCounter row is ill-formed.
Result<Counter> parse_counter(const RowView& row);
/// The same, but a kString row is read as the base of a counter of that kind.
Result<Counter> parse_counter(const RowView& row, RowKind kind);

/// Appends the payload of `counter` to `out`.
void encode_counter(const Counter& counter, std::string* out, RowKind kind = RowKind::kCounter);

/// The value of a counter or integer string row. Errors as parse_counter(), and kUnavailable when
/// the sum needs more than 64 bits, which increments made apart can bring about.
Result<int64_t> counter_value(const RowView& row);

/// As counter_value(), but a sum beyond 64 bits is the nearest that fits. What a reader sees.
/// Allocates nothing.
Result<int64_t> counter_value_saturated(const RowView& row);

/// Adds `delta` in the name of `writer` to a counter or integer string row. Replaces `payload` by
/// the payload of the resulting kCounter row, whose version, expiry and expiry version are as
/// before, and returns the new value. `stamp` is from the writer's clock; should the writer's own
/// entry carry one not below it, the entry's stamp grows by one instead.
/// `payload` may not be what `row` points into. On error it is unchanged:
///   kInvalidArgument, kCorruption  as parse_counter()
///   kUnavailable                   the value would need more than 64 bits
///   kIncomplete                    the value fits and the writer's running total would not: the
///                                  caller writes the sum as a string with a new version
Result<int64_t> counter_add(const RowView& row, WriterId writer, HlcStamp stamp, int64_t delta,
                            std::string* payload);

/// The greatest `since` in the row. 0: it has none, or is no sound counter.
HlcStamp counter_last_since(const RowView& row);

/// The encoded counter with another base, and with the entries that have begun after `version`. It keeps
/// an expiry that was set after that. Unset: there is no such entry, or `row` is no sound counter.
std::optional<std::string> rebase_counter(const RowView& row, Version version, int64_t base = 0);

/// Replaces `payload` by that of the kCounter row that has `row`'s base and entries and whose
/// expiry was set at `version`; kInvalidArgument when that isn't greater than the row's. The new
/// expiry itself goes into RowView::expires_at_ms of the resulting row. Errors as parse_counter().
Status counter_set_expiry(const RowView& row, Version version, std::string* payload);

/// expiry_version_of() and newest_stamp_of() (storage/row/kinds.h) of a kCounter row.
Version counter_expiry_version(const RowView& row);
Result<HlcStamp> counter_newest_stamp(const RowView& row);

}  // namespace syntropy
