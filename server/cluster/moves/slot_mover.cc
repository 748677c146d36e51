#include "server/cluster/moves/slot_mover.h"

#include <algorithm>
#include <utility>

#include "server/cluster/moves/slot_codec.h"
#include "server/system/logger.h"
#include "storage/feed/feed_catalog.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/merge/moves/outgoing_rows.h"
#include "storage/merge/purge_scan.h"

namespace syntropy {
namespace {

constexpr TimeMs kCompleteMs = 200;  // for the replicas to have the last of the log
constexpr TimeMs kWatchMs = 10;      // between two calls of the watchers, at most

const char* name_of(SlotExport::Stage stage) {
  using Stage = SlotExport::Stage;
  switch (stage) {
    case Stage::kConnecting:
      return "connecting";
    case Stage::kOffering:
      return "waiting-for-target";
    case Stage::kRestamping:
    case Stage::kCopying:
    case Stage::kSettling:
      return "copying";
    case Stage::kPausing:
    case Stage::kFinishing:
      return "finishing";
    case Stage::kConfirming:
      return "confirming";
    case Stage::kGiving:
    case Stage::kGranting:
      return "granting";
    case Stage::kDone:
      return "success";
    case Stage::kFailed:
      break;
  }
  return "failed";
}

Leftovers::Options leftover_options(const SlotMover::Options& options) {
  return {options.sweep_ms, options.strays_ms, options.exports.silence_ms, options.rows_per_step,
          options.exports.rate.percent};
}

}  // namespace

SlotMover::SlotMover(Keyspace& keyspace, RowTrees& trees, Transport& transport, StoreWork& work,
                     Clock& clock, Random& random, const Options& options, Events events)
    : keyspace_(keyspace),
      transport_(transport),
      work_(work),
      clock_(clock),
      random_(random),
      options_(options),
      events_(std::move(events)),
      leftovers_(keyspace, trees, transport, work, leftover_options(options),
                 {.membership = events_.membership,
                  .locate = events_.locate,
                  .arriving = [this] { return arriving(); },
                  .may_be_read = events_.may_be_read,
                  .worked = [this] {
                    pump(transport_.now());
                    events_.pumped();
                  }}) {}

void SlotMover::set_options(const Options& options) {
  options_ = options;
  leftovers_.set_options(leftover_options(options));
}

HlcStamp SlotMover::newest_flush() const {
  const RowCoverage coverage = keyspace_.coverage();
  HlcStamp newest = 0;
  for (const HlcStamp stamp : coverage.flush_stamps) newest = std::max(newest, stamp);
  return newest;
}

bool SlotMover::has_pending_spool(const SlotRanges& slots) const {
  const auto is_in_slots = [&](const std::string& key) { return slots.contains(slot_of(key)); };
  return std::ranges::any_of(keyspace_.spools().pending_keys(), is_in_slots);
}

std::shared_ptr<void> SlotMover::pause_spools() {
  return std::make_shared<SpoolTable::Pause>(keyspace_.spools());
}

// --- what is told of moves -----------------------------------------------------------------------

size_t SlotMover::add(SlotMigration migration) {
  migration.name = NodeId::random(random_).hex();
  migration.created_s = migration.updated_s = migration.heard_s = wall_s();
  const std::lock_guard<std::mutex> lock(mutex_);
  log_.push_back(std::move(migration));
  while (log_.size() > options_.log_length && log_.front().ended) {
    log_.pop_front();
    ++first_;
  }
  return first_ + log_.size() - 1;
}

// Called with the lock. Null: it has ended, and is remembered no longer.
SlotMigration* SlotMover::note(size_t number) {
  return number < first_ ? nullptr : &log_[number - first_];
}

void SlotMover::end_note(size_t number, std::string_view state, std::string_view message) {
  const std::lock_guard<std::mutex> lock(mutex_);
  SlotMigration* const told = note(number);
  if (told == nullptr || told->ended) return;
  told->state = state;
  told->message = message;
  told->updated_s = wall_s();
  told->ended = true;
  end_order(number, *told);
}

void SlotMover::describe_export(const char* end) {
  const SlotExport& session = *export_->session;
  const std::lock_guard<std::mutex> lock(mutex_);
  SlotMigration* const found = note(export_->number);
  if (found == nullptr) return;
  SlotMigration& told = *found;
  const std::string state = end != nullptr ? end : name_of(session.stage());
  if (state != told.state) told.updated_s = wall_s();
  told.state = state;
  if (told.message != session.trouble() && !session.trouble().empty() && !session.ended())
    logger().info("the move of slots {} waits: {}", session.slots().text(), session.trouble());
  told.message = session.trouble();
  told.rows = session.rows_moved();
  told.rounds = session.rounds();
  told.heard_s =
      std::max(told.heard_s, wall_s() - (transport_.now() - session.last_heard()) / 1000);
  told.ended = end != nullptr || session.ended();
  if (told.ended) end_order(export_->number, told);
}

std::vector<SlotMigration> SlotMover::migrations() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return {log_.begin(), log_.end()};
}

SlotRanges SlotMover::leaving() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  SlotRanges slots;
  for (const SlotMigration& migration : log_) {
    if (migration.exports && !migration.ended) slots.add(migration.slots);
  }
  return slots;
}

SlotRanges SlotMover::arriving() const {
  SlotRanges slots;
  for (const auto& [stream, import] : imports_) slots.add(import.slots);
  return slots;
}

// --- orders --------------------------------------------------------------------------------------

Status SlotMover::order(uint16_t slot, const NodeId& target) {
  if (leaving().contains(slot)) {
    const auto known = orders_.find(slot);
    if (known != orders_.end() && known->second.target == target) return {};
    return Status::already_exists("slot " + std::to_string(slot) + " is being moved already");
  }
  const size_t number = add_export({{slot, slot}}, target);
  orders_.insert_or_assign(slot, Order{number, target});
  queue_.push_back(number);
  pump(transport_.now());
  events_.pumped();
  return {};
}

void SlotMover::end_order(size_t number, const SlotMigration& ended) {
  const uint16_t slot = ended.slots.ranges().front().first;
  const auto order = orders_.find(slot);
  if (order == orders_.end() || order->second.number != number) return;
  order->second.outcome =
      ended.state == "success"
          ? Status()
          : Status::unavailable("the move of slot " + std::to_string(slot) + " has failed: " +
                                (ended.message.empty() ? ended.state : ended.message));
}

std::optional<Status> SlotMover::take_outcome(uint16_t slot) {
  const auto order = orders_.find(slot);
  if (order == orders_.end()) return std::nullopt;
  const Status outcome = order->second.outcome;
  if (!outcome.is(StatusCode::kIncomplete)) orders_.erase(order);
  return outcome;
}

void SlotMover::cancel_order(uint16_t slot) {
  const auto order = orders_.find(slot);
  if (order == orders_.end()) return;
  const size_t number = order->second.number;
  if (std::erase(queue_, number) != 0) end_note(number, "canceled", "");
  if (export_ && export_->number == number) (void)export_->session->cancel("canceled");
  pump(transport_.now());
  notify_watchers();  // first, so that a client which waits for the move gets its error
  const auto left = orders_.find(slot);
  if (left != orders_.end() && !left->second.outcome.is(StatusCode::kIncomplete)) orders_.erase(left);
  events_.pumped();
}

void SlotMover::watch(std::function<bool()> is_done) {
  watchers_.push_back(std::move(is_done));
  notify_soon();
}

// Not at once: a watcher may change the membership, whose orders the caller may be carrying out.
void SlotMover::notify_soon() {
  watched_at_ = transport_.now();
  if (watchers_.empty() || std::exchange(is_notice_posted_, true)) return;
  transport_.post([this] {
    is_notice_posted_ = false;
    if (watchers_.empty()) return;
    notify_watchers();
    events_.pumped();
  });
}

void SlotMover::notify_watchers() {
  for (std::function<bool()>& is_done : std::exchange(watchers_, {})) {
    if (!is_done()) watchers_.push_back(std::move(is_done));
  }
}

// --- exports -------------------------------------------------------------------------------------

size_t SlotMover::add_export(const SlotRanges& slots, const NodeId& target) {
  SlotMigration migration;
  migration.exports = true;
  migration.slots = slots;
  migration.source = membership().self();
  migration.target = target;
  migration.state = "waiting";
  return add(std::move(migration));
}

void SlotMover::start(const SlotRanges& slots, const NodeId& target) {
  queue_.push_back(add_export(slots, target));
  pump(transport_.now());
  events_.pumped();
}

size_t SlotMover::cancel() {
  size_t ended = 0;
  if (export_ && export_->session->cancel("canceled")) {
    describe_export("canceled");
    ++ended;
  }
  for (const size_t number : std::exchange(queue_, {})) {
    end_note(number, "canceled", "");
    ++ended;
  }
  pump(transport_.now());
  events_.pumped();
  return ended;
}

void SlotMover::open(size_t number, const NodeId& shard, SlotRanges slots, SlotExport::Kind kind,
                     TimeMs now) {
  uint64_t session = 0;
  while (session == 0) session = random_.next();
  Export& next = export_.emplace(transport_);
  next.number = number;
  next.serial = ++serial_;
  next.shard = shard;
  ExportStore& store = *this;
  next.session =
      std::make_unique<SlotExport>(store, std::move(slots), kind, session, options_.exports, now);
}

SlotMover::Export* SlotMover::find_export(uint64_t serial) {
  return export_ && export_->serial == serial ? &*export_ : nullptr;
}

void SlotMover::begin_next(TimeMs now) {
  if (export_) return;
  const auto resume = [&](const NodeId& shard, const SlotRanges& slots, SlotExport::Kind kind) {
    open(add_export(slots, membership().primary_of_shard(shard)), shard, slots, kind, now);
  };
  // They were given before a restart, or by this node's predecessor.
  if (const OwnershipState& own = membership().epochs(); !own.given.empty())
    return resume(own.given_to, own.given, SlotExport::Kind::kGrant);
  for (const ShardSlots::Share& share : membership().group().slots().split) {
    if (!membership().epochs().slots.contains(share.slots) || now < reunion_at_) continue;
    reunion_at_ = now + options_.sweep_ms;
    logger().warn(
        "slot {} was left in the midst of a migration. Its requests wait until its remaining keys "
        "have been moved",
        share.slots.text());
    return resume(share.shard, share.slots, SlotExport::Kind::kReunion);
  }
  if (queue_.empty()) return;
  const size_t number = queue_.front();
  queue_.pop_front();
  SlotMigration migration;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    migration = *note(number);
  }
  open(number, membership().shard_of(migration.target), migration.slots, SlotExport::Kind::kMove, now);
}

// Who owns the slots by now decides what becomes of a move.
void SlotMover::look_at_claims() {
  SlotExport& session = *export_->session;
  if (session.ended()) return;
  const SlotRanges& own = membership().epochs().slots;
  if (session.is_given() && own.contains(session.slots()) && membership().epochs().given.empty()) {
    session.taken_back();
  } else if (!own.intersects(session.slots())) {
    // By a grant it is the target's, or another has taken them.
    if (!session.cancel("the slots now belong to another node")) session.taken();
  } else if (!own.contains(session.slots())) {
    (void)session.cancel("some of the slots now belong to another node");
  } else if (session.is_reunion() != membership().group().slots().split_slots().intersects(session.slots())) {
    (void)session.cancel(session.is_reunion() ? "the slot was declared stable"
                                              : "a slot is left in the midst of a migration");
  } else if (export_->shard == membership().shard()) {
    (void)session.cancel("the target is now in this node's shard");
  } else if (!membership().primary_of_shard(export_->shard)) {
    (void)session.cancel("the target isn't a primary any more");
  } else if (session.slots().contains(own) && keyspace_.set_aside().entries != 0) {
    (void)session.cancel(
        "these are the shard's last slots, and it has writes that are set aside: replay or drop "
        "them first, with 'syntropy set-aside'");
  } else if (!std::ranges::is_sorted(keyspace_.database_mapping())) {
    (void)session.cancel(
        "this shard's databases were swapped with SWAPDB, and other shards would see its keys in "
        "the wrong ones: swap them back while it is a replica set, or restore a backup into a new "
        "cluster");
  }
}

void SlotMover::pump_export(Export& moving, TimeMs now) {
  SlotExport& session = *moving.session;
  if (now >= moving.pipe.deadline(UINT64_MAX, options_.exports.silence_ms)) {
    moving.pipe.close();
    session.disconnected(now);
  }
  if (moving.storing) give(moving, now);
  while (moving.pipe.flush(now)) {
    SlotExport::Ready ready = session.take_ready(now);
    if (ready.disconnect) moving.pipe.close();
    if (ready.connect) {
      moving.pipe.open(events_.locate(membership().primary_of_shard(moving.shard)), kSlotStream);
      if (moving.pipe.id() == 0) session.disconnected(now);
    }
    for (SlotMessage& message : ready.send) {
      auto* const grant = std::get_if<SlotGrant>(&message);
      if (grant != nullptr && !membership().custodian().is_settled()) continue;  // it comes again
      if (grant != nullptr) grant->epoch = membership().epochs().config_epoch;
      moving.pipe.push(message);
    }
    act(moving, ready);
    if (ready.give) give(moving, now);
    if (ready.send.empty()) break;
  }
  // If the slots can't be given, the rounds go on.
  if (!session.is_sending() && session.stage() != SlotExport::Stage::kGiving) drop_rows(moving);
}

void SlotMover::end_export() {
  const SlotExport& session = *export_->session;
  if (session.stage() == SlotExport::Stage::kDone) {
    logger().info("slots {} have been moved: {} rows in {} rounds", session.slots().text(),
                  session.rows_moved(), session.rounds());
  } else {
    logger().warn("the move of slots {} has failed, so they stay on this node: {}",
                  session.slots().text(), session.trouble());
  }
  if (session.stage() == SlotExport::Stage::kDone) reunion_at_ = 0;
  export_->pipe.close();
  drop_rows(*export_);
  export_.reset();
  leftovers_.sweep_soon(transport_.now());
}

// What the session wants done with the store.
void SlotMover::act(Export& moving, const SlotExport::Ready& ready) {
  const uint64_t serial = moving.serial;
  if (ready.resume) events_.release();
  if (ready.restamp) {
    moving.floor.emplace(keyspace_, *ready.restamp);
    restamp(serial, *ready.restamp, moving.session->slots(), {});
  }
  if (ready.read) read_batch(moving, ready.read_anew);
  if (ready.commit) await_commit(serial);
  if (!ready.pause) return;
  const auto told = [this, serial](const Status& paused) {
    Export* const pausing = find_export(serial);
    if (pausing == nullptr) return;
    pausing->session->paused(paused, transport_.now());
    pump(transport_.now());
    events_.pumped();
  };
  const SlotRanges slots = moving.session->slots();
  events_.complete(0, [this, told, slots](const Status& all) {
    if (!all.ok()) return transport_.post([told, all] { told(all); });
    events_.hold(
        slots, [this, told](const Status& held) { transport_.post([told, held] { told(held); }); });
  });
}

void SlotMover::read_batch(Export& moving, bool anew) {
  if (anew) {
    drop_rows(moving);
    const SlotExport& session = *moving.session;
    moving.rows = std::make_shared<OutgoingRows>(
        keyspace_, OutgoingRows::Terms{session.slots(), session.floor(), session.is_reunion(),
                                       options_.exports.batches});
  }
  work_.read([this, serial = moving.serial, rows = moving.rows] {
    transport_.post([this, serial, batch = rows->next()]() mutable {
      Export* const reading = find_export(serial);
      if (reading == nullptr) return;
      reading->session->read(std::move(batch), transport_.now());
      pump(transport_.now());
      events_.pumped();
    });
  });
}

// See invariant 3.
void SlotMover::await_commit(uint64_t serial) {
  const auto told = [this, serial](const Status& safe) {
    Export* const waiting = find_export(serial);
    if (waiting == nullptr) return;
    waiting->session->committed(safe, transport_.now());
    pump(transport_.now());
    events_.pumped();
  };
  work_.read([this, told] {
    transport_.post([this, told, synced = keyspace_.engine().sync()] {
      synced.ok() ? events_.commit(told) : told(synced);
    });
  });
}

// Not on the loop: the rows stop listening to the log, which waits for a commit that is under way.
void SlotMover::drop_rows(Export& moving) {
  if (moving.rows) work_.read([rows = std::move(moving.rows)]() mutable { rows.reset(); });
}

// The target has all, and nothing is written there any more.
void SlotMover::give(Export& moving, TimeMs now) {
  if (moving.storing) {
    moving.storing = !events_.persist() || !membership().custodian().is_settled();
    if (!moving.storing) moving.session->given(Status(), now);
  } else if (!std::exchange(moving.completing, true)) {
    const uint64_t serial = moving.serial;
    events_.complete(kCompleteMs, [this, serial](const Status& all) {
      transport_.post([this, serial, all] { await_feed_readers(serial, all); });
    });
  }
}

// A shard without slots joins another one, and the streams of its feeds end with it.
void SlotMover::await_feed_readers(uint64_t serial, const Status& all) {
  const Export* const moving = find_export(serial);
  const bool ends_feeds = moving != nullptr && keyspace_.feeds().has_feeds() &&
                          moving->session->slots().contains(membership().epochs().slots);
  if (!all.ok() || !ends_feeds) return complete(serial, all);
  work_.read([this, serial] {
    const Status read = check_feeds_are_read(keyspace_);
    transport_.post([this, serial, read] { complete(serial, read); });
  });
}

// From here on the slots aren't served here, whatever happens.
void SlotMover::complete(uint64_t serial, const Status& all) {
  Export* const moving = find_export(serial);
  if (moving == nullptr || !events_.leading()) return;
  moving->completing = false;
  SlotExport& session = *moving->session;
  if (session.stage() != SlotExport::Stage::kGiving) return;
  const TimeMs now = transport_.now();
  const Status given =
      all.ok() ? membership().give_slots(session.slots(), moving->shard, now) : all;
  if (given.ok()) {
    moving->storing = true;
    give(*moving, now);
  } else {
    session.given(given, now);
  }
  pump(now);
  events_.pumped();
}

void SlotMover::restamp(uint64_t serial, HlcStamp floor, SlotRanges rest, std::string from) {
  if (rest.empty()) return restamped(serial, Status());
  work_.change([this, serial, floor, rest = std::move(rest), from = std::move(from),
                max_rows = options_.rows_per_step]() mutable {
    const SlotRange range = rest.ranges().front();
    Result<PurgeScan> scan =
        scan_rows(keyspace_, range.first, range.last, floor, from, max_rows);
    const Status done = scan.ok() ? restamp_rows(keyspace_, scan->rows, floor) : scan.status();
    std::string next = done.ok() ? std::move(scan->next) : std::move(from);
    if (done.ok() && next.empty()) rest.remove(range);
    transport_.post([this, serial, floor, done, rest = std::move(rest), next = std::move(next)] {
      if (find_export(serial) == nullptr) return;
      if (done.ok()) return restamp(serial, floor, rest, next);
      if (!done.is(StatusCode::kIncomplete)) return restamped(serial, done);
      // The spools go on at the pace of the replicas. No new one becomes pending until the step has run again.
      watch([=, this, pause = pause_spools()] {
        if (find_export(serial) == nullptr) return true;
        if (has_pending_spool(rest)) return false;
        restamp(serial, floor, rest, next);
        work_.change([pause] {});
        return true;
      });
    });
  });
}

void SlotMover::restamped(uint64_t serial, const Status& done) {
  transport_.post([this, serial, done] {
    Export* const moving = find_export(serial);
    if (moving == nullptr) return;
    moving->session->restamped(done, transport_.now());
    pump(transport_.now());
    events_.pumped();
  });
}

// --- roles, streams ------------------------------------------------------------------------------

void SlotMover::leave_role() {
  serial_ += 1;
  reported_slots_.clear();
  leftovers_.reset();
  if (export_) {
    const bool given =
        export_->storing || export_->session->stage() == SlotExport::Stage::kGranting;
    (void)export_->session->cancel("this node isn't a primary any more");
    if (!export_->session->ended()) export_->session->taken();
    const SlotExport::Ready last = export_->session->take_ready(transport_.now());
    if (last.resume) events_.release();
    const SlotRanges& slots = export_->session->slots();
    if (given && !membership().slots().slots_of(membership().primary_of_shard(export_->shard)).contains(slots)) {
      end_note(export_->number, "failed",
               "this node was replaced, and the new primary owns the slots");
    } else {
      describe_export(given || export_->session->stage() == SlotExport::Stage::kFailed ? nullptr
                                                                                       : "failed");
    }
    export_->pipe.close();
    drop_rows(*export_);
    export_.reset();
  }
  for (const size_t number : std::exchange(queue_, {})) {
    end_note(number, "failed", "this node isn't a primary any more");
  }
  while (!imports_.empty()) {
    imports_.begin()->second.pipe.close();
    end_import(imports_.begin()->first);
  }
}

void SlotMover::drop(const NodeId& node) {
  const TimeMs now = transport_.now();
  if (export_ && export_->shard && membership().primary_of_shard(export_->shard) == NodeId()) {
    export_->pipe.close();
    export_->session->disconnected(now);
  }
  for (auto at = imports_.begin(); at != imports_.end();) {
    const auto import = at++;
    if (import->second.from != node) continue;
    import->second.pipe.close();
    if (pumping_) {
      closed_.push_back(import->first);
    } else {
      end_import(import->first);
    }
  }
}

void SlotMover::interrupted() {
  if (!export_ || export_->storing) return;  // what is given stays given
  export_->session->interrupted(transport_.now());
  pump(transport_.now());
}

void SlotMover::stop() {
  ++serial_;
  export_.reset();
  imports_.clear();
  watchers_.clear();
  leftovers_.stop();
}

bool SlotMover::has(StreamId stream) const {
  if (stream == 0) return false;
  return (export_ && export_->pipe.id() == stream) ||
         leftovers_.stream() == stream || imports_.count(stream) != 0;
}

bool SlotMover::on_open(StreamId stream, const Remote& remote, uint8_t purpose) {
  const TimeMs now = transport_.now();
  if (export_ && export_->pipe.id() == stream) {
    export_->session->connected(now);
  } else if (leftovers_.stream() == stream) {
    leftovers_.on_open();
  } else {
    const bool known = membership().members().find(remote.id) != nullptr;
    if (remote.outbound || purpose != kSlotStream || !known || !events_.leading()) return false;
    imports_.try_emplace(stream, ++serial_, remote.id,
                         SlotImport({.percent = options_.exports.rate.percent}),
                         StreamPipe(transport_, stream));
  }
  pump(now);
  return true;
}

Status SlotMover::on_frame(StreamId stream, uint8_t type, std::string_view payload) {
  const TimeMs now = transport_.now();
  Result<SlotMessage> message = decode_slot_message(type, payload);
  if (!message.ok()) return message.status();
  if (leftovers_.stream() == stream) {
    leftovers_.on_message(*message, now);
  } else if (export_ && export_->pipe.id() == stream) {
    export_->session->step(*message, now);
  } else if (const auto at = imports_.find(stream); at != imports_.end()) {
    if (const auto* grant = std::get_if<SlotGrant>(&*message)) {
      take_grant(at->second.from, *grant);
    } else if (Status taken = at->second.session.step(*std::move(message)); !taken.ok()) {
      return taken;
    }
  }
  pump(now);
  return Status();
}

void SlotMover::on_closed(StreamId stream) {
  const TimeMs now = transport_.now();
  if (export_ && export_->pipe.id() == stream) {
    export_->pipe.forget();
    export_->session->disconnected(now);
  } else if (leftovers_.stream() == stream) {
    leftovers_.on_closed(now);
  } else if (pumping_) {
    closed_.push_back(stream);
    return;
  } else {
    end_import(stream);
  }
  pump(now);
}

void SlotMover::pump(TimeMs now) {
  if (pumping_) return;
  if (!events_.leading()) return notify_soon();
  pumping_ = true;
  begin_next(now);
  if (export_) {
    look_at_claims();
    pump_export(*export_, now);
    const SlotExport& session = *export_->session;
    const bool canceled = session.ended() && session.trouble() == "canceled";
    describe_export(canceled ? "canceled" : nullptr);
    if (session.ended() && session.next_deadline() == UINT64_MAX) end_export();
  }
  std::vector<StreamId> over = std::exchange(closed_, {});
  for (auto& [stream, import] : imports_) {
    if (pump_import(import, now)) continue;
    import.pipe.close();
    over.push_back(stream);
  }
  for (const StreamId stream : over) end_import(stream);
  leftovers_.tick(now);
  report_flushes();
  pumping_ = false;
  notify_soon();
}

TimeMs SlotMover::next_deadline() const {
  TimeMs next = watchers_.empty() ? UINT64_MAX : watched_at_ + kWatchMs;
  if (!events_.leading()) return next;
  const OwnershipState& own = membership().epochs();
  if (!export_ && (!queue_.empty() || !own.given.empty())) return 0;
  next = std::min(next, leftovers_.next_deadline());
  if (!export_ && own.slots.intersects(membership().group().slots().split_slots()))
    next = std::min(next, reunion_at_);
  if (export_) {
    next = std::min(next, export_->pipe.deadline(export_->session->next_deadline(), options_.exports.silence_ms));
    if (export_->storing) next = std::min(next, transport_.now() + options_.exports.retry_ms);
  }
  for (const auto& [stream, import] : imports_) {
    next = std::min(
        next, import.pipe.deadline(import.session.next_deadline(), options_.exports.silence_ms));
  }
  return next;
}

}  // namespace syntropy
