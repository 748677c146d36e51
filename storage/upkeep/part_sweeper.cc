#include "storage/upkeep/part_sweeper.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/slot.h"
#include "storage/keyspace/cache/row_fetch.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/stored_records.h"
#include "storage/keyspace/tick.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

constexpr size_t kPartsReadPerStep = 2000;
constexpr size_t kDeadBytesReadPerStep = size_t{1} << 20;  // they wait in the row cache
constexpr size_t kSweptPerStep = 128;                      // the writers' lock is held that long
// A repair that brings a deleted value back may send parts before the head that revives them.
constexpr uint64_t kPauseAfterMergeMs = 10'000;

// The key of the first sweep record from the slot `from` on. Empty: there is none.
std::string first_sweep_record(TickStore& store, uint32_t from) {
  std::string first;
  store.rows().walk(part_records_of_slot(kPartSweepPrefix, from), std::string(1, kPartExpiryPrefix),
                    [&](std::string_view key, std::string_view value) {
                      const std::optional<PartRecord> record = decode_part_record(value);
                      const Result<PartOwner> owner = owner_of_record(key);
                      if (!record || !owner.ok() || !store.shared().databases.has_values(owner->db))
                        return true;
                      if (record->stamp > store.databases().flush_stamp(owner->db)) first = key;
                      return first.empty();
                    });
  return first;
}

bool is_dead_part(TickStore& store, std::string_view row_key, std::string_view value) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  const Result<RowView> row = decode_row(value);
  if (!key.ok() || !row.ok() || key->subkey.empty() ||
      !store.shared().databases.has_values(key->db))
    return false;
  return Parts(store, owner_of(*key)).life(*row, row_key) != Life::kCounted;
}

// Looks at some parts of a slot from `*from` on, without the lock, and moves that on. Offers the dead
// ones to the row cache.
std::vector<std::string> find_dead_parts(TickStore& store, std::string* from) {
  const std::string begin = std::exchange(*from, parts_end(load_be<uint16_t>(from->data())));
  RowCache& cache = store.shared().cache;
  const RowCache::Generations before = cache.generations();
  std::vector<std::string> dead;
  size_t looked_at = 0;
  size_t dead_bytes = 0;
  const auto visit = [&](std::string_view row_key, std::string_view value) {
    if (looked_at++ == kPartsReadPerStep || dead_bytes >= kDeadBytesReadPerStep) {
      *from = row_key;
      return false;
    }
    if (!is_dead_part(store, row_key, value)) return true;
    dead.emplace_back(row_key);
    dead_bytes += row_key.size() + value.size();
    cache.offer(row_key, value, before, RowCache::Keep::kRow);
    return true;
  };
  store.rows().walk(begin, std::string(*from), visit);
  return dead;
}

// The names on a page of the directory, or in a node of the order index, that is no longer in use.
std::vector<std::string> leftover_names(TickRows& rows, const Parts& parts, const PartOwner& owner,
                                        uint64_t number) {
  if (!is_sequence(owner.kind)) {
    const PartDirectory::Page page = parts.directory().read(number);
    return {page.names.begin(), page.names.end()};
  }
  std::string key = order_node_key(owner.head_key(), owner.kind);
  renumber_record_key(&key, number);
  const RowRef record = rows.record(key);
  if (!record) return {};
  const std::string_view bytes = decode_part_record(record->value()).value_or(PartRecord{}).body;
  if (!OrderNode::is_well_formed(bytes)) return {};
  const OrderNode node(bytes);
  std::vector<std::string> names;
  for (size_t i = 0; i < node.size() && node.level() == 0; ++i) names.emplace_back(node.key(i));
  return names;
}

uint64_t count_dead_parts(TickStore& store, std::string_view sweep_record) {
  const Parts parts(store, *owner_of_record(sweep_record));
  return parts.summary().rows - std::min(parts.summary().listed, parts.summary().rows);
}

uint64_t count_dead_parts_of_slot(TickStore& store, uint16_t slot) {
  uint64_t dead = 0;
  store.rows().walk(part_records_of_slot(kPartSweepPrefix, slot),
                    part_records_of_slot(kPartSweepPrefix, slot + 1),
                    [&](std::string_view key, std::string_view) {
                      const Result<PartOwner> owner = owner_of_record(key);
                      if (owner.ok() && store.shared().databases.has_values(owner->db))
                        dead += count_dead_parts(store, key);
                      return true;
                    });
  return dead;
}

// Whether walking the slot is quicker than looking up its `dead` parts.
bool is_worth_a_walk(TickStore& store, uint16_t slot, uint64_t dead) {
  constexpr uint64_t kStepsPerLookup = 4;
  return dead >= kPartsReadPerStep && has_at_most_parts(store.rows(), slot, kStepsPerLookup * dead);
}

// Neighbours of one value share one change of its summary.
void remove_those_dead(TickStore& store, std::span<const std::string> row_keys) {
  for (auto next = row_keys.begin(); next != row_keys.end();) {
    const PartOwner owner = owner_of(*decode_row_key(*next));
    Parts parts(store, owner);
    for (; next != row_keys.end(); ++next) {
      const RowKeyView key = *decode_row_key(*next);
      if (owner_of(key) != owner) break;
      RowPlace at = store.rows().find(key.db, *next);
      const std::optional<RowView> part = parts.row_at(at);
      if (!part || parts.life(*part, *next) == Life::kCounted) continue;
      parts.remove(at, name_of(key), *newest_stamp_of(*part));
    }
    parts.save();
  }
}

// When the head of the parts expires; 0: never. Nullopt: there is no such head. Parts that a merge brings
// ahead of their key's first row stay listed if that is of another kind.
std::optional<uint64_t> expiry_of_head(Keyspace& keyspace, const PartOwner& owner) {
  const Result<std::optional<std::string>> first = read_record(keyspace.engine(), owner.head_key());
  const std::string head = first.ok() ? first->value_or("") : "";
  if (kind_of_parts(head) != owner.kind) return std::nullopt;
  return decode_row(head)->expires_at_ms;
}

}  // namespace

bool PartSweeper::has_work() const {
  const SharedState& shared = keyspace_.shared();
  return shared.parts.any && shared.parts.unswept && !shared.keeps_dead_rows() &&
         shared.moves.imports == 0 && shared.writer.check().ok();
}

Result<bool> PartSweeper::step() {
  if (!has_work()) return false;
  SharedState& shared = keyspace_.shared();
  const uint64_t merged_ms = shared.parts.merged_ms;
  if (merged_ms != 0 && shared.clock.monotonic_us() / 1000 < merged_ms + kPauseAfterMergeMs)
    return false;
  Tick tick(keyspace_);
  tick.begin_command(shared.clock.wall_ms(), ReadTier::kDisk);
  if (pass_ == Pass::kNone) {
    const Result<bool> chosen = choose_slot(tick);
    if (!chosen.ok() || !*chosen) return chosen;
  }
  if (found_.is_done()) {
    Result<Batch> batch =
        pass_ == Pass::kByName ? find_by_name() : Batch{find_dead_parts(tick.store(), &next_), {}};
    if (!batch.ok()) return batch.status();
    found_ = *std::move(batch);
  }
  const Status done = remove_some(tick);
  return done.ok() ? Result<bool>(!shared.keeps_dead_rows()) : done;
}

// Parts that an error leaves are found again: the sweep records of their slot stay.
Status PartSweeper::remove_some(Tick& tick) {
  SharedState& shared = keyspace_.shared();
  const size_t count = std::min(found_.row_keys.size() - found_.taken, kSweptPerStep);
  const auto row_keys = std::span(found_.row_keys).subspan(found_.taken, count);
  found_.taken += count;
  if (Status fetched = fetch_rows(shared.engine, row_keys, shared.cache); !fetched.ok())
    return fetched;
  if (!row_keys.empty()) tick.begin_background_write();
  if (shared.keeps_dead_rows() || shared.moves.imports != 0) return {};
  remove_those_dead(tick.store(), row_keys);
  if (found_.is_done()) {
    for (const std::string& record : found_.finished)
      needs_walk_ = needs_walk_ || count_dead_parts(tick.store(), record) != 0;
    end_pass();
  }
  return tick.error().ok() ? tick.commit() : tick.error();
}

// False: there is nothing to sweep.
Result<bool> PartSweeper::choose_slot(Tick& tick) {
  CommittedParts& parts = keyspace_.shared().parts;
  tick.begin_shared();  // waits until a tick that has set `unswept` has committed
  parts.unswept = false;
  tick.end_shared();
  std::string record = first_sweep_record(tick.store(), slot_);
  if (record.empty() && slot_ != 0) record = first_sweep_record(tick.store(), 0);
  if (record.empty() && tick.error().ok()) return false;
  parts.unswept = true;
  if (record.empty()) return tick.error();
  const uint16_t slot = slot_of(owner_of_record(record)->key);
  const uint64_t dead = count_dead_parts_of_slot(tick.store(), slot);
  const bool walks = is_worth_a_walk(tick.store(), slot, dead);
  pass_ = walks ? Pass::kByWalk : Pass::kByName;
  slot_ = slot;
  next_ = walks ? parts_begin(slot) : part_records_of_slot(kPartSweepPrefix, slot);
  needs_walk_ = false;
  return true;
}

// Reads without the lock, so a page may be gone or in use again. Such a page is no error: the names
// are only hints. The last page comes first, because pages are erased from the end as parts go.
Result<PartSweeper::Batch> PartSweeper::find_by_name() {
  TickStore store(keyspace_.shared());
  TickRows& rows = store.rows();
  rows.begin_command(ReadTier::kDisk);
  const std::string from = std::exchange(next_, part_records_of_slot(kPartSweepPrefix, slot_ + 1));
  std::vector<std::string> records;
  rows.walk(from, next_, [&](std::string_view key, std::string_view) {
    const Result<PartOwner> owner = owner_of_record(key);
    if (owner.ok() && keyspace_.shared().databases.has_values(owner->db)) records.emplace_back(key);
    return records.size() <= kSweptPerStep;
  });
  if (!rows.ok()) return rows.outcome();
  Batch batch;
  size_t reads = 0;
  const auto is_full = [&] { return std::max(reads, batch.row_keys.size()) >= kSweptPerStep; };
  for (std::string& record : records) {
    const PartOwner owner = *owner_of_record(record);
    const Parts parts(store, owner);
    const PartSummary& summary = parts.summary();
    const uint64_t used = is_sequence(owner.kind) ? summary.nodes : summary.pages;
    uint64_t number = is_sequence(owner.kind) ? summary.stored_nodes : summary.stored_pages;
    if (record == from) number = std::min(number, read_to_);
    for (; number > used && !is_full(); ++reads) {
      for (const std::string& name : leftover_names(rows, parts, owner, --number))
        batch.row_keys.push_back(owner.part_key(name));
    }
    if (number > used || batch.finished.size() == kSweptPerStep) {
      next_ = std::move(record);
      read_to_ = number;
      break;
    }
    batch.finished.push_back(std::move(record));
  }
  return batch;
}

// If the pass has reached its end, goes on to the next pass or slot.
void PartSweeper::end_pass() {
  const auto slot = static_cast<uint16_t>(slot_);
  const bool by_name = pass_ == Pass::kByName;
  if (next_ < (by_name ? part_records_of_slot(kPartSweepPrefix, slot_ + 1) : parts_end(slot)))
    return;
  if (by_name && needs_walk_) {
    pass_ = Pass::kByWalk;
    next_ = parts_begin(slot);
  } else {
    pass_ = Pass::kNone;
    ++slot_;
  }
}

Result<uint64_t> count_listed_parts(Keyspace& keyspace, std::map<uint16_t, PartsInSlot>* by_slot) {
  TickStore store(keyspace.shared());
  const uint64_t drained_ms = keyspace.shared().expiry.watermark_ms.load();
  uint64_t listed = 0;
  const auto count = [&](std::string_view key, std::string_view value) {
    const Result<PartSummary> summary = decode_part_summary(value);
    const Result<PartOwner> owner = owner_of_record(key);
    if (!summary.ok() || !owner.ok() || !keyspace.shared().databases.has_values(owner->db))
      return true;
    const HlcStamp flushed = store.databases().flush_stamp(owner->db);
    if (decode_part_record(value).value_or(PartRecord{}).stamp <= flushed) return true;
    const bool has_listed = summary->listed != 0 && summary->newest.stamp > flushed;
    const std::optional<uint64_t> expiry_ms =
        has_listed ? expiry_of_head(keyspace, *owner) : std::nullopt;
    const uint64_t alive = expiry_ms ? summary->listed : 0;
    listed += alive;
    if (by_slot == nullptr) return true;
    PartsInSlot& slot = (*by_slot)[slot_of(owner->key)];
    slot.listed += alive;
    const bool has_expired = expiry_ms.value_or(0) != 0 && *expiry_ms <= drained_ms;
    slot.may_have_dead = slot.may_have_dead || alive != summary->rows || has_expired;
    return true;
  };
  store.rows().walk(std::string(1, kPartSummaryPrefix), std::string(1, kPartPagePrefix), count);
  if (!store.rows().ok()) return store.rows().outcome();
  return listed;
}

}  // namespace syntropy
