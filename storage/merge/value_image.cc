#include "storage/merge/value_image.h"

#include <xxhash.h>

#include <utility>

#include "storage/keyspace/checked_row.h"
#include "storage/merge/copy_version.h"
#include "storage/row/counter.h"
#include "storage/row/joinable.h"
#include "storage/row/library_row.h"
#include "storage/row/long_string.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

constexpr uint64_t kMaxPageBytes = uint64_t{128} << 20;

// Looks at every piece. What no piece holds reads as zeros, so only their number tells.
bool lacks_pieces(TickRows& rows, const PartOwner& owner, const LongString& head) {
  const std::string head_key = owner.head_key();
  uint64_t found = 0;
  for (uint64_t number = 0; number * kPieceBytes < head.bytes && found < head.pieces; ++number) {
    const RowPlace at = rows.find(owner.db, part_row_key(head_key, owner.kind, piece_name(number)));
    if (!at.row) continue;
    const Result<RowView> piece = decode_row(at.row->value());
    found += piece.ok() && piece->version == head.version ? 1 : 0;
  }
  return found < head.pieces && rows.ok();
}

// Fills an image with the elements of a key's value.
class ImageReader {
 public:
  ImageReader(Tick& tick, const StoredKey& stored, const ValueQuery& query, ValueImage* image)
      : tick_(tick), stored_(stored), query_(query), image_(*image) {}

  void read() {
    const RowView& row = *stored_.value();
    if (is_collection(row.kind)) {
      CollectionBuilder().finish(row.kind, row.version, parse_collection(row)->head, &image_.first);
    } else {
      encode_row(row, &image_.first);
    }
    if (auto plain = without_histories(*decode_row(image_.first))) image_.first = std::move(*plain);
    if (query_.cursor == 0 && stored_.is_live()) {
      image_.digest = digest_of_row(*decode_row(with_original_versions(row)));
      // The row of a small collection expires with its last element; the key's own expiry counts.
      image_.digest += is_collection(row.kind) ? key_expiry(row) : 0;
    }
    if (has_parts(row)) return read_parts(stored_.owner(row.kind));
    if (!is_collection(row.kind)) return;
    ElementReader reader(parse_collection(row)->elements);
    for (ElementView element; reader.next(&element);) {
      if (stored_.counts(element.row())) add(element.name, std::string(element.value));
    }
  }

 private:
  void add(std::string_view name, std::optional<std::string> row) {
    if (!row) return;
    if (auto plain = without_histories(*decode_row(*row))) row = std::move(plain);
    const RowView element = *decode_row(*row);
    if (element.kind != RowKind::kTombstone) {
      const uint64_t seed = digest_of_row(*decode_row(with_original_versions(element)));
      image_.digest += XXH3_64bits_withSeed(name.data(), name.size(), seed);
    }
    bytes_ += name.size() + row->size();
    image_.elements.push_back({std::string(name), std::move(*row)});
  }

  void read_parts(const PartOwner& owner) {
    const Parts parts(tick_.store(), owner);
    if (query_.subkeys) {
      image_.is_partial = true;
      tick_.long_command().allow_read(query_.subkeys->size());
      for (const std::string_view subkey : *query_.subkeys) {
        if (!subkey.starts_with(static_cast<char>(owner.kind))) continue;
        add(subkey.substr(1), stored_.part(parts, subkey.substr(1)));
      }
      return;
    }
    tick_.long_command().allow_read(parts.summary().rows);
    uint64_t position = query_.cursor;
    while (position < PartDirectory::kEnd && tick_.store().rows().ok()) {
      const bool is_full = image_.elements.size() >= query_.max_elements || bytes_ >= kMaxPageBytes;
      if (is_full && position != query_.cursor && owner.kind != RowKind::kLongString) {
        image_.next = position;
        return;
      }
      for (const std::string& name : parts.names_from(&position)) {
        add(name, stored_.part(parts, name));
      }
    }
    const bool has_dead = parts.summary().rows > parts.summary().listed;
    if (has_dead && tick_.store().shared().keeps_dead_rows()) read_tombstones(owner);
  }

  // No directory lists them. They are few, because they are purged soon.
  void read_tombstones(const PartOwner& owner) {
    const uint16_t slot = slot_of(owner.key);
    tick_.store().rows().walk(
        parts_begin(slot), parts_end(slot), [&](std::string_view row_key, std::string_view value) {
          const Result<RowView> row = decode_row(value);
          if (!row.ok() || row->kind != RowKind::kTombstone) return true;
          const Result<RowKeyView> key = decode_row_key(row_key);
          if (key.ok() && !key->subkey.empty() && owner_of(*key) == owner && stored_.counts(*row)) {
            add(name_of(*key), std::string(value));
          }
          return true;
        });
  }

  Tick& tick_;
  const StoredKey& stored_;
  const ValueQuery& query_;
  ValueImage& image_;
  uint64_t bytes_ = 0;  // of the elements so far
};

}  // namespace

bool KeyDeletion::covers(const RowView& row) const {
  if (up_to == 0 || *newest_stamp_of(row) > up_to) return false;
  return is_general || row.version.writer == writer || row.version.writer == node;
}

uint64_t digest_of_row(const RowView& row) {
  std::string facts(1, static_cast<char>(row.kind));
  std::string_view content;
  if (!is_collection(row.kind)) {
    put_fixed64_le(&facts, is_sum_from_nothing(row) ? 0 : row.version.stamp);
    put_fixed64_le(&facts, row.expires_at_ms);
  }
  switch (layout_of(row.kind)) {
    case Layout::kPlain:
      content = row.payload;
      break;
    case Layout::kCounter: {
      Counter counter = *parse_counter(row);
      counter.expiry_version = {};
      for (CounterEntry& entry : counter.entries) entry.since = 0;
      encode_counter(counter, &facts);
      break;
    }
    case Layout::kLongString:
      put_fixed64_le(&facts, parse_long_string(row)->bytes);
      break;
    case Layout::kPiece:
      content = parse_piece(row)->bytes;
      break;
    case Layout::kJoinable:
      content = parse_joinable(row)->state;
      break;
    case Layout::kCollection:
      break;  // its elements have digests of their own
  }
  return XXH3_64bits_withSeed(facts.data(), facts.size(),
                              XXH3_64bits(content.data(), content.size()));
}

StoredKey::StoredKey(TickStore& store, uint16_t physical_db, std::string_view key)
    : store_(store),
      key_(key),
      place_(store.rows().find(physical_db, store.first_row_key(physical_db, key))),
      first_row_(place_.row) {
  if (!first_row_) return;
  const Result<RowView> row = decode_row(first_row_->value());
  const Status sound = row.ok() ? check_payload(*first_row_.get(), *row) : row.status();
  if (!sound.ok()) {
    store.rows().fail_at(key, sound);
    return;
  }
  stored_ = *row;
  if (row->version.stamp <= store.databases().flush_stamp(physical_db)) return;
  is_live_ = store.live(*row, physical_db, place_.row_key);
  if (is_live_ && row->kind == RowKind::kLongString) {
    const LongString head = *parse_long_string(*row);
    const PartSummary summary = Parts(store, owner(row->kind)).summary();
    is_broken_ = (summary.listed < head.pieces || summary.newest > head.version) &&
                 lacks_pieces(store.rows(), owner(row->kind), head);
    is_live_ = !is_broken_;
  }
  const uint64_t expires_at_ms = key_expiry(*row);
  const bool has_expired = (expires_at_ms != 0 && expires_at_ms <= store.expiry().now_ms()) ||
                           store.expiry().stays_dead(*row, place_.row_key);
  if (is_live_ || (is_collection(row->kind) && !has_expired)) value_ = *row;
  find_deletion();
}

// A standalone store may drop a tombstone at any time, so nothing must depend on one.
void StoredKey::find_deletion() {
  const bool keeps_tombstones = store_.shared().keeps_dead_rows();
  Version version;
  if (stored_->kind == RowKind::kTombstone && keeps_tombstones) version = stored_->version;
  if (value_ && is_collection(value_->kind)) version = cleared_of(*value_);
  // Writer 0 marks what no client has deleted: an expiry, or the floor of a repair.
  if (version.writer == 0 || version.stamp <= store_.databases().flush_stamp(place_.db)) return;
  const bool is_tombstone = version != all_up_to(version.stamp);
  version = original_version(version);
  deletion_ = {version.stamp, keeps_tombstones && is_tombstone, version.writer,
               store_.shared().versions.writer()};
}

bool StoredKey::counts(const RowView& element) const {
  if (element.kind == RowKind::kPiece) return element.version == value_->version;
  if (!is_collection(value_->kind) || element.version <= floor_of(*value_)) return false;
  // A long read has a snapshot, which is older than a flush that came since.
  const HlcStamp flushed =
      store_.rows().is_frozen() ? 0 : store_.databases().flush_stamp(place_.db);
  if (element.version.stamp <= flushed) return false;
  if (element.kind == RowKind::kTombstone) return store_.shared().keeps_dead_rows();
  return !element.expired(store_.expiry().now_ms());
}

std::optional<std::string> StoredKey::part(const Parts& parts, std::string_view name) const {
  const RowPlace at = parts.find(name);
  const std::optional<RowView> row = parts.row_at(at);
  if (!row || !counts(*row)) return std::nullopt;
  const bool is_tombstone = row->kind == RowKind::kTombstone;
  if (!is_tombstone && parts.life(*row, at.row_key) != Life::kCounted) return std::nullopt;
  return std::string(at.row->value());
}

Result<ValueImage> read_image(Tick& tick, const ValueQuery& query, uint64_t now_ms) {
  ValueImage image;
  image.db = query.db;
  image.key = query.key;
  TickStore& store = tick.store();
  const bool is_database = query.db < store.shared().databases.count;
  if (!is_database && query.db != kLibraryDb) return image;
  // What a shard has set aside is no part of its data.
  const std::string& row_key = store.first_row_key(query.db, query.key);
  if (is_library_row(row_key) && !holds_code(row_key)) return image;
  tick.begin_shared();
  tick.begin_command(now_ms, ReadTier::kDisk);
  const StoredKey stored(store, is_database ? store.databases().physical(query.db) : query.db,
                         query.key);
  image.is_live = stored.is_live();
  image.is_broken = stored.is_broken();
  image.deletion = stored.deletion();
  if (stored.value()) ImageReader(tick, stored, query, &image).read();
  tick.end_shared();
  if (!tick.error().ok()) return tick.error();
  return image;
}

Status find_broken_strings(const RowCoverage& coverage, uint16_t first_slot, uint16_t last_slot,
                           const std::function<void(std::string_view row_key)>& found) {
  RowCache none(0);
  TickRows pieces(*coverage.engine, none);
  std::string begin;
  encode_row_position(first_slot, 0, 0, &begin);
  const auto rows = coverage.engine->iterate(begin, parts_end(last_slot), coverage.snapshot);
  for (rows->seek(begin); rows->valid();) {
    const Result<RowKeyView> key = decode_row_key(rows->key());
    if (key.ok() && !key->subkey.empty()) {
      rows->seek(parts_end(key->slot));
      continue;
    }
    const Result<RowView> row = decode_row(rows->value());
    if (key.ok() && row.ok() && row->kind == RowKind::kLongString &&
        coverage.is_live(*key, *row, rows->key(), coverage.watermark.expires_at_ms)) {
      pieces.begin_command(ReadTier::kDisk);
      pieces.read_from(coverage.snapshot);
      const Result<LongString> head = parse_long_string(*row);
      if (head.ok() && lacks_pieces(pieces, {key->db, key->key, row->kind}, *head)) {
        found(rows->key());
      }
      if (!pieces.ok()) return pieces.outcome();
    }
    rows->next();
  }
  return rows->status();
}

}  // namespace syntropy
