#include "storage/keyspace/large/string_pieces.h"

#include <algorithm>
#include <cassert>

namespace syntropy {

StringPieces::StringPieces(TickStore& store, uint16_t physical_db, std::string_view key,
                           const RowView& head)
    : store_(store),
      key_(key),
      head_(*parse_long_string(head)),
      parts_(store, {physical_db, key, RowKind::kLongString}) {}

void StringPieces::create(TickStore& store, RowPlace& at, std::string_view key,
                          std::string_view bytes, uint64_t expires_at_ms, HlcStamp floor) {
  Version version = store.next_version(at);
  floor = std::max(floor, store.part_summary(at.row_key, RowKind::kLongString).newest.stamp);
  if (version.stamp <= floor) version.stamp = store.stamp_above(floor);
  const std::string head = encode_long_string({version, expires_at_ms, version, version, 0, 0});
  store.write_encoded(at, head);
  StringPieces(store, at.db, key, *decode_row(head)).write(at, 0, bytes);
}

// Without bytes or a version if the string has none there.
Piece StringPieces::piece_at(const RowPlace& at) const {
  const std::optional<RowView> row = parts_.row_at(at);
  if (row && row->version == head_.version) return *parse_piece(*row);
  const PartSummary& summary = parts_.summary();
  if ((summary.listed < head_.pieces || summary.newest > head_.version) && store_.rows().ok()) {
    store_.rows().fail_at(
        key_, Status::unavailable("pieces of the string have not reached this node yet"));
  }
  return {};
}

void StringPieces::read(uint64_t offset, uint64_t count, std::string* out) const {
  assert(offset + count <= head_.bytes);
  out->reserve(out->size() + count);
  for (const uint64_t end = offset + count; offset < end;) {
    const size_t from = offset % kPieceBytes;
    const size_t wanted = std::min<uint64_t>(kPieceBytes - from, end - offset);
    const RowPlace at = parts_.find(piece_name(offset / kPieceBytes));
    std::string_view stored = piece_at(at).bytes;
    stored = stored.substr(std::min(from, stored.size()), wanted);
    out->append(stored).append(wanted - stored.size(), '\0');
    offset += wanted;
  }
}

void StringPieces::begin_change(const RowPlace& at) {
  head_.changed = {store_.stamp_above(std::max(store_.write_floor(at), head_.changed.stamp)),
                   store_.shared().versions.writer()};
}

void StringPieces::write(RowPlace& at, uint64_t offset, std::string_view bytes) {
  assert(offset + bytes.size() <= kMostStringBytes);
  begin_change(at);
  head_.bytes = std::max(head_.bytes, offset + bytes.size());
  parts_.follow_head();
  std::string row;
  while (!bytes.empty()) {
    const size_t from = offset % kPieceBytes;
    const std::string_view patch = bytes.substr(0, kPieceBytes - from);
    const std::string name = piece_name(offset / kPieceBytes);
    offset += patch.size();
    bytes.remove_prefix(patch.size());
    RowPlace place = parts_.find(name);
    if (!place.known) continue;  // the command will be run again, or fail
    const Piece old = piece_at(place);
    if (old.changed >= head_.changed) head_.changed.stamp = store_.stamp_above(old.changed.stamp);
    encode_piece(head_.version, {head_.changed, old.bytes}, &row);
    const size_t begin = row.size() - old.bytes.size() + from;
    row.resize(std::max(row.size(), begin + patch.size()));
    patch.copy(row.data() + begin, patch.size());
    parts_.write(place, name, row);
  }
  parts_.save();
  head_.pieces = std::max(head_.pieces, static_cast<uint32_t>(parts_.summary().listed));
  store_.write_head(at, encode_long_string(head_));
}

void StringPieces::set_expiry(RowPlace& at, uint64_t expires_at_ms) {
  begin_change(at);
  head_.expiry_version = head_.changed;
  head_.expires_at_ms = expires_at_ms;
  store_.write_encoded(at, encode_long_string(head_));
}

}  // namespace syntropy
