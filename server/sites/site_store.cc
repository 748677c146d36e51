#include "server/sites/site_store.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/cluster/holds_keys.h"
#include "server/sites/group/edge_renewal.h"
#include "server/sites/lost_deletions.h"
#include "storage/base/last_stamp.h"
#include "storage/keyspace/stored_records.h"
#include "storage/merge/row_merger.h"
#include "storage/merge/row_purger.h"
#include "storage/merge/sites/edge_scope.h"
#include "storage/merge/sites/site_rows.h"
#include "storage/merge/sites/unswept_parts.h"
#include "storage/row/life.h"
#include "storage/types/sites/offline_work.h"
#include "storage/upkeep/discard.h"

namespace syntropy {
namespace {

constexpr uint64_t kRemovedRowsPerCommit = 1000;

Status not_empty() {
  return Status::invalid_argument(
      "this node holds keys, and a site must be empty when it joins: move them by value "
      "afterwards, "
      "with 'syntropy import'");
}

Status linked_already(const SiteList& list) {
  return Status::already_exists(
      fmt::format("this node belongs to the site '{}' already", list.own().name));
}

Status check_order(const Keyspace& keyspace) {
  if (std::ranges::is_sorted(keyspace.database_mapping())) return {};
  return Status::invalid_argument(
      "SWAPDB has exchanged databases of this node: swap them back first");
}

bool has_loaded_nothing(const SiteList& list, const SiteMarks& marks) {
  return marks.unloaded().contains(shared_slots(list.own(), Site()));
}

Status check_rows(const LinkTerms& terms, std::span<const SiteRow> rows) {
  for (const SiteRow& row : rows) {
    const Result<RowKeyView> key = decode_row_key(row.key);
    if (!key.ok()) return key.status();
    if (terms.incoming.admits(row.key)) continue;
    return Status::invalid_argument(
        fmt::format("the site '{}' has sent a key that it may not write, in slot {} of database {}",
                    terms.peer.name, key->slot, key->db));
  }
  return {};
}

Status set_own_keys_aside(Tick& tick, const Site& edge) {
  const Result<std::optional<std::string>> in_the_way = make_keys_offline_work(tick, edge);
  if (!in_the_way.ok()) return in_the_way.status();
  const std::optional<std::string>& key = *in_the_way;
  if (!key) return {};
  return Status::invalid_argument(fmt::format(
      "this node has a key under a prefix that the edge may only read: delete or rename '{}'",
      printable(*key)));
}

bool adds_data(const SiteRow& sent) {
  const Result<RowView> row = decode_row(sent.value);
  return row.ok() && is_there(*row, 0);
}

}  // namespace

Reign SiteStore::reign() const {
  const LineageId lineage = log().end().lineage;
  return lineage ? Reign{home_.slots().led, lineage} : Reign();
}

bool SiteStore::is_site_loading() const {
  SlotRanges loaded = home_.slots().owned.difference(keyspace_.site().marks()->unloaded());
  loaded.add(home_.loaded_elsewhere());
  return loaded != SlotRanges::all();
}

Status SiteStore::commit(const std::optional<Reign>& wanted,
                         const std::function<Status(Tick&)>& fill) {
  Tick tick(keyspace_);
  tick.begin_command(0, ReadTier::kDisk);
  tick.begin_write();
  // First, so that the commit fails if slots leave after the check below.
  tick.set_routing_generation(home_.slots().generation);
  const Reign present = reign();
  if (!present.lineage) return Status::unavailable("this node is no primary");
  if (wanted && (present.lineage != wanted->lineage || !present.slots.contains(wanted->slots)))
    return Status::unavailable("this node no longer leads the slots");
  Status filled = fill(tick);
  if (filled.ok()) filled = tick.error();
  return filled.ok() ? tick.commit() : filled;
}

Status SiteStore::commit_for(const LinkTerms& terms, const std::function<Status(Tick&)>& fill) {
  return commit(Reign{terms.slots, terms.lineage}, [&](Tick& tick) {
    const std::shared_ptr<const SiteList> list = keyspace_.site().list();
    if (list && list->own().scope == terms.own.scope) return fill(tick);
    return Status::unavailable("the prefixes of this edge have changed");
  });
}

HlcStamp SiteStore::last_flush() const {
  HlcStamp last = 0;
  for (const HlcStamp stamp : keyspace_.coverage().flush_stamps) last = std::max(last, stamp);
  return last;
}

Status SiteStore::check_create() const {
  const std::shared_ptr<const SiteList> present = keyspace_.site().list();
  return present ? linked_already(*present) : check_order(keyspace_);
}

// A flush of its own would delete the hub's older keys.
bool SiteStore::may_keep_keys(const SiteList& list) const {
  return list.own().is_edge() && home_.is_alone() && last_flush() == 0;
}

Status SiteStore::check_join(const SiteList& list) const {
  return check_join(list, may_keep_keys(list));
}

Status SiteStore::check_join(const SiteList& list, bool keeps_keys) const {
  const std::shared_ptr<const SiteList> present = keyspace_.site().list();
  if (present && !has_loaded_nothing(*present, *keyspace_.site().marks()))
    return linked_already(*present);
  if (!holds_keys(keyspace_) || keeps_keys) return check_order(keyspace_);
  if (!list.own().is_edge() || !home_.is_alone()) return not_empty();
  return Status::invalid_argument(
      "this node holds keys, and was flushed once, which would delete the hub's older keys: copy "
      "its keys into a new folder, and join from there");
}

// Before the list is written, so that no deletion of a linked store lacks its tombstone.
Status SiteStore::keep_dead_rows() {
  const Status kept = keyspace_.covers_dead_rows() ? Status() : keyspace_.become_site();
  return kept.ok() ? remove_unswept_parts(keyspace_) : kept;
}

Status SiteStore::create(const SiteList& list) {
  if (Status ready = check_create(); !ready.ok()) return ready;
  if (Status kept = keep_dead_rows(); !kept.ok()) return kept;
  SiteList first = list;
  first.flushed = std::max(first.flushed, last_flush());
  const Status written = commit(std::nullopt, [&](Tick& tick) {
    const Status ready = check_create();
    return ready.ok() ? write_site_list(tick, first) : ready;
  });
  return written.ok() ? keyspace_.engine().sync() : written;
}

// Tombstones and flushes of another history would delete the keys of the group.
Status SiteStore::empty_store() {
  if (last_flush() != 0) {
    if (home_.is_alone()) return discard_keys(keyspace_);
    return Status::invalid_argument(
        "this shard was flushed, which would delete the group's older keys: start its nodes with "
        "empty folders");
  }
  std::string from;
  do {
    Result<PurgeScan> scan =
        scan_rows(keyspace_, 0, kSlotCount - 1, UINT64_MAX, from, kRemovedRowsPerCommit);
    if (!scan.ok()) return scan.status();
    if (holds_keys(keyspace_)) return not_empty();
    if (Status removed = remove_rows(keyspace_, scan->rows); !removed.ok()) return removed;
    from = std::move(scan->next);
  } while (!from.empty());
  return {};
}

Status SiteStore::join(const SiteList& list) {
  const bool keeps_keys = may_keep_keys(list);
  Status done = check_join(list, keeps_keys);
  if (done.ok() && !keeps_keys) done = empty_store();
  if (done.ok()) done = keep_dead_rows();
  if (!done.ok()) return done;
  done = commit(std::nullopt, [&](Tick& tick) {
    Status ready = check_join(list, keeps_keys);
    if (ready.ok() && keeps_keys) ready = set_own_keys_aside(tick, list.own());
    return ready.ok() ? write_site_list(tick, list) : ready;
  });
  return done.ok() ? keyspace_.engine().sync() : done;
}

Status SiteStore::drop_deletions_of_unloaded_slots() {
  const LineageId lineage = reign().lineage;
  const std::shared_ptr<const SiteList> list = keyspace_.site().list();
  if (lineage == cleaned_lineage_ || home_.is_alone() || !list) return {};
  // An edge or its hub may have the only copy of a deletion that the edge has made.
  const auto is_edge = [](const Site* peer) { return peer->is_edge(); };
  if (list->own().is_edge() || std::ranges::any_of(list->peers(), is_edge)) return {};
  const SlotRanges slots = home_.slots().owned.intersection(keyspace_.site().marks()->unloaded());
  for (const SlotRange& range : slots.ranges()) {
    std::string from;
    do {
      Result<PurgeScan> scan = scan_dead_keys(keyspace_, range, from, kRemovedRowsPerCommit);
      if (!scan.ok()) return scan.status();
      const Status removed = commit(Reign{{}, lineage}, [&scan](Tick& tick) {
        for (const PurgedRow& row : scan->rows) {
          const Result<bool> purged = RowPurger(tick).purge_row(row.row_key, row.stamp);
          if (!purged.ok()) return purged.status();
        }
        return Status();
      });
      if (!removed.ok()) return removed;
      from = std::move(scan->next);
    } while (!from.empty());
  }
  cleaned_lineage_ = lineage;
  return {};
}

Status SiteStore::adopt(const SiteList& list) {
  const std::shared_ptr<const SiteList> present = keyspace_.site().list();
  if (present && present->self == list.self) {
    return change_list([&list](SiteList* own) {
      own->join(list);
      return Status();
    });
  }
  if (present && present->own().seen_ms >= list.own().seen_ms) return {};
  // A replica that has yet to hear of unlink() still announces the list.
  const Result<RowRef> stored = keyspace_.committed_row(site_list_row_key());
  if (!stored.ok() || (!present && *stored)) return stored.status();
  const bool is_founder = list.own().number == 0 && !list.own().is_edge();
  return is_founder ? create(list) : join(list);
}

Status SiteStore::change_list(const std::function<Status(SiteList*)>& change) {
  bool has_changed = false;
  const Status written = commit(std::nullopt, [&](Tick& tick) {
    const std::shared_ptr<const SiteList> present = keyspace_.site().list();
    if (!present) return not_a_site();
    SiteList next = *present;
    const Status changed = change(&next);
    has_changed = changed.ok() && next != *present;
    return has_changed ? write_site_list(tick, next) : changed;
  });
  return written.ok() && has_changed ? keyspace_.engine().sync() : written;
}

Status SiteStore::renew(std::string_view renewal) {
  const Status taken = commit(std::nullopt, [&](Tick& tick) {
    const std::shared_ptr<const SiteList> present = keyspace_.site().list();
    return present ? take_renewal(tick, *present, renewal, home_.is_alone(),
                                  keyspace_.clock().wall_ms())
                   : not_a_site();
  });
  return taken.ok() ? keyspace_.engine().sync() : taken;
}

Status SiteStore::unlink() {
  const Status removed = commit(std::nullopt, remove_site_rows);
  return removed.ok() ? keyspace_.engine().sync() : removed;
}

// Without the record, the watermark tells what all sites hold.
Result<HlcStamp> SiteStore::delivered() const {
  const Result<uint64_t> stored = read_number(keyspace_.engine(), delivered_record_key());
  const std::shared_ptr<const SiteList> list = keyspace_.site().list();
  if (!stored.ok() || *stored != 0 || !list) return stored;
  const SlotRanges slots =
      list->own().is_edge() ? list->own().scope.write_slots() : SlotRanges::all();
  return slots.empty() ? 0 : keyspace_.site().marks()->watermark.least(slots);
}

Status SiteStore::note_delivered(HlcStamp stamp) {
  const std::unique_ptr<EngineBatch> batch = keyspace_.engine().new_batch();
  batch->put(delivered_record_key(), encode_u64(stamp));
  return keyspace_.engine().write(*batch);
}

Result<OfflineMerge> SiteStore::merge_offline_piece() {
  Result<OfflineMerge> merged = OfflineMerge();
  const Status done = commit(std::nullopt, [&](Tick& tick) {
    tick.begin_command(keyspace_.clock().wall_ms(), ReadTier::kDisk);
    tick.begin_write();
    if (keyspace_.site().is_linked()) merged = merge_offline_work(tick);
    return merged.status();
  });
  return done.ok() ? merged : done;
}

Status SiteStore::keep_offline_work(const OfflineWork& work) {
  const Status kept =
      commit(std::nullopt, [&](Tick& tick) { return store_offline_work(tick, work); });
  return kept.ok() ? keyspace_.engine().sync() : kept;
}

Status SiteStore::drop_old_conflicts() { return commit(std::nullopt, trim_conflicts); }

Status SiteStore::close_site() {
  const Status retired = change_list([](SiteList* list) {
    list->find(list->self)->standing = SiteStanding::kRetired;
    return Status();
  });
  const auto unload = [](Tick& tick) { return write_site_marks(tick, {}).status(); };
  return retired.ok() ? commit(std::nullopt, unload) : retired;
}

Result<SiteMergeCounts> SiteStore::merge(const LinkTerms& terms, std::span<const SiteRow> rows,
                                         const Merging& merging) {
  if (Status checked = check_rows(terms, rows); !checked.ok()) return checked;
  // Other sites go on taking writes. Theirs must not take the space that deletions need here.
  if (is_disk_spent_ && is_disk_spent_() && std::ranges::any_of(rows, adds_data)) {
    return Status(StatusCode::kNoSpace,
                  "this node's disk is nearly full: delete keys, or give its volume more space");
  }
  const bool is_sent_by_origin = !terms.peer.is_edge() && !merging.passes_on;
  EchoTable::Entry echo{0, terms.peer.id, terms.peer_writer, is_sent_by_origin, {}};
  std::vector<std::string> row_keys;
  for (const SiteRow& row : rows) {
    echo.hashes.push_back(row.whole_hash != 0 ? row.whole_hash : hash_of_row(row.key, row.value));
    row_keys.push_back(row.key);
  }
  // So that clients don't wait for the disk while the tick holds the lock.
  if (Status fetched = keyspace_.fetch(row_keys); !fetched.ok()) return fetched;
  const bool is_comparison = merging.watermark != nullptr;
  const Result<DeletionState> deletions = is_comparison && home_.is_alone()
                                              ? read_deletion_state(keyspace_.engine())
                                              : DeletionState::kKept;
  if (!deletions.ok()) return deletions.status();
  Result<SiteMergeCounts> counts = SiteMergeCounts();
  SiteLosers losers;
  const Status done = commit_for(terms, [&](Tick& tick) {
    SiteMerger merger(tick, merging.received, takes_keys_back(*deletions));
    for (const std::string& row_key : merging.purged) {
      const HlcStamp watermark = merging.watermark->at(load_be<uint16_t>(row_key.data()));
      const Status dropped =
          merging.mirrors ? merger.mirror({row_key, {}}) : merger.drop(row_key, watermark);
      if (!dropped.ok()) return dropped;
    }
    for (const SiteRow& row : rows) {
      const Status merged = merging.mirrors ? merger.mirror(row) : merger.merge(row);
      if (!merged.ok()) return merged;
    }
    counts = merger.finish(&losers);
    echo.offset = log().offset();
    if (tick.has_writes()) echoes_.add(std::move(echo), log().backlog_begin());
    return counts.status();
  });
  if (done.ok() && merging.losers) merging.losers->add(std::move(losers));
  return done.ok() ? counts : done;
}

Status SiteStore::finish_loading(const LinkTerms& terms, const LinkStart& start) {
  const SlotRanges slots = keyspace_.site().marks()->unloaded().intersection(terms.slots);
  if (slots.empty() || terms.peer.is_edge()) return {};
  const SiteMarks theirs = start.marks.only(slots.difference(start.marks.unloaded()));
  Status sound = decode_site_marks(encode_site_marks(theirs)).status();
  if (sound.ok()) sound = check_stamp(start.clock, "clock");
  if (!sound.ok()) return sound;
  return commit_for(terms, [&](Tick& tick) {
    Result<SiteMarks> marks = read_site_marks(tick);
    if (!marks.ok()) return marks.status();
    marks->raise(theirs);
    RowMerger(tick).observe(start.clock);
    return write_site_marks(tick, *marks).status();
  });
}

Result<SiteStore::StoredMarks> SiteStore::change_marks(const Reign& reign, uint64_t digest,
                                                       const MarksChange& change,
                                                       HlcStamp max_clock) {
  StoredMarks stored;
  const Status done = commit(reign, [&](Tick& tick) {
    const std::shared_ptr<const SiteList> list = keyspace_.site().list();
    if (!list || list->digest() != digest)
      return Status::unavailable("the list of sites has changed");
    Result<SiteMarks> marks = read_site_marks(tick);
    if (!marks.ok()) return marks.status();
    const SiteMarks next = change(std::move(*marks), home_.slots().owned);
    const Result<HlcStamp> clock = write_site_marks(tick, next);
    if (!clock.ok()) return clock.status();
    stored = {std::min(*clock, hlc_stamp(keyspace_.clock().wall_ms(), 0)), next.unloaded()};
    if (!home_.is_alone()) return Status();
    stored.clock = std::min(stored.clock, max_clock);
    promise_clock(tick, std::max<HlcStamp>(stored.clock, 1));
    return Status();
  });
  return done.ok() ? Result<StoredMarks>(std::move(stored)) : done;
}

}  // namespace syntropy
