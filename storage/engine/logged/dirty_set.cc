#include "storage/engine/logged/dirty_set.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <iterator>
#include <utility>

namespace syntropy {
namespace {

std::optional<RowRef> value_in_tables(const DirtySet::Tables& tables, uint64_t hash,
                                      std::string_view key, uint64_t sequence) {
  for (const std::shared_ptr<DirtyTable>& table : tables) {
    const DirtyEntry* const entry = table->find(hash, key);
    const DirtyVersion* const version = entry != nullptr ? entry->at(sequence) : nullptr;
    if (version != nullptr) return version->row;
  }
  return std::nullopt;
}

}  // namespace

DirtySet::View::~View() {
  const std::lock_guard lock(set_.mutex_);
  set_.snapshots_.erase(std::ranges::lower_bound(set_.snapshots_, sequence_));
}

std::optional<RowRef> DirtySet::View::find(std::string_view key) const {
  const uint64_t hash = XXH3_64bits(key.data(), key.size());
  const std::lock_guard lock(set_.mutex_);
  return value_in_tables(tables_, hash, key, sequence_);
}

std::optional<RowRef> DirtySet::View::value_of(const DirtyEntry& entry, size_t layer) const {
  std::unique_lock lock(set_.mutex_, std::defer_lock);
  if (layer == 0) lock.lock();  // the other tables are frozen
  const DirtyVersion* const version = entry.at(sequence_);
  return version != nullptr ? std::optional(version->row) : std::nullopt;
}

std::optional<RowRef> DirtySet::find(std::string_view key) const {
  const uint64_t hash = XXH3_64bits(key.data(), key.size());
  const std::lock_guard lock(mutex_);
  return value_in_tables(tables_, hash, key, sequence_);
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

void DirtySet::stage(std::span<DirtyChange> changes) {
  // Slots and entries lie far apart. The processor fetches those of a group all at once.
  constexpr size_t kGroup = 32;
  const std::lock_guard lock(mutex_);
  DirtyTable& table = *tables_.front();
  while (!changes.empty()) {
    const std::span<DirtyChange> group = changes.first(std::min(kGroup, changes.size()));
    for (const DirtyChange& change : group) table.prefetch_slot(change.block->hash());
    for (const DirtyChange& change : group) table.prefetch_entry(change.block->hash());
    for (DirtyChange& change : group) {
      change.entry = &table.find_or_add(change.block->hash(), change.block->key());
      __builtin_prefetch(change.entry->newest.row.get());
    }
    changes = changes.subspan(group.size());
  }
}

void DirtySet::apply(std::span<const DirtyChange> changes, uint64_t sequence) {
  const std::lock_guard lock(mutex_);
  assert(sequence > sequence_);
  DirtyTable& table = *tables_.front();
  for (const DirtyChange& change : changes) {
    change.entry->is_staged = false;
    table.set(*change.entry, change.erases ? RowRef() : change.block, sequence, snapshots_);
  }
  sequence_ = sequence;
}

void DirtySet::push(std::shared_ptr<DirtyTable> table, uint64_t sequence) {
  const std::lock_guard lock(mutex_);
  assert(sequence >= sequence_);
  tables_.insert(tables_.begin(), std::move(table));
  sequence_ = sequence;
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

size_t DirtySet::bytes() const {
  const std::lock_guard lock(mutex_);
  size_t sum = 0;
  for (const std::shared_ptr<DirtyTable>& table : tables_) sum += table->bytes();
  for (const std::shared_ptr<DirtyTable>& table : retired_) sum += table->bytes();
  return sum;
}

}  // namespace syntropy
