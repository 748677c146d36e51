#include "storage/engine/logged/write_back.h"

#include <array>
#include <cassert>
#include <span>
#include <utility>

#include "storage/base/prefetch.h"

namespace syntropy {

WriteBack::WriteBack(Engine& tables, const PurgeFilter* purge, std::shared_ptr<DirtyTable> table,
                     const LogCheckpoint& from, const LogCheckpoint& to, uint64_t sync_bytes)
    : tables_(tables),
      purge_(purge),
      table_(std::move(table)),
      to_(to),
      sync_bytes_(sync_bytes),
      batch_(tables.new_batch()) {
  assert(to.first_segment >= from.first_segment && to.sequence >= from.sequence);
  cursor_.add(table_->runs({}, {}), 0);
  cursor_.seek({});
  batch_->put(checkpoint_record_key(), encode_checkpoint({.first_segment = from.first_segment,
                                                          .last_segment = to.last_segment,
                                                          .sequence = from.sequence,
                                                          .begun_sequence = to.sequence}));
}

Status WriteBack::step(size_t bytes) {
  assert(stage_ != Stage::kDone);
  if (stage_ == Stage::kSyncing) {
    const Status synced = tables_.sync();
    if (synced.ok()) stage_ = Stage::kDone;
    return synced;
  }
  if (unsynced_bytes_ >= sync_bytes_) {
    const Status synced = tables_.sync();
    if (synced.ok()) unsynced_bytes_ = 0;
    return synced;
  }
  fill_batch(bytes);
  if (!cursor_.valid()) batch_->put(checkpoint_record_key(), encode_checkpoint(to_));
  if (const Status written = tables_.write(*batch_); !written.ok()) return written;
  unsynced_bytes_ += batch_->bytes();
  batch_->clear();
  if (!cursor_.valid()) stage_ = Stage::kSyncing;
  return tables_.health();
}

void WriteBack::fill_batch(size_t bytes) {
  // Neighbours in the order lie far apart in memory. The processor fetches a group all at once.
  std::array<const DirtyEntry*, 16> group{};
  while (cursor_.valid() && batch_->bytes() < bytes) {
    size_t size = 0;
    for (; size < group.size() && cursor_.valid(); cursor_.next()) group[size++] = &cursor_.entry();
    for (const DirtyEntry* entry : std::span(group).first(size)) {
      const char* const block = reinterpret_cast<const char*>(entry->newest.row.get());
      if (block == nullptr) continue;
      prefetch_line(block);
      prefetch_line(block + 64);
    }
    for (const DirtyEntry* entry : std::span(group).first(size)) add_to_batch(*entry);
  }
}

void WriteBack::add_to_batch(const DirtyEntry& entry) {
  const RowRef& row = entry.newest.row;
  const bool is_gone = !row || (purge_ != nullptr && purge_->may_drop(row->key(), row->value()));
  if (!is_gone) {
    batch_->put(row->key(), row->value());
  } else if (entry.was_absent == 0) {
    batch_->erase(entry.key());
  }
}

}  // namespace syntropy
