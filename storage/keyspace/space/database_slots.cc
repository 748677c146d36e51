#include "storage/keyspace/space/database_slots.h"

#include <cassert>
#include <utility>

namespace syntropy {

DatabaseSlots::Slots DatabaseSlots::LazySlots::get() const {
  if (some_) return *some_;
  return has_all_ ? Slots().set() : Slots();
}

void DatabaseSlots::LazySlots::add(uint16_t slot) {
  if (!some_ && !has_all_) some_ = std::make_unique<Slots>();
  if (some_) some_->set(slot);
}

void DatabaseSlots::LazySlots::assign(const Slots& slots) {
  if (slots.none() || slots.all()) return fill(slots.any());
  some_ = std::make_unique<Slots>(slots);
}

void DatabaseSlots::LazySlots::fill(bool has_all) {
  some_.reset();
  has_all_ = has_all;
}

DatabaseSlots::Walk::Walk(DatabaseSlots& all, uint16_t db, Content content)
    : all_(all), db_(db), content_(content) {
  const std::lock_guard lock(all.mutex_);
  assert(db < all.databases_.size());
  const Database& database = all.databases_[db];
  at_begin_ = (content == Content::kKeys ? database.keys : database.rows).get();
  for (const Write& write : all.pending_) tell(*this, write);
  all.walks_.push_back(this);
}

DatabaseSlots::Walk::~Walk() {
  const std::lock_guard lock(all_.mutex_);
  std::erase(all_.walks_, this);
}

DatabaseSlots::Slots DatabaseSlots::Walk::slots() const {
  const std::lock_guard lock(all_.mutex_);
  return at_begin_ | written_;
}

void DatabaseSlots::Walk::note_without_keys(const Slots& slots) {
  const std::lock_guard lock(all_.mutex_);
  LazySlots& keys = all_.databases_[db_].keys;
  // A key that was written meanwhile may have come too late for the iterator.
  keys.assign(keys.get() & (~slots | written_));
}

DatabaseSlots::DatabaseSlots(uint32_t databases, bool is_store_empty) : databases_(databases) {
  if (!is_store_empty) forget();
}

void DatabaseSlots::tell(Walk& walk, const Write& write) {
  const bool is_wanted = write.content == Content::kKeys || walk.content_ == Content::kRows;
  if (write.db == walk.db_ && is_wanted) walk.written_.set(write.slot);
}

void DatabaseSlots::add(const Write& write) {
  assert(write.db < databases_.size());
  Database& database = databases_[write.db];
  database.rows.add(write.slot);
  if (write.content == Content::kKeys) database.keys.add(write.slot);
}

void DatabaseSlots::begin_commit(std::vector<Write> writes) {
  const std::lock_guard lock(mutex_);
  pending_ = std::move(writes);
  for (const Write& write : pending_) {
    add(write);
    for (Walk* const walk : walks_) tell(*walk, write);
  }
}

void DatabaseSlots::note_flush(uint16_t db, bool has_survivors) {
  const std::lock_guard lock(mutex_);
  Database& database = databases_[db];
  database.flushed.assign(database.flushed.get() | database.rows.get());
  if (has_survivors) return;
  database.keys.fill(false);
  database.rows.fill(false);
  // The commit may have written after its flush.
  for (const Write& write : pending_) add(write);
}

void DatabaseSlots::end_commit() {
  const std::lock_guard lock(mutex_);
  pending_.clear();
}

void DatabaseSlots::forget() {
  const std::lock_guard lock(mutex_);
  for (Database& database : databases_) {
    database.keys.fill(true);
    database.rows.fill(true);
  }
  for (Walk* const walk : walks_) walk->written_.set();
}

void DatabaseSlots::begin_empty() {
  const std::lock_guard lock(mutex_);
  for (Database& database : databases_) {
    database.keys.fill(false);
    database.rows.fill(false);
  }
}

DatabaseSlots::Slots DatabaseSlots::rows(uint16_t db) const {
  const std::lock_guard lock(mutex_);
  return databases_[db].rows.get();
}

DatabaseSlots::Slots DatabaseSlots::flushed(uint16_t db) const {
  const std::lock_guard lock(mutex_);
  return databases_[db].flushed.get();
}

void DatabaseSlots::forget_flushed() {
  const std::lock_guard lock(mutex_);
  for (Database& database : databases_) database.flushed.fill(false);
}

}  // namespace syntropy
