#include "storage/keyspace/spool/long_command.h"

#include <cassert>
#include <utility>

#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/spool/spool_writer.h"

namespace syntropy {

bool LongCommand::allow_read(uint64_t parts) {
  constexpr uint64_t kManyParts = 8192;  // some milliseconds, if they are in memory
  parts_read_ += parts;
  if (parts_read_ <= kManyParts) return true;
  if (store_.rows().tier() == ReadTier::kMemory || may_spool_) {
    is_too_long_ = true;
  } else if (lock_.is_shared()) {
    freeze_present();
  }
  return !is_too_long_;
}

// Expiry, eviction, flushes and other nodes' rows don't wait for the lock on the copy.
std::shared_ptr<const CopySource> LongCommand::read_copy_source(uint16_t db, std::string_view key) {
  SpoolTable& spools = *store_.shared().spools;
  TickDatabases& databases = store_.databases();
  std::shared_ptr<const CopySource> source = spools.source_of(databases.physical(db), key);
  if (source == nullptr) return nullptr;
  const RowPlace& at = store_.locate(db, key);
  if (!at.row || at.row->value() != source->copy_head ||
      !store_.live(*decode_row(source->copy_head), at.db, at.row_key)) {
    spools.drop_source(*source);
    return nullptr;
  }
  freeze(source->snapshot);
  databases.redirect(db, source->physical_db, source->flush_stamp);
  return source;
}

void LongCommand::freeze(std::shared_ptr<const EngineSnapshot> snapshot) {
  assert(lock_.is_shared());
  snapshot_ = std::move(snapshot);
  store_.rows().read_from(snapshot_.get(), TickRows::FrozenReads::kCached);
  store_.databases().freeze();
  lock_.release();
}

void LongCommand::freeze_present() {
  key_locks_.begin_snapshot();
  freeze(store_.shared().take_snapshot());
}

void LongCommand::end_snapshot() {
  store_.rows().read_from(nullptr);
  snapshot_.reset();
  key_locks_.end_snapshot();
  spool_ = nullptr;
  store_.databases().thaw();
}

bool LongCommand::allow_changes(std::span<const ElementChange> changes) {
  if (!may_spool_) return true;
  uint64_t bytes = 0;
  for (const ElementChange& change : changes) bytes += change.name.size() + change.value.size();
  return allow_write(changes.size(), bytes);
}

bool LongCommand::allow_other_write() {
  may_spool_ = false;
  if (spool_ != nullptr) spool_->set_unfit();
  return spool_ == nullptr;
}

void LongCommand::begin_spooling(SpoolWriter& spool) {
  assert(spool_ == nullptr);
  freeze_present();
  spool_ = &spool;
}

}  // namespace syntropy
