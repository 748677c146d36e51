// What SlotMover does with slots that come, and with queries about its own.

#include <algorithm>
#include <utility>

#include "server/cluster/moves/slot_codec.h"
#include "server/cluster/moves/slot_mover.h"
#include "server/system/logger.h"
#include "storage/feed/feed_recorder.h"

namespace syntropy {

// A yes lets the other shard remove its rows of the slots, so it must still hold after a failover here.
bool SlotMover::serves(const SlotRanges& slots, TimeMs now) const {
  const ShardGroup& group = membership().group();
  // The other shard may be the target. Before it has accepted a move, the move relies on none of its rows.
  const bool is_leaving = export_ && export_->session->stage() > SlotExport::Stage::kOffering &&
                          export_->session->slots().intersects(slots);
  return membership().custodian().is_settled() && now < group.lease_until() && !is_leaving &&
         group.slots().served.contains(slots) && !group.slots().split_slots().intersects(slots);
}

void SlotMover::judge(Import& import, const SlotOffer& offer, TimeMs now) {
  Membership& membership = this->membership();
  const OwnershipState& own = membership.epochs();
  const SlotRanges& slots = offer.slots;
  const auto refuse = [&](std::string why, bool later) {
    import.session.refuse(std::move(why), later);
  };
  if (membership.has_lost_data() || membership.health(now) == ClusterHealth::kCutOff) {
    return refuse("the target can't take slots now", true);
  }
  if (offer.purpose == SlotOffer::Purpose::kQuery) {
    if (serves(slots, now)) return import.session.accept(0);
    return refuse("the shard doesn't serve all of the slots now", true);
  }
  Status whole;
  events_.complete(0, [&whole](const Status& all) { whole = all; });
  if (!whole.ok()) return refuse("in the target's shard: " + std::string(whole.message()), true);
  if (slots.empty() || own.slots.intersects(slots)) {
    return refuse("the target owns some of the slots already", false);
  }
  if (!membership.slots().slots_of(import.from).contains(slots)) {
    return refuse("the target doesn't see the source as the owner of the slots yet", true);
  }
  const bool is_reunion = offer.purpose == SlotOffer::Purpose::kReunion;
  if (!is_reunion && membership.group().slots().orphaned.intersects(slots)) {
    leftovers_.look_now();
    return refuse("the target has keys of the slots, which it must set aside first", true);
  }
  if (!leftovers_.make_way(slots) || arriving().intersects(slots) || events_.may_be_read(slots)) {
    return refuse("the target is busy with rows of the slots", true);
  }
  if (const Status expected = membership.expect_slots(slots, import.from, now); !expected.ok()) {
    return refuse("at the target: " + std::string(expected.message()), true);
  }
  if (!events_.persist()) return refuse("the target can't store its state", true);
  import.slots = slots;
  const HlcStamp floor = std::max(newest_flush(), is_reunion ? keyspace_.latest_stamp() : 0);
  import.rows = std::make_shared<IncomingRows>(
      keyspace_, IncomingRows::Terms{slots, floor, is_reunion, options_.rows_per_step});
  import.session.accept(floor);
  SlotMigration migration;
  migration.slots = slots;
  migration.source = import.from;
  migration.target = membership.self();
  migration.state = "importing";
  import.number = add(std::move(migration));
  logger().info("receiving slots {} from {}", slots.text(), events_.name(import.from));
}

void SlotMover::store_step(const Import& import, std::optional<std::string> batch) {
  work_.change([this, stream = import.pipe.id(), serial = import.serial, rows = import.rows,
                batch = std::move(batch)]() mutable {
    const Status begun = batch ? rows->begin(*std::move(batch)) : Status();
    // A usual batch takes one job, because the way through the loop is slow on a busy node.
    constexpr int kMaxStepsPerJob = 4;
    Result<IncomingRows::Step> step = IncomingRows::Step::kMore;
    if (!begun.ok()) step = begun;
    for (int i = 0; i < kMaxStepsPerJob && step.ok() && *step == IncomingRows::Step::kMore; ++i)
      step = rows->step();
    transport_.post([this, stream, serial, step] {
      const auto at = imports_.find(stream);
      if (at == imports_.end() || at->second.serial != serial) return;
      if (step.ok()) {
        at->second.session.stored(*step, transport_.now());
      } else {
        logger().info("the copy of slots {} must begin again: {}", at->second.slots.text(),
                      step.status().message());
        at->second.pipe.close();
        end_import(stream);
      }
      pump(transport_.now());
      events_.pumped();
    });
  });
}

// The slots of a grant may have been flushed here, also under this node's predecessor.
void SlotMover::report_flushes() {
  if (!keyspace_.feeds().has_feeds()) return;
  const std::shared_ptr<const FeedTable> table = keyspace_.feeds().table();
  if (std::exchange(reported_slots_, table->slots).contains(table->slots)) return;
  work_.change([this] {
    if (report_flushes_of_new_slots(keyspace_).ok()) return;
    transport_.post([this] { reported_slots_.clear(); });  // the next pump() tries again
  });
}

// False: the session is over.
bool SlotMover::pump_import(Import& import, TimeMs now) {
  if (now >= import.pipe.deadline(UINT64_MAX, options_.exports.silence_ms)) return false;
  while (import.pipe.flush(now)) {
    SlotImport::Ready ready = import.session.take_ready(now);
    if (ready.judge) {
      judge(import, *ready.judge, now);
      continue;
    }
    for (const SlotMessage& message : ready.send) import.pipe.push(message);
    if (ready.store) {
      // See invariant 6. An operator may have added the slots here meanwhile.
      if (membership().group().slots().served.intersects(import.slots)) return false;
      store_step(import, std::move(ready.batch));
    }
    import.must_secure = import.must_secure || ready.secure;
    if (import.must_secure) secure(import);
    if (ready.send.empty()) break;
  }
  return true;
}

// The source gives the slots away on this answer. So a successor of this node must expect them too.
void SlotMover::secure(Import& import) {
  const auto is_expected = [this, slots = import.session.slots(), from = import.from] {
    const ShardGroup& group = membership().group();
    const NodeId shard = membership().shard_of(from);
    return group.committed_slots() != nullptr && group.committed_slots()->may_take(slots, shard) &&
           group.slots().may_take(slots, shard);
  };
  if (!is_expected()) return;
  import.must_secure = false;
  events_.secure([this, is_expected, stream = import.pipe.id(), serial = import.serial](const Status& done) {
    const auto at = imports_.find(stream);
    if (at == imports_.end() || at->second.serial != serial) return;
    at->second.session.secured(is_expected() ? done : Status::unavailable("the shard's slots are changing"));
    pump(transport_.now());
    events_.pumped();
  });
}

// They are this node's from here on, unless they have gone elsewhere meanwhile.
void SlotMover::take_grant(const NodeId& from, const SlotGrant& grant) {
  if (!events_.leading()) return;
  const bool had = membership().group().slots().served.contains(grant.slots);
  const Status taken = membership().take_slots(grant.slots, from, grant.epoch, transport_.now());
  if (!taken.ok()) {
    logger().warn("slots {} were offered by {}, but this node could not take them: {}",
                  grant.slots.text(), events_.name(from), taken.message());
    return;
  }
  (void)events_.persist();
  if (had) return;
  logger().info("this node now owns slots {}", grant.slots.text());
  const std::lock_guard<std::mutex> lock(mutex_);
  for (SlotMigration& migration : log_) {
    if (migration.exports || migration.ended || !grant.slots.contains(migration.slots)) continue;
    migration.state = "success";
    migration.updated_s = wall_s();
    migration.ended = true;
  }
}

void SlotMover::end_import(StreamId stream) {
  const auto at = imports_.find(stream);
  if (at == imports_.end()) return;
  if (at->second.number) {
    end_note(*at->second.number, "failed", "the connection with the source has ended");
  }
  imports_.erase(at);
}

}  // namespace syntropy
