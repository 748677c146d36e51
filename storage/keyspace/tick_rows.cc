#include "storage/keyspace/tick_rows.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "storage/base/compare_short.h"
#include "storage/base/last_stamp.h"
#include "storage/base/stop_point.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/row/local_keys.h"

namespace syntropy {

void TickRows::begin_command(ReadTier tier) {
  tier_ = tier;
  forget_located();
  pinned_.clear();
  misses_.clear();
  if (!error_.ok()) error_ = Status();
  touched_uncommitted_ = false;
}

// False: the budget is exceeded, and the command has failed.
bool TickRows::charge_read(std::string_view row_key) {
  RequestBudget& budget = *charging_->writes_.budget();
  if (budget.take_pass(row_key.size())) return true;
  if (error_.ok()) error_ = budget.status();
  return false;
}

// A rollback to a savepoint gives memory back.
void TickRows::charge_writes() {
  if (charging_ == nullptr) return;
  const size_t now = written_bytes();
  const size_t before = std::exchange(charging_->seen_bytes_, now);
  RequestBudget::Hold& writes = charging_->writes_;
  writes.resize(std::max<uint64_t>(writes.bytes() + now, before) - before);
}

// Each read of such a row makes a copy of its own, and the pin keeps that copy.
void TickRows::charge_pinned(const RowBlock& row) {
  charging_->uncached_ = nullptr;
  charging_->writes_.budget()->take_bytes(row.footprint());
}

// `row` is empty if the engine has none.
RowRef TickRows::note_engine_read(RowRef row) {
  constexpr uint64_t kSeekSteps = 32;
  if (charging_ == nullptr) return row;
  RequestBudget& budget = *charging_->writes_.budget();
  budget.take_steps(kSeekSteps);
  if (!row) return row;
  budget.take_pass(row->value_bytes());
  charging_->uncached_ = row->has_one_reference() ? row.get() : nullptr;
  return row;
}

RowRef TickRows::load(uint64_t hash, std::string_view row_key, ReadTier tier, bool* known,
                      const BlindWrite* write) {
  *known = false;
  if (charging_ != nullptr && !charge_read(row_key)) return {};
  RowRef row = load_uncharged(hash, row_key, tier, known, write);
  if (charging_ != nullptr && row)
    charging_->writes_.budget()->add_stored_input(hash, row_key.size() + row->value_bytes());
  return row;
}

inline RowRef TickRows::load_uncharged(uint64_t hash, std::string_view row_key, ReadTier tier,
                                       bool* known, const BlindWrite* write) {
  if (snapshot_ != nullptr) return load_frozen(hash, row_key, known);
  RowCache::Lookup cached = cache_.lookup(hash, row_key, write);
  *known = true;
  if (cached.row || cached.absent) return std::move(cached.row);
  const Status read = engine_.get(row_key, tier, &scratch_);
  if (read.ok()) {
    RowRef row = make_block(hash, row_key, scratch_);
    pass_stop_point(StopPoint::kRowRead);
    cache_.fill(row, cached.generation);
    return note_engine_read(std::move(row));
  }
  if (read.is(StatusCode::kNotFound)) return note_engine_read({});
  *known = false;
  if (read.is(StatusCode::kIncomplete)) {
    misses_.emplace_back(row_key);
    if (charging_ != nullptr) charging_->writes_.budget()->take_bytes(row_key.size());
  } else {
    error_ = read;
  }
  return RowRef();
}

RowPlace& TickRows::locate(uint16_t physical_db, std::string_view row_key) {
  if (located_.known && equal_short(located_.row_key, row_key)) return located_;
  return locate(physical_db, XXH3_64bits(row_key.data(), row_key.size()), row_key);
}

RowPlace& TickRows::locate(uint16_t physical_db, uint64_t hash, std::string_view row_key,
                           const BlindWrite* write) {
  if (located_.known && equal_short(located_.row_key, row_key)) return located_;
  assign_short(&located_.row_key, row_key);
  located_.hash = hash;
  located_.db = physical_db;
  look_up(located_, write);
  return located_;
}

RowPlace TickRows::find(uint16_t physical_db, std::string row_key) {
  RowPlace at = empty_place(physical_db, std::move(row_key));
  look_up(at);
  return at;
}

RowPlace TickRows::empty_place(uint16_t physical_db, std::string row_key) {
  RowPlace at;
  at.hash = XXH3_64bits(row_key.data(), row_key.size());
  at.row_key = std::move(row_key);
  at.db = physical_db;
  at.known = true;
  return at;
}

void TickRows::look_up(RowPlace& at, const BlindWrite* write) {
  const Overlay::Entry* const entry = overlay_.find(at.hash, at.row_key);
  at.written = entry != nullptr;
  at.removed_up_to = at.written ? entry->removed_up_to : 0;
  if (at.written) {
    at.row = entry->removed() ? RowRef() : entry->current;
    at.known = true;
  } else {
    at.row = load(at.hash, at.row_key, tier_, &at.known, write);
  }
}

void TickRows::read_from(const EngineSnapshot* snapshot, FrozenReads reads) {
  snapshot_ = snapshot;
  frozen_reads_ = reads;
  forget_located();
}

RowRef TickRows::load_frozen(uint64_t hash, std::string_view key, bool* known) {
  if (frozen_reads_ == FrozenReads::kCached) {
    RowRef cached = cache_.peek_shown(hash, key);
    *known = cached && snapshot_->has(*cached.get());
    if (*known) return cached;
  }
  const Status read = engine_.get_at(*snapshot_, key, &scratch_);
  *known = read.ok() || read.is(StatusCode::kNotFound);
  if (!*known) error_ = read;
  return note_engine_read(read.ok() ? make_block(hash, key, scratch_) : RowRef());
}

RowRef TickRows::record(std::string_view key) {
  return record(XXH3_64bits(key.data(), key.size()), key);
}

RowRef TickRows::record(uint64_t hash, std::string_view key) {
  if (const Overlay::Entry* const entry = records_.find(hash, key)) {
    return entry->removed() ? RowRef() : entry->current;
  }
  bool known = false;
  RowRef stored = load(hash, key, tier_, &known);
  if (stored) stored->prefetch();
  return stored;
}

RowRef TickRows::committed_record(uint64_t hash, std::string_view key) {
  const Overlay::Entry* const entry = records_.find(hash, key);
  bool known = false;
  return entry != nullptr && entry->base ? entry->base : load(hash, key, tier_, &known);
}

// `base` counts only if the tick hasn't written the record before. It may be empty though there is one.
void TickRows::write_record(RowRef base, RowRef record) {
  Overlay::Entry fresh;
  fresh.base = std::move(base);
  record->note_checked();
  const HlcStamp removed_up_to = record->value_bytes() == 0 ? kLastStamp : 0;
  records_.set(std::move(fresh), std::move(record), removed_up_to);
  charge_writes();
  ++epoch_;
  touched_uncommitted_ = true;
}

void TickRows::set_record(std::string_view key, std::string_view value) {
  draft_record(key, value.size()).write_bytes(value);
}

ByteWriter TickRows::draft_record(std::string_view key, size_t value_bytes) {
  const uint64_t hash = XXH3_64bits(key.data(), key.size());
  RowRef record = RowBlock::make_draft(hash, key, value_bytes);
  const ByteWriter value(record->draft());
  write_record(records_.find(hash, key) ? RowRef() : cache_.peek(hash, key), std::move(record));
  return value;
}

void TickRows::splice_record(const RowRef& record, Splices splices) {
  if (records_.find(record->hash(), record->key()) != nullptr) {
    return write_record({}, record->make_spliced(splices));
  }
  write_record(record, record->make_partial(splices));
}

void TickRows::patch_record(const RowRef& record, size_t offset, std::string_view patch) {
  Overlay::Entry* const entry = records_.find(record->hash(), record->key());
  const Splice splice{offset, patch.size(), patch};
  if (entry == nullptr) return write_record(record, record->make_partial({&splice, 1}));
  records_.patch(*entry, offset, patch);
  ++epoch_;
  touched_uncommitted_ = true;
}

void TickRows::walk(const std::string& begin, const std::string& end, const Visitor& visit) {
  if (Status walked = try_walk(begin, end, visit); !walked.ok()) error_ = std::move(walked);
}

Status TickRows::try_walk(const std::string& begin, const std::string& end, const Visitor& visit) {
  std::vector<RowRef> written;  // what is removed has an empty value
  Overlay& overlay = is_row_key(begin) ? overlay_ : records_;
  const Overlay::KeyOrder& order = overlay.by_key();
  for (auto at = order.lower_bound(begin); at != order.end() && at->first < end; ++at) {
    if (const RowRef& row = overlay.entry(at->second).current) written.push_back(row);
  }
  const std::unique_ptr<EngineIterator> stored = engine_.iterate(begin, end, snapshot_);
  stored->seek(begin);
  for (auto next = written.begin(); stored->valid() || next != written.end();) {
    if (next == written.end() || (stored->valid() && stored->key() < (*next)->key())) {
      if (charging_ != nullptr) {
        const std::string_view key = stored->key();
        if (!charge_read(key)) return error_;
        charging_->writes_.budget()->add_stored_input(XXH3_64bits(key.data(), key.size()),
                                                      key.size() + stored->value().size());
      }
      if (!visit(stored->key(), stored->value())) break;
      stored->next();
      continue;
    }
    const RowRef& row = *next++;
    if (stored->valid() && stored->key() == row->key()) stored->next();
    if (!row->value().empty() && !visit(row->key(), row->value())) break;
  }
  return stored->status();
}

void TickRows::fail_at(std::string_view key, const Status& error) {
  constexpr size_t kShownBytes = 64;
  std::string shown(key.substr(0, kShownBytes));
  std::replace_if(
      shown.begin(), shown.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
  error_ = Status(error.code(), std::string(error.message()) + " (key '" + shown + "')");
}

void TickRows::set(RowPlace& at, Overlay::Entry fresh, std::string_view value,
                   HlcStamp removed_up_to) {
  set_block(at, std::move(fresh), make_block(at.hash, at.row_key, value), removed_up_to);
}

void TickRows::set_block(RowPlace& at, Overlay::Entry fresh, RowRef row, HlcStamp removed_up_to) {
  row->note_checked();
  if (row->is_partial()) at.known = false;
  at.row = removed_up_to == 0 && !row->is_partial() ? row : RowRef();
  at.written = true;
  if (&at != &located_ && at.hash == located_.hash) located_.known = false;
  at.removed_up_to = removed_up_to;
  overlay_.set(std::move(fresh), std::move(row), removed_up_to);
  charge_writes();
  touched_uncommitted_ = true;
}

void TickRows::release_rows() {
  unpin();
  forget_located();
  located_.row = RowRef();
  overlay_.forget_marks();
  records_.forget_marks();
}

void TickRows::clear() {
  overlay_.clear();
  records_.clear();
  logged_bytes_ = 0;
  forget_located();
  located_.row = RowRef();
}

Status TickRows::outcome() const {
  if (!error_.ok() || misses_.empty()) return error_;
  return Status::incomplete("a row is not in memory");
}

}  // namespace syntropy
