#include "storage/keyspace/large/string_pieces.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cassert>

namespace syntropy {

StringPieces::StringPieces(TickStore& store, uint16_t physical_db, std::string_view key,
                           const RowView& head)
    : store_(store),
      owner_{physical_db, key, RowKind::kLongString},
      head_(*parse_long_string(head)) {}

Parts& StringPieces::parts() const {
  if (!parts_) parts_.emplace(store_, owner_);
  return *parts_;
}

Parts& StringPieces::parts_to_change() {
  const RowView head{RowKind::kLongString, head_.version, 0, {}};
  if (parts().summary().floor != part_floor(head, head.kind)) parts().follow_head();
  return parts();
}

RowPlace& StringPieces::place_of(uint64_t number) const {
  if (place_.known && place_number_ == number) return place_;
  place_number_ = number;
  place_.db = owner_.db;
  set_part_row_key(store_.first_row_key(owner_.db, owner_.key), owner_.kind, piece_name(number),
                   &place_.row_key);
  place_.hash = XXH3_64bits(place_.row_key.data(), place_.row_key.size());
  store_.rows().look_up(place_);
  return place_;
}

// Of an empty string. Returns it.
std::string StringPieces::write_new_head(TickStore& store, RowPlace& at, uint64_t expires_at_ms,
                                         HlcStamp floor) {
  Version version = store.next_version(at);
  floor = std::max(floor, store.part_summary(at.row_key, RowKind::kLongString).newest.stamp);
  if (version.stamp <= floor) version.stamp = store.stamp_above(floor);
  std::string head = encode_long_string({version, expires_at_ms, version, version, 0, 0});
  store.write_encoded(at, head);
  return head;
}

void StringPieces::create(TickStore& store, RowPlace& at, std::string_view key,
                          std::string_view bytes, uint64_t expires_at_ms) {
  const std::string head = write_new_head(store, at, expires_at_ms, 0);
  StringPieces(store, at.db, key, *decode_row(head)).write(at, 0, bytes);
}

void StringPieces::create(TickStore& store, RowPlace& at, std::string_view key, SparseString string,
                          uint64_t expires_at_ms, HlcStamp floor) {
  const std::string head = write_new_head(store, at, expires_at_ms, floor);
  StringPieces pieces(store, at.db, key, *decode_row(head));
  pieces.begin_change(at);
  pieces.parts().follow_head();
  // As in a string that has grown by writes, a piece holds the last byte.
  if (string.size != 0) {
    const uint64_t last = string.size - 1;
    string.pieces[last / kPieceBytes].resize(last % kPieceBytes + 1);
  }
  for (auto& left = string.pieces; !left.empty(); left.erase(left.begin())) {
    const auto& [number, bytes] = *left.begin();
    if (left.size() == 1 || bytes.find_first_not_of('\0') != std::string::npos)
      pieces.write_pieces(number * kPieceBytes, bytes);
  }
  assert(pieces.head_.bytes == string.size);
  pieces.end_write(at);
}

bool StringPieces::is_complete() const {
  const PartSummary& summary = parts().summary();
  return summary.listed >= head_.pieces && summary.newest <= head_.version;
}

// Fails the command unless a piece that isn't here was never written.
void StringPieces::check_complete() const {
  if (!is_complete() && store_.rows().ok()) {
    store_.rows().fail_at(
        owner_.key, Status::unavailable("pieces of the string have not reached this node yet"));
  }
}

// Without bytes or a version if the string has none there.
Piece StringPieces::piece_at(const RowPlace& at) const {
  const std::optional<RowView> row = Parts::row_at(store_, owner_, at);
  if (row && row->version == head_.version) return *parse_piece(*row);
  check_complete();
  return {};
}

void StringPieces::read(uint64_t offset, uint64_t count, std::string* out) const {
  assert(offset + count <= head_.bytes);
  out->reserve(out->size() + count);
  for (const uint64_t end = offset + count; offset < end;) {
    const size_t from = offset % kPieceBytes;
    const size_t wanted = std::min<uint64_t>(kPieceBytes - from, end - offset);
    std::string_view stored = piece_at(place_of(offset / kPieceBytes)).bytes;
    stored = stored.substr(std::min(from, stored.size()), wanted);
    out->append(stored).append(wanted - stored.size(), '\0');
    offset += wanted;
  }
}

std::vector<uint64_t> StringPieces::numbers() const {
  std::vector<uint64_t> found;
  for (uint64_t position = 0; position < PartDirectory::kEnd && store_.rows().error().ok();) {
    for (const std::string& name : parts().names_from(&position)) {
      // A piece may have come ahead of the head that makes the string longer.
      if (name.size() == kPieceNameBytes && piece_number(name) * kPieceBytes < head_.bytes)
        found.push_back(piece_number(name));
    }
  }
  if (found.size() * kPieceBytes < head_.bytes) check_complete();
  std::ranges::sort(found);
  return found;
}

SparseString StringPieces::read_sparse() const {
  SparseString string{head_.bytes};
  for (const uint64_t number : numbers()) {
    const RowPlace& at = place_of(number);
    string.pieces.emplace_hint(string.pieces.end(), number,
                               piece_at(at).bytes.substr(0, head_.bytes - number * kPieceBytes));
  }
  return string;
}

void StringPieces::begin_change(const RowPlace& at) {
  head_.changed = {store_.stamp_above(std::max(store_.write_floor(at), head_.changed.stamp)),
                   store_.shared().versions.writer()};
}

void StringPieces::write(RowPlace& at, uint64_t offset, std::string_view bytes) {
  begin_change(at);
  // Merges may have brought pieces that the head doesn't count yet.
  if (store_.shared().keeps_dead_rows()) parts_to_change();
  write_pieces(offset, bytes);
  end_write(at);
}

void StringPieces::write_pieces(uint64_t offset, std::string_view bytes) {
  assert(offset + bytes.size() <= kMostStringBytes);
  head_.bytes = std::max(head_.bytes, offset + bytes.size());
  while (!bytes.empty()) {
    const size_t from = offset % kPieceBytes;
    std::string_view patch = bytes.substr(0, kPieceBytes - from);
    const uint64_t number = offset / kPieceBytes;
    offset += patch.size();
    bytes.remove_prefix(patch.size());
    RowPlace& place = place_of(number);
    // After a miss, this asks for the summary too. So one fetch brings both.
    const Piece old = piece_at(place);
    if (!place.known) continue;  // the command will be run again, or fail
    if (old.changed >= head_.changed) head_.changed.stamp = store_.stamp_above(old.changed.stamp);
    // The patch may begin behind the end of the piece.
    const size_t kept = std::min(from, old.bytes.size());
    std::string padded;
    if (kept < from) patch = padded.append(from - kept, '\0').append(patch);
    if (old.bytes.empty()) {
      std::string row;
      encode_piece(head_.version, {head_.changed, patch}, &row);
      parts_to_change().write(place, piece_name(number), row);
      continue;
    }
    std::array<char, sizeof(Version)> changed{};
    ByteWriter writer(changed.data());
    write_version(&writer, head_.changed);
    const Splice splices[] = {
        {kPieceHeaderBytes - changed.size(), changed.size(), {changed.data(), changed.size()}},
        {kPieceHeaderBytes + kept, std::min(patch.size(), old.bytes.size() - kept), patch}};
    store_.splice_row(place, splices);
  }
}

void StringPieces::end_write(RowPlace& at) {
  if (parts_) {
    parts_to_change().save();
    head_.pieces = std::max(head_.pieces, static_cast<uint32_t>(count()));
  }
  store_.write_head(at, encode_long_string(head_));
}

void StringPieces::set_expiry(RowPlace& at, uint64_t expires_at_ms) {
  begin_change(at);
  head_.expiry_version = head_.changed;
  head_.expires_at_ms = expires_at_ms;
  store_.write_encoded(at, encode_long_string(head_));
}

}  // namespace syntropy
