// The bytes of a ValueHistory (history.h): RowView::history of a kString or a kTombstone.
//
//   history := flags:u16 n:varint writer*n settled:u64? cleared? replaced? held? expiry?
//   expiry  := version? at_ms:u64? since:u64? (lapse_at:u64 lapse_expiry:version)?
//   writer  := flags:u8 (seen:u64 id:u64)? (age precedence:u8)? value:text? increments?      ascending by id
//   increments := (since:u64 age)? total:text taken? lapsed?
//   age     := varint: how far the stamp is below `seen`
//   taken   := stamp:u64 total:text taken_at:u64          lapsed := stamp:u64 total:text
//   text    := bytes:varint bytes                                             (little-endian)
//
// The flags are those of history_format.cc. They leave out what is zero, and what the row repeats: the id
// and `seen` of the row's own version, a stamp that equals `seen`, the value that is the row's payload, and
// a version that is that of the last assignment.
//
// Check vector: writer 7 has added 5 to an absent key at stamp 9. The history is 0000 01 11 0135.
//
// Thread safety: pure functions.
#pragma once

#include <optional>
#include <string>

#include "storage/base/status.h"
#include "storage/row/row.h"
#include "storage/row/sites/history.h"

namespace syntropy {

/// Whether a row of that kind has a history, or stands for one: a tombstone, a string or a counter.
constexpr bool is_scalar(RowKind kind) {
  return layout_of(kind) == Layout::kPlain || is_counter(kind);
}

/// The use of the elements of that kind of collection.
constexpr HistoryUse history_use_in(RowKind collection) {
  if (has_scores(collection)) return HistoryUse::kScore;
  return kind_entry(collection).elements_expire ? HistoryUse::kField : HistoryUse::kMember;
}

/// Decodes the history of a row that has one. It points into the row. kCorruption: it is ill-formed.
Result<ValueHistory> decode_history(const RowView& row);

/// The history of a checked row that is_scalar(). If the row has none, this is the one that it stands for.
ValueHistory history_of(const RowView& row, HistoryUse use);

/// Appends the row to `out`, which the history must not point into. With `is_hidden` the row is a
/// tombstone, whatever the history holds.
void encode_history_row(const ValueHistory& history, std::string* out, bool is_hidden = false);

/// merge() of two rows that are is_scalar(), if at least one has a history.
void merge_histories(const RowView& a, const RowView& b, std::string* out);

/// The checked element of a collection, as a tombstone that keeps its content, or with that content again.
/// Unset: the element is so already.
std::optional<std::string> hide_element(RowKind collection, const RowView& element);
std::optional<std::string> reveal_element(const RowView& element);

/// A collection's floor takes an element by its version. But a removal that was made apart lifts that version,
/// and leaves older content. This is the checked element without that. Unset: it has none.
std::optional<std::string> without_content_under(const RowView& element, Version floor);

/// The checked row as versions without histories read it. What is hidden is dead there. Unset: they read the
/// row as it is.
/// With `marks_sums`, an integer that only increments have made becomes a counter that is_marked_sum().
std::optional<std::string> without_histories(const RowView& row, bool marks_sums = false);
bool is_marked_sum(const RowView& row);

}  // namespace syntropy
