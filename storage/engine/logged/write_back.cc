#include "storage/engine/logged/write_back.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/base/prefetch.h"
#include "storage/engine/wal/patch_chain.h"

namespace syntropy {

WriteBack::WriteBack(Engine& tables, Plan plan)
    : tables_(tables), plan_(std::move(plan)), batch_(tables.new_batch()) {
  cursor_.add(plan_.table->runs({}, {}), 0);
  cursor_.seek({});
  if (!plan_.begun.empty()) batch_->put(checkpoint_record_key(), plan_.begun);
}

Status WriteBack::step(size_t bytes) {
  assert(stage_ != Stage::kDone);
  if (stage_ == Stage::kSyncing) {
    const Status synced = tables_.sync();
    if (synced.ok()) stage_ = Stage::kDone;
    return synced;
  }
  if (unsynced_bytes_ >= plan_.sync_bytes) {
    const Status synced = tables_.sync();
    if (synced.ok()) unsynced_bytes_ = 0;
    return synced;
  }
  if (Status filled = fill_batch(bytes); !filled.ok()) return filled;
  if (!has_entries()) {
    if (plan_.on_written) std::exchange(plan_.on_written, {})();
    if (!plan_.done.empty()) batch_->put(checkpoint_record_key(), plan_.done);
  }
  if (const Status written = tables_.write(*batch_); !written.ok()) return written;
  unsynced_bytes_ += batch_->bytes();
  batch_->clear();
  if (!has_entries()) stage_ = Stage::kSyncing;
  return tables_.health();
}

// The bases of chains count towards `bytes`, also those that need no write.
Status WriteBack::fill_batch(size_t bytes) {
  size_t read_bytes = 0;
  while (has_entries() && std::max(batch_->bytes(), read_bytes) < bytes) {
    if (group_.empty()) take_group();
    const DirtyEntry& entry = *group_.back();
    if (Status added = add_entry(entry); !added.ok()) return added;
    if (entry.newest.is_chain != 0) read_bytes += chain_base_bytes(entry.newest.row->value());
    group_.pop_back();
  }
  return {};
}

// Neighbours in the order lie far apart in memory. The processor fetches a group all at once.
void WriteBack::take_group() {
  constexpr size_t kGroupEntries = 16;
  for (; group_.size() < kGroupEntries && cursor_.valid(); cursor_.next())
    group_.push_back(&cursor_.entry());
  for (const DirtyEntry* entry : group_) {
    const char* const block = reinterpret_cast<const char*>(entry->newest.row.get());
    if (block == nullptr) continue;
    prefetch_line(block);
    prefetch_line(block + 64);
  }
  std::ranges::reverse(group_);
}

Status WriteBack::add_entry(const DirtyEntry& entry) {
  if (entry.newest.is_chain != 0) return add_chain(entry);
  add_value(entry, entry.newest.row ? std::optional(entry.newest.row->value()) : std::nullopt);
  return {};
}

// A row whose base lies in a damaged place is lost with that place, like the other rows there. The tables
// report the damage. To stop for it would refuse the very writes that mend it.
Status WriteBack::add_chain(const DirtyEntry& entry) {
  Status read = tables_.get(entry.key(), ReadTier::kDisk, &chained_);
  const bool is_lost = read.is(StatusCode::kCorruption) || read.is(StatusCode::kNotFound);
  if (!read.ok() && !is_lost) return read;
  if (!is_lost && apply_chain(entry.newest.row->value(), &chained_)) {
    add_value(entry, chained_);
  } else {
    ++unapplied_chains_;
    if (!is_lost && plan_.on_value) plan_.on_value(entry, chained_);
  }
  return {};
}

void WriteBack::add_value(const DirtyEntry& entry, std::optional<std::string_view> value) {
  if (plan_.on_value) plan_.on_value(entry, value);
  // To drop the outcome of a chain would take its base from the trees, and from a replay after a crash.
  const PurgeGuard* const purge = entry.newest.is_chain != 0 ? nullptr : plan_.purge;
  if (value && (purge == nullptr || !purge->may_drop(entry.key(), *value, plan_.table.get()))) {
    batch_->put(entry.key(), *value);
  } else if (entry.was_absent == 0 || !plan_.trusts_absence) {
    batch_->erase(entry.key());
  }
}

}  // namespace syntropy
