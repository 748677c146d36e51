// CommitView: one commit, as its listeners see it (commit_listener.h). The view is read-only. It
// computes an answer only when a listener asks for it.
//
// Thread safety: the tick's thread. The view and its answers are valid during the listener's call.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/commit/change_record.h"
#include "storage/keyspace/commit/change_report.h"
#include "storage/keyspace/commit/derived_events.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/spool_records.h"

namespace syntropy {

class Tick;

class CommitView {
 public:
  /// All must outlive this. `tick` is null only where there is no Keyspace, and so no listener.
  CommitView(Tick* tick, TickStore& store, ChangeReport* report, EngineBatch* batch,
             uint64_t number)
      : tick_(tick), store_(store), report_(report), batch_(batch), number_(number) {}
  /// Of key changes without writes. `tick` is null for a commit that a follower has replayed.
  CommitView(Tick* tick, TickStore& store) : CommitView(tick, store, nullptr, nullptr, 0) {}

  bool has_writes() const { return report_ != nullptr; }
  /// Gives the order of the commits that change covered rows or key counts: each has the number of
  /// the one before, plus 1. The number of a failed commit is used again. All other commits have 0.
  uint64_t number() const { return number_; }

  // --- for committing() --------------------------------------------------------------------------

  /// EngineBatch::attach(). The batch has the rows in the order of row_changes().
  void attach(AttachmentTag tag, Attacher attacher) const {
    batch_->attach(tag, std::move(attacher));
  }
  /// May read the disk. Valid until the next call of any function here.
  const RowChanges& row_changes() const;
  /// The databases after the commit, with its flushes and swaps.
  const TickDatabases& databases() const { return store_.databases(); }
  /// The physical number of each database of clients, before the commit.
  std::vector<uint16_t> mapping_before() const { return store_.shared().databases.mapping(); }
  /// What the commit does to each key. The result must be gone when the listener's call ends.
  ChangeRecord record() const { return ChangeRecord(store_); }
  /// Shows each written row as an Overlay::Entry, in the order in which they were first written. A row
  /// may be a partial block over its entry's base.
  template <class Visit>
  void for_each_as_written(const Visit& visit) const {
    store_.rows().overlay().for_each_as_written([&](const Overlay::Entry& entry) { visit(entry); });
  }
  /// Shows the key and the value of each header and chunk of a spool. An empty value erases the record.
  template <class Visit>
  void for_each_spool_record(const Visit& visit) const {
    store_.rows().records().for_each_as_written([&](const Overlay::Entry& entry) {
      if (entry.current->key().front() == kSpoolPrefix)
        visit(entry.current->key(), entry.current->value());
    });
  }
  /// No row of the store or of the commit has a greater stamp.
  HlcStamp latest_stamp() const { return store_.shared().versions.highest(); }
  /// Ends the tick's last command, and returns the tick for reading values as they are after the
  /// commit. Reads may use the disk; Tick::error() reports those that fail. The caller must not write.
  Tick& begin_reading() const;
  /// After begin_reading(): the key's first row. Empty if that is ill-formed or counts as no key.
  RowRef counted_row(uint16_t physical_db, std::string_view key) const;

  // --- for committed(), if the commit was written --------------------------------------------------

  // databases() and for_each_as_written() are still valid.

  /// Has only what KeyInterest asks for.
  const KeyChanges& key_changes() const;

  // --- for the commit itself -----------------------------------------------------------------------

  /// Derives key_changes(), if somebody wants events and no earlier call has done that.
  void complete_key_changes(OldRows old_rows) const;

 private:
  Tick* const tick_;
  TickStore& store_;
  ChangeReport* const report_;
  EngineBatch* const batch_;
  const uint64_t number_;
  mutable bool has_derived_keys_ = false;
};

}  // namespace syntropy
