#include "server/cluster/moves/leftovers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/cluster/moves/slot_codec.h"
#include "server/cluster/replication/compare_rate.h"
#include "server/cluster/trees/frozen_tree_rows.h"
#include "server/system/logger.h"
#include "storage/merge/purge_scan.h"
#include "storage/merge/row_purger.h"
#include "storage/merge/set_aside.h"

namespace syntropy {
namespace {

// Those of the rows whose keys exist.
Status set_live_rows_aside(Keyspace& keyspace, const std::vector<PurgedRow>& found) {
  std::vector<EncodedRow> rows;
  {
    Tick tick(keyspace);
    tick.begin_command(0, ReadTier::kDisk);
    tick.begin_write();
    for (const PurgedRow& row : found) {
      const Result<RowKeyView> key = decode_row_key(row.row_key);
      if (!key.ok()) return key.status();
      if (!tick.get(key->db, key->key)) continue;
      std::string value;
      const Status read = keyspace.engine().get(row.row_key, ReadTier::kDisk, &value);
      if (!read.ok()) return read;
      rows.emplace_back(row.row_key, std::move(value));
    }
    if (!tick.error().ok() || rows.empty()) return tick.error();
    Status written = write_set_aside(tick, rows, SetAsideKind::kUnconfirmed);
    if (written.ok()) written = tick.commit();
    if (!written.ok()) return written;
  }
  return count_set_aside(keyspace);
}

// Returns PurgeScan::next.
Result<std::string> remove_some_rows(Keyspace& keyspace, SlotRange range, std::string_view from,
                                     uint64_t max_rows, const SlotRanges& orphaned) {
  Result<PurgeScan> scan = scan_rows(keyspace, range.first, range.last, UINT64_MAX, from, max_rows);
  if (!scan.ok()) return scan.status();
  std::vector<PurgedRow> only_copies;
  for (const PurgedRow& row : scan->rows) {
    const Result<RowKeyView> key = decode_row_key(row.row_key);
    if (key.ok() && orphaned.contains(key->slot)) only_copies.push_back(row);
  }
  Status done = only_copies.empty() ? Status() : set_live_rows_aside(keyspace, only_copies);
  if (done.ok()) done = remove_rows(keyspace, scan->rows);
  if (!done.ok()) return done;
  return std::move(scan->next);
}

}  // namespace

Result<SlotRanges> slots_with_rows(Keyspace& keyspace, RowTrees& trees) {
  Result<SlotRanges> occupied = trees.occupied_slots();
  if (!occupied.ok() || std::ranges::count(trees.databases(), kLibraryDb) == 0) return occupied;
  const SlotRange slot{library_slot(), library_slot()};
  const Result<RowTrees::Frozen> frozen = trees.freeze(SlotRanges{slot}, {});
  const Result<bool> has_keys =
      frozen.ok() ? has_keys_in_library_slot(keyspace, *frozen) : frozen.status();
  if (!has_keys.ok()) return has_keys.status();
  if (!*has_keys) occupied->remove(slot);
  return occupied;
}

Leftovers::Leftovers(Keyspace& keyspace, RowTrees& trees, Transport& transport, StoreWork& work,
                     const Options& options, Events events)
    : keyspace_(keyspace),
      trees_(trees),
      transport_(transport),
      work_(work),
      options_(options),
      events_(std::move(events)) {}

void Leftovers::reset() {
  if (query_) query_->pipe.close();
  stop();
}

void Leftovers::stop() {
  ++resets_;
  query_.reset();
  removal_ = {};
  sweep_at_ = strays_at_ = 0;
}

void Leftovers::sweep_soon(TimeMs now) {
  constexpr TimeMs kDelayMs = 50;
  sweep_at_ = std::min(std::max(sweep_at_, now + 1), now + kDelayMs);
}

void Leftovers::look_now() {
  if (strays_at_ != UINT64_MAX) strays_at_ = 0;
}

bool Leftovers::make_way(const SlotRanges& slots) {
  // A late answer would remove rows that the move has brought since.
  if (query_ && query_->slots.intersects(slots)) {
    query_->pipe.close();
    query_.reset();
  }
  return !removal_.slots.intersects(slots);
}

void Leftovers::tick(TimeMs now) {
  if (now >= strays_at_) look_for_strays();
  if (!removal_.slots.empty() && now >= removal_.next_at) remove_step(now);
  const SlotRanges disputed = membership().custodian().disputed();
  // Clients wait for a dispute, and not for spare rows.
  if (query_ && (now >= query_->until || (!query_->is_dispute && !disputed.empty())))
    end_query(/*is_served=*/false, now);
  if (!query_ && !disputed.empty()) {
    ask_owner(disputed, /*is_dispute=*/true, now);
  } else if (!query_ && removal_.slots.empty() && now >= sweep_at_) {
    sweep_at_ = now + options_.sweep_ms;
    if (membership().health(now) != ClusterHealth::kCutOff)
      ask_owner(membership().epochs().spare.difference(events_.arriving()), /*is_dispute=*/false,
                now);
  }
  if (query_) (void)query_->pipe.flush(now);
}

TimeMs Leftovers::next_deadline() const {
  TimeMs next = strays_at_;
  if (!removal_.slots.empty()) next = std::min(next, removal_.next_at);
  if (query_) return std::min(next, query_->until);
  if (removal_.slots.empty() && !membership().epochs().spare.empty())
    next = std::min(next, sweep_at_);
  return next;
}

// --- strays --------------------------------------------------------------------------------------

void Leftovers::look_for_strays() {
  strays_at_ = UINT64_MAX;
  work_.read([this, resets = resets_, orphaned = membership().group().slots().orphaned] {
    const Result<SlotRanges> occupied = slots_with_rows(keyspace_, trees_);
    transport_.post([this, resets, orphaned, occupied] {
      if (resets != resets_) return;
      const TimeMs now = transport_.now();
      strays_at_ = now + options_.strays_ms;
      if (occupied.ok()) note_occupied(*occupied, orphaned, now);  // else the trees are being made
      events_.worked();
    });
  });
}

// `orphaned` is as it was before the look began. A slot that was served then may have got rows since.
void Leftovers::note_occupied(const SlotRanges& occupied, const SlotRanges& orphaned, TimeMs now) {
  const Membership& view = membership();
  if (view.primary()) return;
  SlotRanges strays;
  for (const NodeId& owner : view.slots().owners()) {
    if (owner != view.self()) strays.add(occupied.intersection(view.slots().slots_of(owner)));
  }
  const SlotRanges arriving = events_.arriving();
  strays = strays.difference(view.group().slots().served).difference(view.epochs().spare);
  strays.remove(arriving);
  const SlotRanges emptied =
      orphaned.difference(occupied).difference(arriving).difference(view.epochs().spare);
  if (strays.empty() && emptied.empty()) return;
  if (!strays.empty())
    logger().info("slots {} belong to another node, but still have rows here", strays.text());
  (void)membership().change_slots(
      [&](SlotCustodian& custodian) {
        custodian.add_spare(strays);
        custodian.note_emptied(emptied);
        return Status();
      },
      now);
  sweep_soon(now);
}

// --- queries -------------------------------------------------------------------------------------

// Asks one owner about those of the slots that are its own. The owners take turns, because one may be down.
void Leftovers::ask_owner(const SlotRanges& slots, bool is_dispute, TimeMs now) {
  if (slots.empty()) return;
  const Membership& view = membership();
  std::vector<NodeId> owners = view.slots().owners();
  std::erase_if(owners, [&](const NodeId& owner) {
    return owner == view.self() || view.shard_of(owner) == view.shard() ||
           !view.slots().slots_of(owner).intersects(slots);
  });
  if (owners.empty()) return;
  const NodeId& owner = owners[++sessions_ % owners.size()];
  query_.emplace(Query{view.slots().slots_of(owner).intersection(slots), is_dispute, sessions_,
                       now + options_.timeout_ms, StreamPipe(transport_)});
  query_->pipe.open(events_.locate(owner), kSlotStream);
  if (query_->pipe.id() == 0) end_query(/*is_served=*/false, now);
}

void Leftovers::on_open() {
  query_->pipe.push(
      SlotMessage(SlotOffer{query_->session, SlotOffer::Purpose::kQuery, query_->slots}));
}

void Leftovers::on_message(const SlotMessage& message, TimeMs now) {
  if (const auto* yes = std::get_if<SlotAccept>(&message); yes && yes->session == query_->session) {
    end_query(/*is_served=*/true, now);
  } else if (std::holds_alternative<SlotRefusal>(message)) {
    end_query(/*is_served=*/false, now);
  }
}

void Leftovers::on_closed(TimeMs now) {
  query_->pipe.forget();
  end_query(/*is_served=*/false, now);
}

void Leftovers::end_query(bool is_served, TimeMs now) {
  Query query = *std::exchange(query_, std::nullopt);
  query.pipe.close();
  if (!query.is_dispute) {
    if (is_served) removal_ = {query.slots.difference(events_.arriving()), {}, now};
    return;
  }
  const SlotRanges lost = query.slots.intersection(membership().custodian().disputed());
  if (lost.empty()) return;
  const Status decided = membership().change_slots(
      [&](SlotCustodian& custodian) {
        if (is_served) return custodian.concede(lost);
        custodian.reclaim();
        return Status();
      },
      now);
  if (!is_served || !decided.ok()) return;
  logger().warn(
      "slots {} were assigned to another shard as well, which keeps them. Their keys on this node "
      "are set aside: see 'syntropy set-aside'",
      lost.text());
  look_now();
}

// --- removal -------------------------------------------------------------------------------------

void Leftovers::remove_step(TimeMs now) {
  // Slots that have become this shard's own meanwhile keep their rows.
  const ShardSlots& shard = membership().group().slots();
  const SlotRanges rest =
      removal_.slots.intersection(membership().epochs().spare).difference(shard.served);
  if (std::exchange(removal_.slots, rest) != rest) removal_.from.clear();
  if (rest.empty()) return;
  if (events_.may_be_read(rest)) {
    constexpr TimeMs kRetryMs = 10;
    removal_.next_at = now + kRetryMs;
    return;
  }
  removal_.next_at = UINT64_MAX;
  work_.change([this, now, resets = resets_, range = rest.ranges().front(), from = removal_.from,
                max_rows = options_.rows_per_step, orphaned = shard.orphaned] {
    const Result<std::string> next = remove_some_rows(keyspace_, range, from, max_rows, orphaned);
    transport_.post([this, now, resets, range, next] {
      if (resets != resets_) return;
      note_removed(range, next, now);
      events_.worked();
    });
  });
}

void Leftovers::note_removed(SlotRange range, const Result<std::string>& next, TimeMs began) {
  const TimeMs now = transport_.now();
  const SlotRanges slots{range};
  if (!next.ok()) {
    logger().warn("rows of slots {} can't be removed: {}", slots.text(), next.status().message());
    removal_ = {};  // the owner is asked again
    sweep_at_ = now + options_.strays_ms;
    return;
  }
  removal_.from = *next;
  removal_.next_at = now + CompareRate{.percent = options_.percent}.pause_after(0, 0, now - began);
  if (!next->empty()) return;
  removal_.slots.remove(range);
  if (removal_.slots.empty()) sweep_soon(now);
  (void)membership().change_slots(
      [&](SlotCustodian& custodian) {
        custodian.note_emptied(slots);
        return Status();
      },
      now);
  logger().info("slots {} hold no rows here any more", slots.text());
}

}  // namespace syntropy
