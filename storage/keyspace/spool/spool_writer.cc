#include "storage/keyspace/spool/spool_writer.h"

#include <algorithm>
#include <cassert>
#include <memory>
#include <mutex>

#include "storage/base/request_budget.h"
#include "storage/keyspace/collection_writer.h"
#include "storage/keyspace/spool/spool_applier.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/row/library_row.h"

namespace syntropy {

SpoolWriter::SpoolWriter(Keyspace& keyspace, std::function<void()> pace)
    : keyspace_(keyspace), pace_(std::move(pace)) {}

// Whether the header was committed is left to the search for garbage.
SpoolWriter::~SpoolWriter() {
  if (id_ != 0) keyspace_.spools().close(id_, chunks_ != 0 || runs_ != runs_taken_);
}

bool SpoolWriter::begin(Tick& reader, std::span<const std::string_view> keys) {
  assert(id_ == 0 && !reader.holds_lock());
  reader.begin_shared();
  id_ = keyspace_.spools().open(keys, reader.latest_stamp()).value_or(0);
  if (id_ == 0) return false;
  reader_ = &reader;
  reader.long_command().begin_spooling(*this);
  return true;
}

void SpoolWriter::fail(const Status& error) {
  if (error.ok() || !status_.ok()) return;
  status_ = error;
  reader_->fail(error);
}

void SpoolWriter::note_read(uint16_t db, std::string_view key, RowRef live_row) {
  if (!reads_.empty() && reads_.back().db == db && reads_.back().key == key) return;
  reads_.push_back({db, std::string(key), std::move(live_row)});
}

bool SpoolWriter::is_target(uint16_t db, std::string_view key) const {
  return target_ && target_->db == db && target_->key == key;
}

void SpoolWriter::replace(uint16_t db, std::string_view key, RowKind kind, uint64_t expires_at_ms) {
  assert(!target_);
  target_ = {db, std::string(key), kind, /*replaces=*/true, expires_at_ms};
}

void SpoolWriter::note_copy(uint16_t physical_db, std::string_view key) {
  source_ = {reader_->long_command().snapshot(), physical_db,
             reader_->store().databases().flush_stamp(physical_db), std::string(key)};
}

bool SpoolWriter::edit(uint16_t db, std::string_view key, RowKind kind) {
  if (is_target(db, key)) return false;
  assert(!target_);
  target_ = {db, std::string(key), kind};
  const std::optional<RowView> head = reader_->get(db, key);
  if (!head) return true;
  if (is_spread(*head)) {
    TickStore& store = reader_->store();
    target_->elements = store.part_summary(store.locate(db, key).row_key, kind).listed;
  } else {
    is_unfit_ = true;  // it is quick in an ordinary tick
  }
  return true;
}

void SpoolWriter::add(const ElementChange& change) {
  assert(target_.has_value());
  if (!status_.ok() || is_unfit_) return;
  const PartLimits& limits = keyspace_.shared().part_limits;
  // A spool holds the key once, but each row that is applied from it has a copy.
  RequestBudget& budget = RequestBudget::current();
  if (changes_ < limits.tick_changes) budget.take_bytes(target_->key.size());
  constexpr uint64_t kStoredBytesPerStep = 8;
  const size_t bytes = change.name.size() + change.value.size();
  if (!budget.take_pass(target_->key.size()) || !budget.take_steps(bytes / kStoredBytesPerStep))
    return;
  std::string& chunk = held_.back();
  const size_t before = chunk.size();
  append_spooled_change(&chunk, change);
  bytes_ += chunk.size() - before;
  ++changes_;
  const bool removes = change.what == ElementChange::What::kRemove;
  assert(!removes || target_->elements != 0);
  target_->elements = removes ? target_->elements - 1 : target_->elements + 1;
  if (++last_changes_ < limits.chunk_changes && chunk.size() < limits.chunk_bytes) return;
  last_changes_ = 0;
  if (!limits.fits_tick(changes_, bytes_)) write_full_chunks();
  held_.emplace_back();
}

// The first chunk stays for commit().
void SpoolWriter::write_full_chunks() {
  for (size_t i = 1; i < held_.size() && status_.ok(); ++i) {
    if (pace_) pace_();
    Tick tick(keyspace_);
    tick.set_routing_generation(kSpoolGeneration);
    tick.begin_command(0, ReadTier::kDisk);
    tick.begin_background_write();
    put_spool_record(tick.store_to_write(), {kSpoolPrefix, id_, ++chunks_}, held_[i]);
    fail(tick.error().ok() ? tick.commit() : tick.error());
  }
  held_.resize(1);
}

std::optional<bool> SpoolWriter::will_exist(uint16_t db, std::string_view key) const {
  if (std::ranges::count(erased_, std::pair(db, std::string(key))) != 0) return false;
  if (!is_target(db, key)) return std::nullopt;
  return target_->elements != 0 && !target_->is_past(reader_->now_ms());
}

Version SpoolWriter::next_version() {
  SharedState& shared = keyspace_.shared();
  const std::lock_guard lock(shared.lock);
  return {shared.versions.stamp_above(0), shared.versions.writer()};
}

uint32_t SpoolWriter::write_run(std::string_view bytes) {
  if (pace_) pace_();
  const std::unique_ptr<EngineBatch> batch = keyspace_.engine().new_batch();
  batch->put(encode_spool_key({kSortRunPrefix, id_, runs_}), bytes);
  fail(keyspace_.engine().write(*batch));
  return runs_++;
}

std::string SpoolWriter::take_run(uint32_t number) {
  Engine& engine = keyspace_.engine();
  const std::string key = encode_spool_key({kSortRunPrefix, id_, number});
  std::string bytes;
  fail(engine.get(key, ReadTier::kDisk, &bytes));
  const std::unique_ptr<EngineBatch> batch = engine.new_batch();
  batch->erase(key);
  fail(engine.write(*batch));
  if (!status_.ok()) return {};
  ++runs_taken_;
  return bytes;
}

// A head is written with every change of its value.
bool SpoolWriter::reads_hold(Tick& tick) const {
  return std::ranges::all_of(reads_, [&tick](const Read& read) {
    if (!tick.get(read.db, read.key)) return !read.live_row;
    const RowRef& row = tick.store().locate(read.db, read.key).row;
    return read.live_row && row->key() == read.live_row->key() &&
           row->value() == read.live_row->value();
  });
}

void SpoolWriter::unlock_keys() { keyspace_.spools().unlock_keys(id_); }

SpoolWriter::Outcome SpoolWriter::commit(Tick& tick) {
  assert(id_ != 0 && status_.ok() && !is_unfit_);
  const bool may_pend = keyspace_.can_spool() && keyspace_.spools().may_pend(id_);
  // While a feed's name is locked, its stream only gains entries, which leave the command's changes
  // valid. Otherwise the command would never be in time on a busy feed.
  std::erase_if(reads_, [&](const Read& read) {
    return read.db == kLibraryDb && may_pend &&
           keyspace_.spools().is_locked(client_name_of(read.key), /*for_writing=*/true);
  });
  unlock_keys();
  if ((writes() && !reads_hold(tick)) || (chunks_ != 0 && !may_pend)) return Outcome::kStale;
  if (target_) commit_target(tick, *target_);
  for (const auto& [db, key] : erased_) tick.erase(db, key);
  std::ranges::move(reader_->key_changes().events, std::back_inserter(tick.key_changes().events));
  tick.set_changes(reader_->take_changes());
  return Outcome::kWritten;
}

void SpoolWriter::commit_target(Tick& tick, const Target& target) {
  // Elements that another site has yet to send outlive a removal, but not a deletion.
  const bool is_emptied = chunks_ != 0 && target.elements == 0 && !keyspace_.site().is_linked();
  if (target.is_past(tick.now_ms()) || is_emptied) {
    tick.erase(target.db, target.key);
    return;
  }
  std::vector<ElementChange> changes;
  for (const std::string& chunk : held_) (void)decode_spool_chunk(chunk, &changes);
  if (chunks_ != 0) return commit_header(tick, target, changes);
  if (target.replaces) {
    tick.put_elements(target.db, target.key, target.kind, changes, target.expires_at_ms);
  } else {
    tick.change_elements(target.db, target.key, target.kind, changes);
  }
}

void SpoolWriter::commit_header(Tick& tick, const Target& target,
                                std::span<const ElementChange> first) {
  TickStore& store = tick.store_to_write();
  RowPlace& at = store.locate(target.db, target.key);
  if (!at.known) return;  // the command fails
  SpoolHeader header{.version = {}, .chunks = chunks_, .kind = target.kind, .head_key = at.row_key};
  CollectionWriter collection(store, at, target.key, target.kind);
  header.version =
      target.replaces ? collection.replace_head(target.expires_at_ms) : collection.renew_head();
  apply_spooled_changes(store, header, first);
  put_spool_record(store, {kSpoolPrefix, id_, 0}, encode_spool_header(header));
  const RowRef head = store.locate(target.db, target.key).row;
  if (!source_ || !head) return;
  source_->copy_head = head->value();
  keyspace_.spools().keep_source(id_, *source_);
}

// A source that expires could do so before its copy.
void SpoolWriter::follow_expiry(Tick& tick) {
  if (!source_ || source_->copy_head.empty() || target_->expires_at_ms != 0) return;
  const RowRef head = tick.store().locate(target_->db, target_->key).row;
  if (!head || head->value() == source_->copy_head) return;
  source_->copy_head = head->value();
  source_->has_other_expiry = true;
  keyspace_.spools().keep_source(id_, *source_);
}

}  // namespace syntropy
