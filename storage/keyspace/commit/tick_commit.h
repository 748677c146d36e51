// TickCommit: the end of a tick. One batch takes its rows, their expiry index, the counts and the clock
// to the engine. Then caches, shared state, a site's log and listeners follow.
//
// Thread safety: one thread, which holds the keyspace's lock exclusively.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "storage/keyspace/commit/archive_note.h"
#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/commit/row_logger.h"
#include "storage/keyspace/key_counts.h"
#include "storage/keyspace/tick_store.h"
#include "storage/log/site_log.h"

namespace syntropy {

class TickCommit {
 public:
  /// Both must outlive this. `tick` is for CommitView.
  explicit TickCommit(TickStore& store, Tick* tick = nullptr)
      : tick_(tick), store_(store), batch_(shared_.engine.new_batch()) {}

  // Tick describes these.
  void set_routing_generation(uint64_t generation) { generation_ = generation; }
  void store_dead_rows(DeadRows dead_rows) { dead_rows_ = dead_rows; }
  void note_early_reply() { notes_early_reply_ = true; }
  bool has_writes() const;
  void drop_transient_writes();

  /// Writes all; errors as Tick::commit(). Either way the tick is empty afterwards. True: the site's log has
  /// changed, and the listeners are to be told so once the lock is released.
  Result<bool> write();
  /// Where the last successful write() ends in the engine's log.
  uint64_t log_end() const { return log_end_; }
  /// Instead of write(): drops all.
  void forget_writes();

 private:
  void fill_batch(EngineBatch& batch);
  void fill_row(EngineBatch& batch, Overlay::Entry& entry);
  bool stores_site_list() const;
  bool needs_writer() const;
  void note_slots(SlotOffsets& offsets) const;
  Status write_to_engine();
  bool changes_covered_rows() const;
  Status write_and_notify();
  Status write_batch();
  void fill_part_records(EngineBatch& batch);
  template <class Visit>
  void for_each_cached(const Visit& visit);
  void publish();
  void publish_site_rows();
  void publish_feeds();
  void hide_rows();
  void show_rows();

  Tick* const tick_;
  TickStore& store_;
  SharedState& shared_ = store_.shared();
  TickRows& rows_ = store_.rows();
  TickDatabases& databases_ = store_.databases();
  TickExpiry& expiry_ = store_.expiry();
  SortedRows sorted_;
  std::vector<const RowBlock*> spool_records_;  // headers and chunks; empty values are erased
  KeyCounts counts_{store_};
  ChangeReport report_{store_, sorted_};
  RowLogger logger_{store_};
  ArchiveNoter archive_;
  uint64_t generation_ = UINT64_MAX;
  std::optional<DeadRows> dead_rows_;  // unset: the record stays
  uint64_t log_end_ = 0;
  bool log_staged_ = false;         // the site's log has the commit's record
  bool has_logged_ = false;         // and that was not empty
  bool notes_early_reply_ = false;  // the batch has the record of an early reply
  bool adds_first_parts_ = false;   // the batch has the record `parts`
  std::unique_ptr<EngineBatch> batch_;
};

}  // namespace syntropy
