#include "storage/row/kinds.h"

#include <algorithm>
#include <cassert>

#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/joinable.h"
#include "storage/row/long_string.h"
#include "storage/row/score.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

static_assert(std::ranges::all_of(kKindEntries, [](const KindEntry& entry) {
  return entry.layout == Layout::kCollection || entry.order == ElementOrder::kNone;
}));

template <class Payload>
Result<HlcStamp> stamp_of_change(const Result<Payload>& payload) {
  return payload.ok() ? Result<HlcStamp>(payload->changed.stamp) : payload.status();
}

}  // namespace

Status check_layout(const RowView& row) {
  switch (layout_of(row.kind)) {
    case Layout::kCollection:
      return check_collection(row);
    case Layout::kJoinable:
      return check_joinable(row);
    case Layout::kCounter:
    case Layout::kLongString:
    case Layout::kPiece:
      return newest_stamp_of(row).status();
    case Layout::kPlain:
      break;
  }
  return row.history.empty() ? Status() : decode_history(row).status();
}

Result<HlcStamp> newest_stamp_of(const RowView& row) {
  switch (layout_of(row.kind)) {
    case Layout::kCounter:
      return counter_newest_stamp(row);
    case Layout::kLongString:
      return stamp_of_change(parse_long_string(row));
    case Layout::kPiece:
      return stamp_of_change(parse_piece(row));
    case Layout::kJoinable:
      return stamp_of_change(parse_joinable(row));
    case Layout::kPlain:
    case Layout::kCollection:
      break;
  }
  return expiry_version_of(row).stamp;
}

Version expiry_version_of(const RowView& row) {
  if (row.has_expiry_version()) return row.expiry_version;
  if (!accumulates(row.kind)) return row.version;
  if (layout_of(row.kind) == Layout::kCounter) return counter_expiry_version(row);
  const Result<Joinable> value = parse_joinable(row);
  return value.ok() ? std::max(row.version, value->expiry_version) : row.version;
}

Status set_row_expiry(RowView* row, Version version, uint64_t expires_at_ms, std::string* buffer) {
  assert(!may_have_parts(row->kind));
  if (layout_of(row->kind) == Layout::kCounter) {
    if (Status set = counter_set_expiry(*row, version, buffer); !set.ok()) return set;
    row->payload = *buffer;
  } else if (layout_of(row->kind) == Layout::kJoinable) {
    const Result<Joinable> old = parse_joinable(*row);
    if (!old.ok()) return old.status();
    *buffer = encode_joinable(
        row->kind, {old->version, 0, std::max(version, old->changed), version, old->state});
    row->payload = decode_row(*buffer)->payload;
  } else {
    assert(layout_of(row->kind) == Layout::kPlain);
    row->history = {};
    (row->kind == RowKind::kString ? row->expiry_version : row->version) = version;
  }
  row->expires_at_ms = expires_at_ms;
  return {};
}

std::string renew_row(const RowView& row, Version version) {
  if (layout_of(row.kind) == Layout::kJoinable) {
    return encode_joinable(
        row.kind, {version, row.expires_at_ms, version, version, parse_joinable(row)->state});
  }
  std::string renewed;
  if (layout_of(row.kind) == Layout::kCounter) {
    const std::string sum = row.kind == RowKind::kScoreCounter
                                ? std::string(row.payload.substr(0, kScoreBytes))
                                : std::to_string(*counter_value_saturated(row));
    encode_row({RowKind::kString, version, row.expires_at_ms, sum}, &renewed);
  } else {
    assert(layout_of(row.kind) == Layout::kPlain);
    encode_row({row.kind, version, row.expires_at_ms, row.payload}, &renewed);
  }
  return renewed;
}

}  // namespace syntropy
