#include "storage/keyspace/large/parts.h"

#include <xxhash.h>

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cassert>
#include <map>
#include <vector>

#include "storage/base/slot.h"
#include "storage/row/counter.h"
#include "storage/row/merge.h"

namespace syntropy {
namespace {

constexpr size_t kUsuallyPrefetched = 64;

}  // namespace

ExpiryWatermark part_watermark(TickRows& rows) {
  const RowRef stored = rows.record(kPartWatermarkKey);
  if (!stored) return {};
  const Result<ExpiryWatermark> watermark =
      decode_watermark(decode_part_record(stored->value()).value_or(PartRecord{}).body);
  if (watermark.ok()) return *watermark;
  rows.fail(watermark.status());
  return {};
}

std::vector<uint16_t> slots_with_parts(TickRows& rows, uint16_t first, uint16_t last) {
  std::vector<uint16_t> slots;
  for (uint32_t next = first; next <= last;) {
    const auto from = static_cast<uint16_t>(std::exchange(next, kSlotCount));
    rows.walk(parts_begin(from), parts_end(last), [&](std::string_view key, std::string_view) {
      if (key.size() < sizeof(uint16_t)) return true;
      const auto slot = load_be<uint16_t>(key.data());
      const bool is_part = key >= parts_begin(slot);
      if (is_part) slots.push_back(slot);
      next = slot + is_part;
      return false;
    });
  }
  return slots;
}

bool has_at_most_parts(TickRows& rows, uint16_t slot, uint64_t most) {
  uint64_t parts = 0;
  rows.walk(part_records_of_slot(kPartSummaryPrefix, slot),
            part_records_of_slot(kPartSummaryPrefix, slot + 1),
            [&](std::string_view, std::string_view value) {
              const Result<PartSummary> summary = decode_part_summary(value);
              parts += summary.ok() ? summary->rows : 0;
              return parts <= most;
            });
  return parts <= most;
}

bool settle_spreading(CollectionHead* head) {
  if (head->spread <= std::max(head->purged, head->cleared.stamp)) return false;
  head->purged = head->spread;
  return true;
}

void rewrite_head(TickStore& store, const PartOwner& owner, const RowView& row,
                  CollectionHead head) {
  std::string encoded;
  CollectionBuilder().finish(row.kind, row.version, std::move(head), &encoded);
  RowPlace at = store.rows().find(owner.db, owner.head_key());
  store.write_head(at, encoded);
}

void follow_head(TickStore& store, std::string_view head_row_key, RowKind kind) {
  const RowKeyView key = *decode_row_key(head_row_key);
  if (kind == RowKind::kStream)
    store.note_filled(key.key);  // if it is gone, its groups stop waiting
  Parts parts(store, {key.db, key.key, kind});
  if (parts.summary().rows == 0) return;
  parts.follow_head();
  parts.save();
}

Parts::Parts(TickStore& store, const PartOwner& owner)
    : store_(store), owner_(owner), head_key_(store.first_row_key(owner.db, owner.key)) {
  load();
}

void Parts::load() {
  saved_ = store_.part_summary(head_key_, owner_.kind);
  // A snapshot is older than a flush that came since.
  const HlcStamp flushed = rows_.is_frozen() ? 0 : store_.databases().flush_stamp(owner_.db);
  if (saved_.newest.stamp <= flushed) {
    saved_ = {};
    saved_.seed = store_.shared().versions.writer();  // random, so that nobody can crowd a page
  }
  summary_ = saved_;
}

std::vector<RowPlace> Parts::prefetch(std::span<const ElementChange> changes) const {
  boost::container::small_vector<std::string_view, kUsuallyPrefetched> names;
  for (const ElementChange& change : changes) names.push_back(change.name);
  std::vector<RowPlace> places(names.size());
  prefetch({names.data(), names.size()}, places);
  return places;
}

void Parts::prefetch(std::span<const std::string_view> names, std::span<RowPlace> places) const {
  for (size_t i = 0; i < names.size(); ++i)
    set_part_row_key(head_key_, owner_.kind, names[i], &places[i].row_key);
  // In a loop of its own, because bytes that were just written are slow to read.
  boost::container::small_vector<uint64_t, kUsuallyPrefetched> hashes;
  for (RowPlace& at : places.first(names.size())) {
    at.hash = XXH3_64bits(at.row_key.data(), at.row_key.size());
    at.db = owner_.db;
    at.known = true;
    hashes.push_back(at.hash);
  }
  store_.shared().cache.prefetch({hashes.data(), hashes.size()});
}

std::optional<RowView> Parts::row_at(TickStore& store, const PartOwner& owner, const RowPlace& at) {
  if (!at.row) return std::nullopt;
  const Result<RowView> row = decode_row(at.row->value());
  if (!at.row->was_checked()) {
    const Status sound = row.ok() ? check_row(*decode_row_key(at.row_key), *row) : row.status();
    if (!sound.ok()) {
      store.rows().fail_at(owner.key, sound);
      return std::nullopt;
    }
    at.row->note_checked();
  }
  if (!store.rows().is_frozen() && row->version.stamp <= store.databases().flush_stamp(owner.db)) {
    return std::nullopt;
  }
  return *row;
}

Life Parts::life(const RowView& part, std::string_view row_key) const {
  return life_of_part(part, summary_.floor,
                      [&] { return part_watermark(rows_).covers(part.expires_at_ms, row_key); });
}

Version Parts::floor_wanted() const {
  const RowPlace at = rows_.find(owner_.db, head_key_);
  if (!at.row) return summary_.floor;
  const Result<RowView> head = decode_row(at.row->value());
  if (!head.ok()) return summary_.floor;
  const Version floor = part_floor(*head, owner_.kind);
  // Except at a site, compaction takes dead first rows. Then only the summary knows what died.
  if (head->kind != owner_.kind || !has_parts(*head)) return std::max(floor, summary_.floor);
  const bool may_go = !store_.shared().keeps_dead_rows() && head->expires_at_ms != 0 &&
                      store_.expiry().watermark().covers(head->expires_at_ms, head_key_);
  return may_go ? head->version : floor;
}

void Parts::follow_head() {
  const Version floor = floor_wanted();
  if (floor > summary_.floor) raise_floor(floor);
  if (floor == summary_.floor || !rows_.ok()) return;
  // A repair has brought back a value whose deletion was forgotten.
  summary_.floor = floor;
  if (summary_.rows == summary_.listed) return;
  save();
  rebuild(store_, slot_of(owner_.key), &owner_);
  load();
}

void Parts::raise_floor(Version floor) {
  summary_.floor = floor;
  if (summary_.listed == 0 || floor < summary_.oldest_listed) return;
  if (floor >= summary_.newest) {
    unlist_all();
    summary_.expiring = 0;
    return;
  }
  // One node has deleted the key while another one wrote to it.
  const TickRows::UseDisk disk(rows_);
  summary_.oldest_listed = summary_.newest;
  for (uint64_t position = 0; position < PartDirectory::kEnd && rows_.ok();) {
    for (const std::string& name : names_from(&position)) {
      const RowPlace at = find(name);
      const RowView part = row_at(at).value_or(RowView{});
      if (part.version > floor) {
        summary_.oldest_listed = std::min(summary_.oldest_listed, part.version);
      } else if (unlist(name, part)) {
        if (is_sequence(owner_.kind) && position < PartDirectory::kEnd) --position;
        summary_.expiring -= part.expires_at_ms != 0;
      }
    }
  }
}

// A position in a list or stream is a rank.
std::vector<std::string> Parts::names_from(uint64_t* position) const {
  if (!is_sequence(owner_.kind)) {
    const PartDirectory::Page page = directory_.read_on(position);
    return {page.names.begin(), page.names.end()};
  }
  constexpr uint64_t kNamesAtOnce = 16;
  const uint64_t end = std::min(*position + kNamesAtOnce, summary_.listed);
  std::vector<std::string> names;
  order_.walk(*position, end, false, [&](const OrderNode& leaf, size_t from, size_t to) {
    while (from < to) names.emplace_back(leaf.key(from++));
    return true;
  });
  *position = end == summary_.listed ? PartDirectory::kEnd : end;
  return names;
}

void Parts::list(std::string_view name, const RowView& part) {
  if (batch_) return batch_->add(name, part);
  const bool by_name = is_sequence(owner_.kind);
  if (!by_name) directory_.add(name);
  if (!is_ordered(owner_.kind)) return;
  OrderEntry entry(owner_.kind, name, part);
  if (gathers_) return gather(std::move(entry), /*removes=*/false);
  if (!order_.put(entry.key, entry.value) || !by_name) return;
  ++summary_.listed;
  if (is_restamped(name)) ++summary_.restamped_to;
}

bool Parts::unlist(std::string_view name, const RowView& part) {
  if (batch_) {
    batch_->remove(name, part);
    return true;
  }
  if (has_scores(owner_.kind)) order_.remove(OrderEntry(owner_.kind, name, part).key);
  if (!is_sequence(owner_.kind)) return directory_.remove(name);
  if (gathers_) {
    gather(OrderEntry(name), /*removes=*/true);
    return true;
  }
  if (!order_.remove(name)) return false;
  --summary_.listed;
  if (is_restamped(name)) --summary_.restamped_to;
  return true;
}

void Parts::gather_changes(size_t count) {
  if (!is_sequence(owner_.kind) && count >= ListingBatch::kMinChanges)
    batch_ = std::make_unique<ListingBatch>(owner_.kind, summary_, directory_, order_);
  // While restamp_some() is on its way, each change needs its rank at once.
  gathers_ = is_sequence(owner_.kind) && summary_.restamped_to % PartDirectory::kEnd == 0;
}

void Parts::gather(OrderEntry entry, bool removes) {
  constexpr size_t kUsuallyGathered = 16;
  constexpr size_t kMostGathered = 256;
  if (removes != gathered_removals_ || gathered_.size() == kMostGathered) apply_gathered();
  gathered_removals_ = removes;
  if (gathered_.empty()) gathered_.reserve(kUsuallyGathered);
  gathered_.push_back(std::move(entry));
  summary_.listed = removes ? summary_.listed - 1 : summary_.listed + 1;
}

void Parts::apply_gathered() {
  if (batch_) batch_->apply();
  if (gathered_.empty()) return;
  std::vector<OrderNode::Entry> entries;
  entries.reserve(gathered_.size());
  for (const OrderEntry& entry : gathered_) entries.push_back({entry.key, entry.value});
  if (gathered_removals_) {
    summary_.listed += entries.size() - order_.remove(entries);
  } else {
    summary_.listed -= entries.size() - order_.put(entries);
  }
  gathered_.clear();
}

// Whether restamp_some() is on its way through the list, and has passed the place.
bool Parts::is_restamped(std::string_view place) const {
  return summary_.restamped_to % PartDirectory::kEnd != 0 &&
         order_.rank(place) < summary_.restamped_to;
}

void Parts::reorder(std::string_view name, const RowView& before, const RowView& after) {
  if (!is_ordered(owner_.kind) || before.payload == after.payload) return;
  apply_gathered();
  if (has_scores(owner_.kind)) order_.remove(OrderEntry(owner_.kind, name, before).key);
  const OrderEntry entry(owner_.kind, name, after);
  order_.put(entry.key, entry.value);
}

void Parts::unlist_all() {
  directory_.clear();
  order_.clear();
}

void Parts::note_listed(const RowView& part) {
  const bool alone = summary_.listed == 1;
  summary_.oldest_listed = alone ? part.version : std::min(summary_.oldest_listed, part.version);
  if (part.version.stamp <= summary_.restamp_floor) summary_.restamped_to = 0;
  if (part.expires_at_ms == 0) return;
  if (summary_.expiring++ == 0) summary_.last_expiry_ms = 0;
  summary_.last_expiry_ms = std::max(summary_.last_expiry_ms, part.expires_at_ms);
}

void Parts::account(std::string_view name, std::string_view row_key,
                    const std::optional<RowView>& before, const std::optional<RowView>& after) {
  const bool was_listed = before && life(*before, row_key) == Life::kCounted;
  const bool is_listed = after && life(*after, row_key) == Life::kCounted;
  if (before && before->expires_at_ms != 0) {
    rows_.set_record(part_expiry_key(before->expires_at_ms, row_key), {});
    summary_.expiring -= was_listed;
  }
  if (after) {
    const HlcStamp stamp = after->version.stamp;
    summary_.first = summary_.rows++ == 0 ? stamp : std::min(summary_.first, stamp);
    summary_.newest = std::max(summary_.newest, after->version);
    if (after->expires_at_ms != 0) {
      rows_.set_record(part_expiry_key(after->expires_at_ms, row_key),
                       encode_part_record({owner_.db, stamp, {}}));
    }
  }
  if (before && summary_.rows != 0) --summary_.rows;
  if (was_listed && !is_listed) unlist(name, *before);
  if (is_listed && !was_listed) list(name, *after);
  if (is_listed && was_listed) reorder(name, *before, *after);
  if (is_listed) note_listed(*after);
}

void Parts::write(RowPlace& at, std::string_view name, std::string_view row) {
  account(name, at.row_key, row_at(at), *decode_row(row));
  store_.write_encoded(at, row);
}

bool Parts::merge(RowPlace& at, std::string_view name, std::string_view row) {
  std::string merged;
  if (const std::optional<RowView> present = row_at(at)) {
    syntropy::merge(*present, *decode_row(row), &merged);
    if (merged == at.row->value()) return false;
    row = merged;
  }
  write(at, name, row);
  return true;
}

void Parts::remove(RowPlace& at, std::string_view name, HlcStamp up_to) {
  account(name, at.row_key, row_at(at), std::nullopt);
  store_.remove_row(at, up_to);
}

void Parts::relist(const RowPlace& at, std::string_view name) {
  const std::optional<RowView> part = row_at(at);
  if (!part || is_ordered(owner_.kind)) return;
  if (life(*part, at.row_key) != Life::kCounted) {
    summary_.expiring -= directory_.remove(name);
  } else if (directory_.add(name)) {
    note_listed(*part);
  }
}

bool Parts::restamp_some(HlcStamp floor, Version version) {
  constexpr int kPagesPerStep = 32;
  if (summary_.oldest_listed.stamp > floor) return true;
  if (std::exchange(summary_.restamp_floor, floor) != floor) summary_.restamped_to = 0;
  for (int i = 0; i < kPagesPerStep; ++i) {
    for (const std::string& name : names_from(&summary_.restamped_to)) {
      RowPlace at = find(name);
      const std::optional<RowView> part = row_at(at);
      if (part && part->version.stamp <= floor) write(at, name, renew_row(*part, version));
    }
  }
  if (summary_.restamped_to < PartDirectory::kEnd) return false;
  summary_.oldest_listed = {floor + 1, 0};
  return true;
}

void Parts::save() {
  apply_gathered();
  gathers_ = false;
  batch_.reset();
  // Unused pages go with the rows, so no single commit has to erase many.
  directory_.trim(summary_.rows);
  order_.trim(summary_.rows);
  if (summary_ == saved_ || (summary_.rows == 0 && saved_.rows == 0)) return;
  store_.write_summary(head_key_, owner_.kind, summary_);
  save_sweep_record();
  if (saved_.rows > saved_.listed && summary_.rows == summary_.listed)
    rows_.set_record(part_record_key(kPartSweepPrefix, head_key_, owner_.kind), {});
  if ((summary_.listed == 0) != (saved_.listed == 0)) store_.count_anew(owner_.db, head_key_);
  saved_ = summary_;
}

void Parts::save_sweep_record() {
  if (store_.shared().keeps_dead_rows() || summary_.rows <= summary_.listed) return;
  rows_.set_record(part_record_key(kPartSweepPrefix, head_key_, owner_.kind),
                   encode_part_record({owner_.db, summary_.newest.stamp, {}}));
  store_.shared().parts.unswept = true;
}

void Parts::rebuild(TickStore& store, uint16_t slot, const PartOwner* only) {
  TickRows& rows = store.rows();
  const TickRows::UseDisk disk(rows);
  const auto is_wanted = [&](const PartOwner& owner) {
    return only != nullptr ? owner == *only : store.shared().databases.has_values(owner.db);
  };
  std::map<std::string, Version> floors;  // by the key of the summary
  rows.walk(part_records_of_slot(kPartSummaryPrefix, slot),
            part_records_of_slot(kPartSummaryPrefix, slot + 1),
            [&](std::string_view key, std::string_view) {
              const Result<PartOwner> owner = owner_of_record(key);
              if (!owner.ok() || !is_wanted(*owner)) return true;
              Parts parts(store, *owner);
              floors.emplace(key, parts.summary_.floor);
              parts.unlist_all();
              parts.summary_.rows = 0;
              parts.save();
              return true;
            });
  rows.walk(parts_begin(slot), parts_end(slot),
            [&](std::string_view row_key, std::string_view value) {
              const Result<RowKeyView> key = decode_row_key(row_key);
              const Result<RowView> row = decode_row(value);
              if (!key.ok() || !row.ok() || key->subkey.empty() || !is_wanted(owner_of(*key)))
                return true;
              if (is_ordered(owner_of(*key).kind) && !check_row(*key, *row).ok()) return true;
              if (row->version.stamp <= store.databases().flush_stamp(key->db)) return true;
              Parts parts(store, owner_of(*key));
              if (parts.summary_.rows == 0) {
                parts.summary_.floor =
                    floors[part_record_key(kPartSummaryPrefix, parts.head_key_, parts.owner_.kind)];
                parts.summary_.floor = parts.floor_wanted();
              }
              parts.account(name_of(*key), row_key, std::nullopt, *row);
              parts.save();
              return rows.ok();
            });
}

}  // namespace syntropy
