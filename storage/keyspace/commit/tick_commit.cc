#include "storage/keyspace/commit/tick_commit.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <mutex>
#include <utility>

#include "storage/base/coding.h"
#include "storage/base/prefetch.h"
#include "storage/base/stop_point.h"
#include "storage/keyspace/commit/size_changes.h"
#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/follow/leader_note.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/stored_state.h"
#include "storage/row/library_row.h"
#include "storage/row/local_keys.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

// Whether there is no row, or the tombstone of a key.
bool is_deleted(const RowRef& block) {
  if (!block) return true;
  const Result<RowView> row = decode_row(block->leading_bytes());
  return row.ok() && row->kind == RowKind::kTombstone && !has_subkey(block->key());
}

bool stays_deleted(const Overlay::Entry& entry) {
  return is_deleted(entry.current) && is_deleted(entry.base);
}

// How much shorter the row has become, if it was deleted or has lost most of its bytes.
uint64_t deleted_bytes_of(const Overlay::Entry& entry) {
  if (!entry.base) return 0;
  const RowBlock& base = *entry.base.get();
  const size_t before = base.is_ghost() ? base.original().value_bytes : base.value_bytes();
  if (entry.removed()) return entry.base->key().size() + before;
  const size_t after = entry.current->value_bytes();
  if (after >= before) return 0;
  if (is_deleted(entry.current)) return entry.base->key().size() + before;
  return 2 * after < before ? before - after : 0;
}

// Views into `entry.current` are not valid afterwards.
void put_entry(EngineBatch& batch, Overlay::Entry& entry, PriorValue prior) {
  if (!entry.base || entry.unchanged()) return batch.put_block(entry.current, prior);
  batch.replace_block(&entry, prior);
}

}  // namespace

bool TickCommit::has_writes() const {
  return !rows_.overlay().empty() || !rows_.records().empty() || databases_.changed() ||
         expiry_.changed() || dead_rows_.has_value() || notes_early_reply_;
}

void TickCommit::drop_transient_writes() {
  const bool is_heard = shared_.keeps_dead_rows() || shared_.interest.in_transient_keys ||
                        shared_.interest.in_events != 0 || shared_.interest.in_archive != 0 || store_.feeds().is_active();
  if (is_heard || !rows_.records().empty() || databases_.changed() || expiry_.changed()) return;
  bool lasts = false;
  rows_.overlay().for_each_as_written([&](const Overlay::Entry& entry) {
    lasts = lasts || entry.db == kLibraryDb || !stays_deleted(entry);
  });
  if (!lasts) rows_.clear();
}

Result<bool> TickCommit::write() {
  WriterRole& role = shared_.writer;
  if (shared_.is_follower) {
    forget_writes();
    return role.check(generation_);
  }
  const uint64_t deleted_before = shared_.dead_space.deleted_bytes();
  rows_.overlay().prefetch();
  rows_.release_rows();
  rows_.overlay().join_splices();
  rows_.records().join_splices();
  std::vector<std::string> hashes = index_field_expiry(store_);
  counts_.measure();
  FieldCounts::Changes fields;
  if (shared_.fields) fields = shared_.fields->measure(store_, std::move(hashes));
  const DeadRows dead_rows_before = shared_.dead_rows;
  if (dead_rows_before != DeadRows::kKept && stores_site_list()) dead_rows_ = DeadRows::kKept;
  // Listeners must see this commit with the coverage that it stores. Compaction waits until it is written.
  if (dead_rows_ && dead_rows_ != DeadRows::kDropped) shared_.set_dead_rows(*dead_rows_);
  archive_.begin(shared_.interest.in_archive != 0);
  fill_batch(*batch_);
  batch_->set_time_ms(shared_.clock.wall_ms());
  if (shared_.member_log != nullptr) {
    const LeaderNote note{shared_.versions.last(), shared_.dead_space.deleted_bytes() - deleted_before};
    batch_->attach(AttachmentTag::kKeyspace,
                   [note](auto /*changes*/, std::string* out) { encode_leader_note(note, out); });
  }
  Status written = needs_writer() ? role.check(generation_) : Status();
  if (written.ok() && shared_.site.is_linked()) {
    shared_.site_log.builder().clear();
    logger_.add_rows(sorted_, shared_.site_log.builder());
    written = shared_.site_log.stage();
    log_staged_ = written.ok();
  }
  // Another tick may have stored the record, or the role may have changed, before this one got the lock.
  notes_early_reply_ = notes_early_reply_ && role.lacks_early_reply_record();
  if (notes_early_reply_) role.stage_early_reply(*batch_);
  archive_.attach(*batch_);
  if (written.ok()) written = write_and_notify();
  if (written.ok() && shared_.fields) shared_.fields->publish(fields);
  if (dead_rows_) {
    shared_.set_dead_rows(written.ok() ? *dead_rows_ : dead_rows_before);
    if (written.ok()) shared_.dead_row_change.is_due = dead_rows_ == DeadRows::kLeaving;
    shared_.dead_row_change.next_summary.clear();
  }
  const bool logged = has_logged_;
  forget_writes();
  if (!written.ok()) return written;
  return logged;
}

template <class Visit>
void TickCommit::for_each_cached(const Visit& visit) {
  rows_.overlay().for_each_as_written(visit);
  rows_.records().for_each_as_written([&](Overlay::Entry& entry) {
    // Expiry records are only walked, and spool records are read once.
    const std::string_view key = entry.current->key();
    if (key.front() != kPartExpiryPrefix && !is_spool_record(key)) visit(entry);
  });
}

// Swapped databases and the like change no row. Nor does an element that passes through an empty
// queue, where tombstones are not covered.
bool TickCommit::changes_covered_rows() const {
  const auto is_transient = [](const auto& row) { return stays_deleted(*row.second); };
  const bool changes_rows = shared_.keeps_dead_rows()
                                ? !sorted_.empty()
                                : !std::all_of(sorted_.begin(), sorted_.end(), is_transient);
  return changes_rows || !expiry_.drained().empty() || !expiry_.recounted().empty() ||
         !databases_.changes().flush_stamp.empty();
}

Status TickCommit::write_and_notify() {
  std::optional<SizeChanges> sizes;
  if (shared_.sizes && shared_.sizes->state() != SizeLedger::State::kOff)
    sizes = measure_size_changes(store_);
  const uint64_t number = changes_covered_rows() ? shared_.commits + 1 : 0;
  const CommitView view(tick_, store_, &report_, batch_.get(), number);
  view.complete_key_changes(OldRows::kIntact);
  shared_.listeners.for_each([&](CommitListener& listener) { listener.committing(view); });
  const Status written = write_batch();
  if (written.ok() && number != 0) shared_.commits = number;
  if (written.ok() && sizes) shared_.sizes->apply(*sizes);
  shared_.listeners.for_each(
      [&](CommitListener& listener) { listener.committed(view, written.ok()); });
  return written;
}

Status TickCommit::write_batch() {
  hide_rows();
  // Compaction must leave alone what is written with a clock that was set back.
  if (expiry_.watermark().expires_at_ms < shared_.expiry.watermark.expires_at_ms)
    shared_.unsettled.limit_watermark(expiry_.watermark().expires_at_ms);
  // Readers without the lock wait for such a commit to end; of all others each row stands alone.
  const bool changes_databases =
      databases_.rearranged() || expiry_.overrun() != shared_.expiry.overrun;
  if (changes_databases) shared_.databases.epoch.fetch_add(1);
  const Status written = write_to_engine();
  if (written.ok()) {
    log_end_ = batch_->log_end();
    pass_stop_point(StopPoint::kBatchWritten);
    publish();
  } else {
    for_each_cached([&](Overlay::Entry& entry) {
      shared_.cache.abort_commit(entry.current->hash(), entry.current->key());
    });
  }
  if (changes_databases) shared_.databases.epoch.fetch_add(1);
  return written;
}

Status TickCommit::write_to_engine() {
  const CommitLog* const member_log = shared_.member_log.load();
  if (member_log == nullptr || !needs_writer()) return shared_.engine.write(*batch_);
  SlotOffsets& offsets = shared_.writer.slot_offsets();
  offsets.begin_commit(*member_log);
  note_slots(offsets);
  const Status written = shared_.engine.write(*batch_);
  offsets.begin_record(member_log->state().end);
  note_slots(offsets);
  return written;
}

// Whether it changes what clients read. A drain doesn't, because expired keys are absent already.
bool TickCommit::needs_writer() const {
  return !sorted_.empty() || databases_.changed() || !spool_records_.empty();
}

void TickCommit::fill_batch(EngineBatch& batch) {
  sorted_.clear();
  rows_.overlay().for_each_as_written([&](Overlay::Entry& entry) {
    sorted_.emplace_back(load_be<uint64_t>(entry.current->key().data()), &entry);
  });
  // A record of the site's log has them in the order of their keys. The first eight bytes (slot,
  // database, hash) nearly always tell them apart.
  if (shared_.site.is_linked()) {
    std::sort(sorted_.begin(), sorted_.end(), [](const auto& a, const auto& b) {
      if (a.first != b.first) return a.first < b.first;
      return a.second->current->key() < b.second->current->key();
    });
  }
  uint64_t deleted_bytes = 0;
  for (const auto& [position, entry] : sorted_) {
    fill_row(batch, *entry);
    deleted_bytes += deleted_bytes_of(*entry);
  }
  if (deleted_bytes != 0) shared_.dead_space.note_deleted(deleted_bytes);
  fill_part_records(batch);
  expiry_.save(batch);
  counts_.save(batch);
  if (!databases_.changes().physical.empty()) {
    batch.put(databases_record_key(), encode_database_map(databases_.changes().physical));
  }
  if (databases_.changes().purged_up_to != 0) {
    batch.put(purged_record_key(), encode_u64(databases_.changes().purged_up_to));
  }
  if (dead_rows_) stage_dead_rows(*dead_rows_, batch);
  shared_.versions.save(batch);
}

void TickCommit::fill_part_records(EngineBatch& batch) {
  spool_records_.clear();
  rows_.records().for_each_as_written([&](Overlay::Entry& entry) {
    if (entry.current->key().front() == kSpoolPrefix) spool_records_.push_back(entry.current.get());
    if (entry.removed()) return batch.erase_block(entry.current, PriorValue::kUnknown);
    put_entry(batch, entry, PriorValue::kSimilar);
  });
  const auto is_head = [](const auto& row) {
    return kind_of_parts(row.second->current->leading_bytes()).has_value();
  };
  adds_first_parts_ = !shared_.parts.any && (!rows_.records().empty() ||
                                          std::any_of(sorted_.begin(), sorted_.end(), is_head));
  if (adds_first_parts_) batch.put(parts_record_key(), {});
}

void TickCommit::fill_row(EngineBatch& batch, Overlay::Entry& entry) {
  const std::string_view row_key = entry.current->key();
  const uint64_t old_expiry = entry.base_expires_at_ms;
  // Where a file is damaged, a row may seem absent that is not.
  const auto absent_if = [&](bool seems_absent) {
    const bool is_absent =
        seems_absent && !ReadAroundDamage::active();
    return is_absent ? PriorValue::kAbsent : PriorValue::kUnknown;
  };
  const PriorValue prior = absent_if(!entry.base);
  if (entry.removed()) {
    batch.erase_block(entry.current, prior);
    if (old_expiry != 0) batch.erase(expiry_key(old_expiry, row_key));
    return;
  }
  Result<RowView> row = decode_row(entry.current->leading_bytes());
  assert(row.ok());
  const bool indexed = row->expires_at_ms != 0 && store_.counts(*row, entry.db, row_key);
  if (old_expiry != 0 && !(indexed && old_expiry == row->expires_at_ms)) {
    batch.erase(expiry_key(old_expiry, row_key));
  }
  if (indexed) {
    // A counted row has had no other record. So those of a sliding expiry never reach the tables.
    const bool is_new = entry.base_counted && old_expiry != row->expires_at_ms;
    const std::string key = expiry_key(row->expires_at_ms, row_key);
    batch.put_block(
        RowBlock::make(XXH3_64bits(key.data(), key.size()), key, encode_u64(row->version.stamp)),
        absent_if(is_new));
  }
  if (entry.base && entry.base->value_bytes() >= RowBlock::kMinPartialBytes) {
    // The cache may hold a row that compaction has removed, if that row expires within an overrun.
    const bool may_be_gone = old_expiry != 0 && old_expiry <= shared_.expiry.overrun_ms.load();
    entry.is_base_kept = entry.base_counted && !may_be_gone;
    entry.is_base_cold =
        entry.base->log_sequence() == 0 && !shared_.cache.is_half_empty(entry.base->hash());
  }
  archive_.add(store_, entry, batch.changes());
  const bool is_edited = entry.base && is_collection(row->kind);
  put_entry(batch, entry, is_edited ? PriorValue::kSimilar : prior);
}

bool TickCommit::stores_site_list() const {
  bool stores = false;
  rows_.overlay().for_each_as_written([&](const Overlay::Entry& entry) {
    stores = stores || (entry.db == kLibraryDb && entry.current->key() == site_list_row_key() &&
                        !entry.removed() && !is_deleted(entry.current));
  });
  return stores;
}

void TickCommit::note_slots(SlotOffsets& offsets) const {
  if (!spool_records_.empty() || databases_.rearranged()) return offsets.note_all();
  // A row's key begins with its slot.
  for (const auto& [position, entry] : sorted_) {
    if (entry->removed() || !entry->unchanged())
      offsets.note(static_cast<uint16_t>(position >> 48));
  }
}

// From those who read without the lock, until they are in the engine.
void TickCommit::hide_rows() {
  RowCache& cache = shared_.cache;
  for_each_cached([&](Overlay::Entry& entry) {
    if (!entry.base) cache.prefetch_place(entry.current->hash());
  });
  for_each_cached([&](Overlay::Entry& entry) {
    cache.begin_commit(entry.current->hash(), entry.current->key(), entry.base);
  });
}

void TickCommit::show_rows() {
  RowCache& cache = shared_.cache;
  // What is replaced is freed soon: its memory is asked for meanwhile.
  for_each_cached([&](Overlay::Entry& entry) {
    if (entry.is_in_place) return;
    cache.prefetch_place(entry.current->hash());
    prefetch_line_to_write(entry.base.get());
  });
  for_each_cached([&](Overlay::Entry& entry) {
    if (entry.is_in_place) {
      cache.end_change(entry.current);
    } else if (entry.removed()) {
      cache.end_removal(entry.current->hash(), entry.current->key());
    } else {
      cache.end_commit(entry.current, entry.base);
    }
  });
}

// The engine has applied the batch: makes the shared state follow, even if the batch could not be
// stored, because the counts in the batches to come build on this one.
void TickCommit::publish() {
  if (adds_first_parts_) shared_.parts.any = true;
  for (const RowBlock* const spooled : spool_records_)
    shared_.spools->note_record(spooled->key(), spooled->value());
  counts_.publish();
  const TickDatabases::Changes& changes = databases_.changes();
  for (uint32_t db = 0; db < changes.physical.size(); ++db) {
    shared_.databases.physical[db].store(changes.physical[db]);
  }
  expiry_.publish();
  shared_.versions.saved();
  // Whoever sees the record in the log also sees that it may have been answered early.
  if (notes_early_reply_) shared_.writer.publish_early_reply();
  has_logged_ = log_staged_ && shared_.site_log.publish();
  if (changes.purged_up_to != 0) shared_.databases.purged_up_to.store(changes.purged_up_to);
  show_rows();
  if (shared_.keeps_dead_rows()) publish_site_rows();
  publish_feeds();
}

void TickCommit::publish_feeds() {
  for (const auto& [position, entry] : sorted_) {
    if (entry->db != kLibraryDb || feed_row_of(entry->current->key()) != FeedRow::kDefinition)
      continue;
    shared_.feeds.note_row(entry->current->key(), entry->current->value());
  }
}

// The marks come first: a store that has the list is linked, and goes by them.
void TickCommit::publish_site_rows() {
  const auto is_library = [](const auto& row) { return row.second->db == kLibraryDb; };
  if (std::ranges::none_of(sorted_, is_library)) return;
  const bool was_linked = shared_.site.is_linked();
  for (const std::string* const row_key : {&site_marks_row_key(), &site_list_row_key()}) {
    for (const auto& [position, entry] : sorted_) {
      if (entry->db != kLibraryDb || entry->current->key() != *row_key) continue;
      shared_.site.note_row(*row_key, entry->removed() ? std::string_view() : entry->current->value());
    }
  }
  if (was_linked && !shared_.site.is_linked()) shared_.dead_row_change.is_due = true;
}

void TickCommit::forget_writes() {
  std::atomic<uint64_t>& epoch = shared_.databases.library_epoch;
  // Nearly every commit may append to a feed, which concerns no reader of the epoch.
  bool writes_library = false;
  rows_.overlay().for_each_as_written([&](const Overlay::Entry& entry) {
    writes_library =
        writes_library || (entry.db == kLibraryDb && !feed_row_of(entry.current->key()));
  });
  if (epoch % 2 != 0 || writes_library) epoch = (epoch | 1) + 1;
  batch_->clear();
  rows_.clear();
  databases_.restore({});
  expiry_.clear();
  dead_rows_.reset();
  notes_early_reply_ = false;
  log_staged_ = has_logged_ = false;
}

}  // namespace syntropy
