#include "storage/engine/logged/dirty_set.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <iterator>
#include <utility>

#include "storage/base/prefetch.h"

namespace syntropy {
namespace {

DirtyValue value_in_tables(std::span<const std::shared_ptr<DirtyTable>> tables, uint64_t hash,
                           std::string_view key, uint64_t sequence) {
  DirtyValue value;
  for (const std::shared_ptr<DirtyTable>& table : tables) {
    const DirtyEntry* const entry = table->find(hash, key);
    const DirtyVersion* const version = entry != nullptr ? entry->at(sequence) : nullptr;
    if (version != nullptr) value.add_below(*version);
    if (value.row) break;
  }
  return value;
}

bool fits_in_place(const BlockChange& change) {
  // To exchange longer values takes more time than to look the key up.
  constexpr size_t kMaxExchangedBytes = 4096;
  const RowBlock& current = *change.current.get();
  return change.base->fits(current) &&
         (current.is_partial() || current.value_bytes() <= kMaxExchangedBytes);
}

// The change will put a new block into the table.
void take_block(DirtyChange& change) {
  if (change.replacement->current->is_partial()) change.partial = change.replacement->current;
  change.replacement->make_whole();
  change.block = std::exchange(change.replacement, nullptr)->current;
}

}  // namespace

DirtySet::View::~View() {
  const std::lock_guard lock(set_.mutex_);
  set_.snapshots_.erase(std::ranges::lower_bound(set_.snapshots_, sequence_));
}

DirtyValue DirtySet::View::find(std::string_view key) const {
  const uint64_t hash = XXH3_64bits(key.data(), key.size());
  const std::lock_guard lock(set_.mutex_);
  return value_in_tables(tables_, hash, key, sequence_);
}

void DirtySet::View::read(std::span<DirtyRead> reads) const {
  std::unique_lock lock(set_.mutex_, std::defer_lock);
  if (std::ranges::count(reads, size_t{0}, &DirtyRead::layer) != 0)
    lock.lock();  // others are frozen
  for (const DirtyRead& read : reads) prefetch_line(read.entry->newest.row.get());
  for (DirtyRead& read : reads) {
    const DirtyVersion* const version = read.entry->at(sequence_);
    if (version == nullptr) continue;
    read.value = version->row;
    read.is_chain = version->is_chain != 0;
  }
}

bool DirtySet::View::has(const RowBlock& current) const {
  const std::lock_guard lock(set_.mutex_);
  return current.log_sequence() != 0 && current.log_sequence() <= sequence_;
}

DirtyValue DirtySet::find(std::string_view key) const {
  const uint64_t hash = XXH3_64bits(key.data(), key.size());
  const std::lock_guard lock(mutex_);
  return value_in_tables(tables_, hash, key, sequence_);
}

std::optional<DirtyValue> DirtySet::find_in(uint64_t segment, uint32_t number,
                                            std::string* key) const {
  const std::lock_guard lock(mutex_);
  const auto table = std::ranges::find(tables_, segment, &DirtyTable::segment);
  if (table == tables_.end() || number >= (*table)->entries()) return std::nullopt;
  const DirtyEntry& entry = (*table)->entry(number);
  if (entry.newest.sequence == 0) return std::nullopt;
  key->assign(entry.key());
  return value_in_tables({table, tables_.end()}, XXH3_64bits(key->data(), key->size()), *key,
                         sequence_);
}

bool DirtySet::names(std::string_view key, const DirtyTable* except) const {
  const uint64_t hash = XXH3_64bits(key.data(), key.size());
  const auto has_key = [&](const std::shared_ptr<DirtyTable>& table) {
    return table.get() != except && table->find(hash, key) != nullptr;
  };
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(tables_, has_key) || std::ranges::any_of(retired_, has_key);
}

bool DirtySet::is_active(const RowBlock& block) const {
  const std::lock_guard lock(mutex_);
  return is_of_active_table(block) || tables_.front()->find(block.hash(), block.key()) != nullptr;
}

std::shared_ptr<const DirtySet::View> DirtySet::view(const std::function<void()>& at_that_moment) {
  const std::lock_guard lock(mutex_);
  at_that_moment();
  snapshots_.push_back(sequence_);
  return std::make_shared<const View>(*this, tables_, sequence_);
}

DirtySet::Tables DirtySet::tables() const {
  const std::lock_guard lock(mutex_);
  return tables_;
}

bool DirtySet::suits_in_place(const BlockChange& change) const {
  const RowBlock& base = *change.base.get();
  return is_of_active_table(base) && base.log_number() != kChainedNumber && fits_in_place(change);
}

void DirtySet::stage(std::span<DirtyChange> changes) {
  for (DirtyChange& change : changes) {
    if (change.replacement != nullptr && !suits_in_place(*change.replacement)) take_block(change);
  }
  // Slots and entries lie far apart. The processor fetches those of a group all at once.
  std::array<DirtyChange*, 32> room{};
  const std::lock_guard lock(mutex_);
  DirtyTable& table = *tables_.front();
  for (auto next = changes.begin(); next != changes.end();) {
    size_t size = 0;
    for (; size < room.size() && next != changes.end(); ++next) {
      if (next->replacement == nullptr) room[size++] = &*next;
    }
    const std::span<DirtyChange*> group = std::span(room).first(size);
    for (const DirtyChange* change : group) table.prefetch_slot(change->block->hash());
    for (const DirtyChange* change : group) table.prefetch_entry(change->block->hash());
    for (DirtyChange* change : group) {
      change->entry = &table.find_or_add(change->block->hash(), change->block->key());
      prefetch_line(change->entry->newest.row.get());
    }
  }
}

bool DirtySet::try_in_place(BlockChange& change, uint64_t sequence, bool is_in_table) const {
  const RowBlock& stored = *change.base.get();
  const bool is_in_snapshot = !snapshots_.empty() && snapshots_.back() >= stored.log_sequence();
  if (is_in_snapshot || !stored.is_private(is_in_table) || !change.current->has_one_reference())
    return false;
  stored.take_value_of(*change.current.get());
  stored.set_log_place(sequence, stored.log_number());
  change.base.swap(change.current);
  change.is_in_place = true;
  return true;
}

// A copy that was read from the engine is replaced. Only that tells the row cache to refuse what a slow
// reader has read before (row_cache.h, rule 2).
void DirtySet::apply_to_cached_row(BlockChange& change, uint64_t sequence) const {
  const bool suits = change.base->log_sequence() != 0 && fits_in_place(change);
  if (!suits || !try_in_place(change, sequence, /*is_in_table=*/false)) change.make_whole();
  change.current->set_log_place(sequence, kChainedNumber);
}

void DirtySet::apply(std::span<DirtyChange> changes, uint64_t sequence) {
  const std::lock_guard lock(mutex_);
  assert(sequence > sequence_);
  DirtyTable& table = *tables_.front();
  if (snapshots_.empty()) table.drop_older_versions();
  for (DirtyChange& change : changes) {
    if (change.replacement != nullptr) {
      if (try_in_place(*change.replacement, sequence, /*is_in_table=*/true)) continue;
      const RowBlock* const base = change.replacement->base.get();
      take_block(change);
      change.entry = table.find(base->hash(), base->key());
      assert(change.entry != nullptr && change.entry->newest.row.get() == base);
    }
    DirtyEntry& entry = *change.entry;
    entry.is_staged = false;
    if (change.chained != nullptr) {
      apply_to_cached_row(*change.chained, sequence);
      table.set(entry, {.row = change.block, .sequence = sequence, .is_chain = 1}, snapshots_);
      continue;
    }
    if (entry.newest.row) entry.newest.row->set_log_place(0, 0);
    if (!change.erases) change.block->set_log_place(sequence, entry.number);
    table.set(entry, {change.erases ? RowRef() : change.block, sequence}, snapshots_);
  }
  sequence_ = sequence;
}

bool DirtySet::replay(SegmentReplay& segment, std::span<const LoggedChange> changes,
                      uint64_t sequence) {
  const std::lock_guard lock(mutex_);
  assert(sequence > sequence_ && segment.table() == tables_.front());
  sequence_ = sequence;
  if (snapshots_.empty()) tables_.front()->drop_older_versions();
  return segment.apply(changes, sequence, snapshots_);
}

void DirtySet::rewind(size_t count, std::shared_ptr<DirtyTable> table, uint64_t sequence) {
  const std::lock_guard lock(mutex_);
  assert(count >= 1 && count <= tables_.size() && sequence > sequence_);
  const auto end = tables_.begin() + static_cast<ptrdiff_t>(count);
  std::move(tables_.begin(), end, std::back_inserter(retired_));
  tables_.erase(tables_.begin() + 1, end);
  tables_.front() = std::move(table);
  sequence_ = active_since_ = sequence;
}

void DirtySet::push(std::shared_ptr<DirtyTable> table, uint64_t sequence) {
  const std::lock_guard lock(mutex_);
  assert(sequence >= sequence_);
  tables_.insert(tables_.begin(), std::move(table));
  sequence_ = active_since_ = sequence;
}

void DirtySet::retire_oldest() {
  const std::lock_guard lock(mutex_);
  assert(tables_.size() > 1);
  retired_.push_back(std::move(tables_.back()));
  tables_.pop_back();
}

void DirtySet::free_retired() {
  Tables unused;  // freed after the lock
  const std::lock_guard lock(mutex_);
  const auto is_used = [](const std::shared_ptr<DirtyTable>& table) {
    return table.use_count() > 1;
  };
  const auto first_unused = std::partition(retired_.begin(), retired_.end(), is_used);
  std::move(first_unused, retired_.end(), std::back_inserter(unused));
  retired_.erase(first_unused, retired_.end());
}

// A dirty key counts with the average memory of one in its table.
void DirtySet::add_sizes(const std::vector<std::string>& bounds, std::span<uint64_t> sizes) const {
  if (sizes.empty()) return;
  for (const std::shared_ptr<DirtyTable>& table : tables()) {
    const uint64_t entry_bytes = table->bytes() / std::max<size_t>(table->entries(), 1);
    for (const std::shared_ptr<const DirtyRun>& run : table->runs(bounds.front(), bounds.back())) {
      size_t rank = rank_in_run(*run, bounds.front());
      for (size_t i = 0; i < sizes.size(); ++i) {
        const size_t before = std::exchange(rank, rank_in_run(*run, bounds[i + 1]));
        sizes[i] += (rank - before) * entry_bytes;
      }
    }
  }
}

size_t DirtySet::bytes() const {
  const std::lock_guard lock(mutex_);
  size_t sum = 0;
  for (const std::shared_ptr<DirtyTable>& table : tables_) sum += table->bytes();
  for (const std::shared_ptr<DirtyTable>& table : retired_) sum += table->bytes();
  return sum;
}

}  // namespace syntropy
