#include "storage/merge/copy_version.h"

#include <algorithm>
#include <cassert>
#include <functional>

#include "storage/row/counter.h"
#include "storage/row/joinable.h"
#include "storage/row/long_string.h"

namespace syntropy {
namespace {

constexpr uint16_t kCopyCounter = 0xFFFE;
constexpr uint64_t kOriginalMask = (uint64_t{1} << 58) - 1;  // enough until the year 2109
constexpr uint64_t kHasWriter = uint64_t{1} << 58;
constexpr uint64_t kCopyTag = uint64_t{0b10110} << 59;

// The versions within a row keep the order that its format demands.
std::string map_versions(RowView row, const std::function<Version(Version)>& map) {
  const Version version = map(row.version);
  const auto inner = [&](Version old) { return std::max(map(old), version); };
  std::string encoded;
  std::string payload;
  switch (layout_of(row.kind)) {
    case Layout::kLongString: {
      LongString head = *parse_long_string(row);
      head.version = version;
      head.expiry_version = inner(head.expiry_version);
      head.changed = std::max(map(head.changed), head.expiry_version);
      return encode_long_string(head);
    }
    case Layout::kPiece: {
      const Piece piece = *parse_piece(row);
      encode_piece(version, {inner(piece.changed), piece.bytes}, &encoded);
      return encoded;
    }
    case Layout::kJoinable: {
      Joinable value = *parse_joinable(row);
      value.version = version;
      if (value.expiry_version != Version{}) value.expiry_version = inner(value.expiry_version);
      value.changed = std::max(inner(value.changed), value.expiry_version);
      return encode_joinable(row.kind, value);
    }
    case Layout::kCounter: {
      Counter counter = *parse_counter(row);
      Version& expiry = counter.expiry_version;
      if (expiry != Version{}) expiry = inner(expiry);
      if (expiry == version) expiry = {};
      for (CounterEntry& entry : counter.entries) entry.since = 0;
      encode_counter(counter, &payload, row.kind);
      row.payload = payload;
      break;
    }
    case Layout::kPlain:
      if (row.has_expiry_version()) row.expiry_version = inner(row.expiry_version);
      break;
    case Layout::kCollection:
      break;
  }
  row.version = version;
  row.history = {};
  encode_row(row, &encoded);
  return encoded;
}

}  // namespace

HlcStamp copy_stamp_above(HlcStamp floor) {
  return hlc_stamp(hlc_ms(floor) + (hlc_counter(floor) < kCopyCounter ? 0 : 1), kCopyCounter);
}

Version copy_version(HlcStamp stamp, Version original) {
  assert(hlc_counter(stamp) == kCopyCounter && original.stamp < stamp);
  const uint64_t tag = kCopyTag | (original.writer == 0 ? 0 : kHasWriter);
  return {stamp, tag | std::min(original.stamp, kOriginalMask)};
}

bool is_copy_version(Version version) {
  return hlc_counter(version.stamp) == kCopyCounter &&
         (version.writer & ~(kOriginalMask | kHasWriter)) == kCopyTag &&
         (version.writer & kOriginalMask) < version.stamp;
}

Version original_version(Version version) {
  if (!is_copy_version(version)) return version;
  return {version.writer & kOriginalMask, (version.writer & kHasWriter) == 0 ? 0 : kUnknownWriter};
}

std::string with_original_versions(const RowView& row) {
  return map_versions(row, original_version);
}

std::string with_copy_versions(const RowView& row, HlcStamp stamp) {
  return map_versions(row, [&](Version old) { return copy_version(stamp, old); });
}

std::string with_version(const RowView& row, Version version) {
  return map_versions(row, [&](Version old) { return old == row.version ? version : old; });
}

}  // namespace syntropy
