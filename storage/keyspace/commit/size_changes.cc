#include "storage/keyspace/commit/size_changes.h"

#include <xxhash.h>

#include <map>
#include <utility>

#include "storage/keyspace/large/parts.h"

namespace syntropy {
namespace {

// The first bytes of a row don't tell the expiry of its key from that of its last field.
bool hides_key_expiry(const RowRef& block) {
  if (!block->is_partial()) return false;
  const RowView row = *decode_row(block->leading_bytes());
  return is_collection(row.kind) && has_expiring_elements(row);
}

class SizeMeter {
 public:
  explicit SizeMeter(TickStore& store) : after_(store), before_(store.shared()) {}

  SizeChanges run() {
    const TickDatabases::Changes& databases = after_.databases().changes();
    // Another node's flush may leave rows, and a clock that was set back may revive some.
    changes_.unknown = !databases.survivors.empty() || !after_.expiry().recounted().empty();
    if (changes_.unknown) return changes_;
    for (size_t db = 0; db < databases.flush_stamp.size(); ++db) {
      if (databases.flush_stamp[db] != 0) changes_.flushed.push_back(static_cast<uint16_t>(db));
    }
    const TickRows::UseDisk disk(after_.rows());
    const bool was_ok = after_.rows().error().ok();
    before_.rows().begin_command(ReadTier::kDisk);
    after_.rows().overlay().for_each_as_written([&](Overlay::Entry& entry) {
      if (hides_key_expiry(entry.current)) entry.make_whole();
      look_at_row(entry);
    });
    after_.rows().records().for_each_as_written([&](const Overlay::Entry& entry) {
      if (entry.current->key().front() != kPartSummaryPrefix) return;
      const Result<PartOwner> owner = owner_of_record(entry.current->key());
      if (owner.ok()) note_value(*owner);
    });
    for (const DueKey& due : after_.expiry().drained()) {
      if (due.leaves_count) look_at_drained(due);
    }
    for (const auto& [name, value] : values_) measure_value(value);
    changes_.unknown |= !before_.rows().ok() || (was_ok && !after_.rows().error().ok());
    return std::move(changes_);
  }

 private:
  struct ChangedValue {
    PartOwner owner;
    std::vector<const Overlay::Entry*> parts;
  };

  ChangedValue& note_value(const PartOwner& owner) {
    ChangedValue& value = values_[{owner.db, id_of_value(owner)}];
    value.owner = owner;
    return value;
  }

  // `row_key` outlives the meter. The block may be partial.
  void add_first_row(std::string_view row_key, const RowRef& block, int32_t sign,
                     SizeChanges::Key* change) {
    const Result<RowView> row = decode_row(block->leading_bytes());
    if (!row.ok()) return;
    change->place = place_of_key(row_key);
    change->keys += sign;
    if (key_expiry(*row) != 0) change->expiring += sign;
    change->bytes += sign * size_of_row(block);
    if (has_parts(*row)) note_value({change->place.db, decode_row_key(row_key)->key, row->kind});
  }

  void look_at_row(const Overlay::Entry& entry) {
    if (entry.db >= after_.shared().databases.count) return;  // a library
    const std::string_view row_key = entry.current->key();
    if (has_subkey(row_key))
      return note_value(owner_of(*decode_row_key(row_key))).parts.push_back(&entry);
    const bool counted = entry.base_counted && !after_.databases().flushed_here(entry.db);
    // The sizes were first wanted during this tick.
    if (counted && entry.base->is_ghost()) changes_.unknown = true;
    SizeChanges::Key change;
    if (counted) add_first_row(row_key, entry.base, -1, &change);
    if (counted + entry.keys_delta > 0) add_first_row(row_key, entry.current, 1, &change);
    if (change.bytes != 0 || change.expiring != 0) changes_.keys.push_back(change);
  }

  void look_at_drained(const DueKey& due) {
    const RowPlace at = before_.rows().find(due.db, due.row_key);
    if (at.row) add_first_row(due.row_key, at.row, -1, &changes_.keys.emplace_back());
  }

  static bool head_counts(TickStore& store, const PartOwner& owner) {
    const RowPlace at = store.rows().find(owner.db, owner.head_key());
    if (!at.row || kind_of_parts(at.row->value()) != owner.kind) return false;
    const RowView head = *decode_row(at.row->value());
    return store.counts(head, owner.db, at.row_key) &&
           (at.written || !store.expiry().drained_early(head, at.row_key));
  }

  void measure_value(const ChangedValue& value) {
    const PartOwner& owner = value.owner;
    const HlcStamp flushed = after_.databases().flush_stamp(owner.db);
    const Parts before(before_, owner);
    const Parts after(after_, owner);
    SizeChanges::Value change{{owner.db, slot_of(owner.key)}, id_of_value(owner)};
    if (!after_.databases().flushed_here(owner.db)) {
      change.counted_before = head_counts(before_, owner);
      change.parts_before = static_cast<int64_t>(before.summary().listed);
    }
    change.counted = head_counts(after_, owner);
    change.parts = static_cast<int64_t>(after.summary().listed);
    for (const Overlay::Entry* part : value.parts) {
      add_if_listed(before, flushed, part->base, &change.removed);
      add_if_listed(after, flushed, part->current, &change.added);
    }
    changes_.values.push_back(change);
  }

  TickStore& after_;
  TickStore before_;  // has no writes, so it sees what is committed
  std::map<std::pair<uint16_t, uint64_t>, ChangedValue> values_;
  SizeChanges changes_;
};

}  // namespace

uint64_t id_of_value(const PartOwner& owner) {
  return XXH3_64bits_withSeed(owner.key.data(), owner.key.size(),
                              static_cast<uint64_t>(owner.kind));
}

void add_if_listed(const Parts& parts, HlcStamp flushed, const RowRef& part, PartSizes* sum) {
  if (!part || part->value_bytes() == 0) return;
  const Result<RowView> row = decode_row(part->leading_bytes());
  if (!row.ok() || row->version.stamp <= flushed) return;
  if (parts.life(*row, part->key()) != Life::kCounted) return;
  *sum = {sum->parts + 1, sum->bytes + size_of_row(part)};
}

SizeChanges measure_size_changes(TickStore& store) { return SizeMeter(store).run(); }

}  // namespace syntropy
