#include "server/sites/link_sender.h"

#include <algorithm>
#include <cassert>

#include "server/sites/log_spill.h"
#include "server/system/logger.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/merge/sites/site_rows.h"

namespace syntropy {
namespace {

constexpr size_t kMaxUnheldBatches = 65'536;
constexpr FormatLevel kLevel9{9};  // of version 1.1.0

}  // namespace

void LinkSender::receive(const LinkFollow& follow) {
  calls_.cancel();
  state_ = State::kDeferred;
  follow_ = follow;
  is_waiting_ = false;
  snapshot_.reset();
  asks_.clear();
  shipper_.reset();
  cycle_.reset();
  unheld_.clear();
  held_ = merged_ = unmerged_bytes_ = mark_version_ = 0;
  is_polled_ = poll_ != 0;
}

void LinkSender::begin_round(TimeMs now) {
  if (peer_level_ == FormatLevel{0}) return;
  // The peer would compare with a part of its own rows.
  const SlotRanges unloaded = context_.keyspace().site().marks()->unloaded();
  if (unloaded.difference(terms_.peer_marks.unloaded()).intersects(terms_.slots)) return;
  state_ = State::kFreezing;
  unheld_.push_back({0, 0, now});
  const SiteLog& log = context_.log();
  // An edge needs little of the log, so it is better off with a comparison.
  const bool resumes = follow_.from && log.contains(*follow_.from) &&
                       (terms_.peer.is_edge() ? log.covers(follow_.from->offset)
                                              : context_.spill.covers(follow_.from->offset));
  if (!resumes && !terms_.outgoing.slots.empty()) return freeze();
  start({follow_.round, {terms_.lineage, resumes ? follow_.from->offset : log.offset()}});
}

// In the lane of changes, so that no merge of a link that has ended comes after it.
void LinkSender::freeze() {
  using Frozen = Result<std::shared_ptr<Snapshot>>;
  const auto job = [&context = context_, terms = terms_, round = follow_.round]() -> Frozen {
    if (Status dropped = context.store.drop_deletions_of_unloaded_slots(); !dropped.ok())
      return dropped;
    auto snapshot = std::make_shared<Snapshot>();
    Keyspace& keyspace = context.keyspace();
    auto rows = ComparedRows::freeze(context.trees, terms.outgoing, [&] {
      const uint64_t offset = context.log().offset();
      snapshot->reader.emplace(context.log(), offset);
      snapshot->shard_offset = context.store.shard_offset();
      snapshot->start = {round,
                         {terms.lineage, offset},
                         /*compares=*/true,
                         keyspace.clock_stamp(),
                         keyspace.site().marks()->only(terms.slots)};
    });
    if (!rows.ok()) return rows.status();
    const Reign reign = context.store.reign();
    if (reign.lineage != terms.lineage || !reign.slots.contains(terms.slots))
      return Status::unavailable("this node no longer leads the slots");
    snapshot->rows = std::move(*rows);
    return snapshot;
  };
  calls_.change(job, [this](const Frozen& snapshot) {
    status_ = snapshot.status();
    if (snapshot.ok()) prepare(*snapshot);
  });
}

void LinkSender::prepare(const std::shared_ptr<Snapshot>& snapshot) {
  calls_.read([snapshot] { return snapshot->rows->prepare(); },
              [this, snapshot](const Status& prepared) {
                status_ = prepared;
                if (!prepared.ok()) return;
                if (peer_level_ <= kLevel9) snapshot->rows->watch_for(is_unreadable_at_level_9);
                snapshot->responder.emplace(snapshot->rows.get());
                snapshot_ = snapshot;
                when_safe(snapshot->shard_offset, [this] { start(snapshot_->start); });
              });
}

void LinkSender::start(const LinkStart& start) {
  state_ = start.compares ? State::kAnswering : State::kShipping;
  shipper_ = std::make_unique<LogShipper>(context_.log(), start.point.offset,
                                          context_.store.echoes(), terms_, follow_.clock);
  note_need(start.point.offset);
  told_offset_ = start.point.offset;
  writer_ = context_.keyspace().stats().writer_id;
  channel_.push(start);
}

void LinkSender::when_safe(uint64_t shard_offset, const std::function<void()>& send) {
  SiteHome& home = context_.store.home();
  if (!terms_.peer.is_edge() && !home.may_discard(shard_offset)) return send();
  is_waiting_ = true;
  const auto safe = calls_.on_loop([this, send](const Status& done) {
    is_waiting_ = false;
    status_ = done;
    if (done.ok()) send();
  });
  if (!terms_.peer.is_edge()) return home.await_commit(shard_offset, safe);
  context_.work.when_synced(calls_.on_loop([&home, shard_offset, safe](const Status& synced) {
    synced.ok() ? home.await_commit(shard_offset, safe) : safe(synced);
  }));
}

void LinkSender::receive(LinkAsk ask) {
  if (ask.round != follow_.round || state_ != State::kAnswering) return;
  if (asks_.size() == kMaxLinkRequests)
    status_ = Status::corruption("the peer asks too much at once");
  asks_.push_back(std::move(ask));
}

void LinkSender::answer_next() {
  is_waiting_ = true;
  const auto job = [snapshot = snapshot_, ask = std::move(asks_.front())] {
    LinkAnswer answer{ask.round};
    for (const std::string& request : ask.requests)
      answer.replies.push_back(snapshot->responder->answer(request));
    snapshot->rows->rest();
    return answer;
  };
  asks_.pop_front();
  calls_.read(job, [this](LinkAnswer answer) {
    is_waiting_ = false;
    if (snapshot_ && snapshot_->rows->has_met_watched_row()) return refuse_old_peer();
    channel_.push(std::move(answer));
  });
}

void LinkSender::refuse_old_peer() {
  status_ = Status::invalid_argument(
      "the site '" + terms_.peer.name +
      "' runs version 1.1.0, which can't read a JSON document of this site: upgrade all its nodes. "
      "It then links again, and no write is lost");
}

void LinkSender::receive(const LinkCompared& compared) {
  if (compared.round != follow_.round || state_ != State::kAnswering) return;
  state_ = State::kShipping;
  snapshot_.reset();
  asks_.clear();
}

void LinkSender::receive(const LinkAck& ack) {
  if (ack.round != follow_.round || state_ != State::kShipping) return;
  if (ack.merged > held_ + unheld_.size() || ack.held > ack.merged ||
      ack.offset > shipper_->offset()) {
    status_ = Status::corruption("the peer confirms rows that were not sent");
    return;
  }
  for (; merged_ < ack.merged; ++merged_) unmerged_bytes_ -= unheld_[merged_ - held_].bytes;
  for (; held_ < ack.held; ++held_) {
    delivered_ = std::max(delivered_, unheld_.front().clock);
    unheld_.pop_front();
  }
  note_need(ack.offset);
}

void LinkSender::note_need(uint64_t offset) {
  if (!terms_.peer.is_edge()) context_.spill.note_need(terms_.peer.id, terms_.slots, offset);
}

void LinkSender::poll(uint64_t number) {
  poll_ = number;
  is_polled_ = true;
}

bool LinkSender::is_held(uint64_t offset) const {
  return is_shipping() && held_ != 0 && shipper_->offset() >= offset &&
         (unheld_.empty() || unheld_.front().begin >= offset);
}

TimeMs LinkSender::lag_ms(TimeMs now) const {
  return merged_ - held_ < unheld_.size() ? now - unheld_[merged_ - held_].at : 0;
}

bool LinkSender::has_room() const {
  return is_shipping() && !is_waiting_ && status_.ok() && channel_.has_room() &&
         unmerged_bytes_ < context_.options.window_bytes && unheld_.size() < kMaxUnheldBatches;
}

bool LinkSender::wants_cycle(TimeMs now) const {
  return now >= cycle_at_ && (context_.log().offset() > shipper_->offset() || is_polled_ ||
                              mark_version_ != context_.marks.version());
}

LinkSender::Cycle LinkSender::begin_cycle(TimeMs now) {
  cycle_at_ = now + (terms_.peer.is_edge() ? context_.options.edge_pace_ms : 1);
  Keyspace& keyspace = context_.keyspace();
  Cycle cycle;
  cycle.began = now;
  cycle.poll = poll_;
  cycle.epoch = context_.store.home().slots().epoch;
  cycle.must_send = std::exchange(is_polled_, false);
  if (cycle.must_send) keyspace.refresh_clock();
  if (std::exchange(mark_version_, context_.marks.version()) != mark_version_) {
    cycle.mark = context_.marks.mark_for(terms_.peer.is_edge()).only(terms_.slots);
    cycle.must_send = true;
  }
  keyspace.between_commits([&] {
    cycle.end = context_.log().offset();
    cycle.shard_offset = context_.store.shard_offset();
    cycle.clock = keyspace.spools().limit_to_pending(keyspace.clock_stamp());
  });
  // The offsets go on in a later lineage, but the peer may lack what another primary has written in between.
  if (context_.store.reign().lineage != terms_.lineage)
    status_ = Status::unavailable("this node is no longer the primary");
  // From a retirement on, patches may count on rows that only the retired site would have sent.
  if (terms_.has_third_core && !keyspace.site().has_third_core())
    status_ = Status::unavailable("the list of sites has changed");
  return cycle;
}

void LinkSender::restart() {
  state_ = State::kIdle;
  shipper_.reset();
  channel_.push(LinkRestart{follow_.round});
}

void LinkSender::read_from_disk() {
  const auto job = context_.spill.reading(shipper_->offset());
  if (!job || terms_.peer.is_edge()) return restart();
  is_waiting_ = true;
  calls_.read(job, [this](Result<LogSegment>&& segment) {
    is_waiting_ = false;
    if (segment.ok()) return shipper_->feed(std::move(*segment));
    logger().warn("site '{}' must compare all keys to catch up, because {}", terms_.peer.name,
                  segment.status().message());
    restart();
  });
}

void LinkSender::ship_batch(const Cycle& cycle, TimeMs now) {
  const uint64_t begin = shipper_->offset();
  Result<LogShipper::Batch> batch = shipper_->next(cycle.end, context_.options.batch_bytes);
  if (batch.status().is(StatusCode::kNotFound)) return read_from_disk();
  if (!batch.ok() || batch->bytes > context_.options.max_batch_bytes) return restart();
  const auto is_unreadable = [](const SiteRow& row) {
    return is_unreadable_at_level_9(row.key, row.value);
  };
  if (peer_level_ <= kLevel9 && std::ranges::any_of(batch->rows, is_unreadable))
    return refuse_old_peer();
  const uint64_t offset = shipper_->offset();
  assert(offset <= cycle.end);
  const bool is_last = offset == cycle.end;
  const auto rows = std::make_shared<LinkMessage>(LinkRows{
      follow_.round, offset, is_last ? cycle.clock : 0, is_last ? cycle.poll : 0,
      context_.keyspace().clock().wall_ms(), std::move(batch->rows), cycle.epoch, writer_});
  const size_t count = std::get<LinkRows>(*rows).rows.size();
  const std::optional<SiteMark> mark = is_last ? cycle.mark : std::nullopt;
  // The peer's position must stay within the backlog, though no row is for it.
  const bool is_far = offset - told_offset_ > context_.log().backlog_bytes() / 4;
  const bool must_send = is_far || (is_last && cycle.must_send);
  if (count != 0) {
    unheld_.push_back({begin, batch->bytes, std::min(cycle.began, now)});
    unmerged_bytes_ += batch->bytes;
    peer_.sent_rows += count;
  }
  if (is_last) (unheld_.empty() ? delivered_ : unheld_.back().clock) = cycle.clock;
  if (is_last) cycle_.reset();
  if (count == 0 && !must_send) return;
  told_offset_ = offset;
  const auto send = [this, rows, mark] {
    channel_.push(*rows);
    if (mark) channel_.push(LinkMark{follow_.round, *mark});
  };
  count == 0 ? send() : when_safe(cycle.shard_offset, send);
}

void LinkSender::pump(TimeMs now) {
  if (state_ == State::kDeferred) begin_round(now);
  if (state_ == State::kAnswering && !is_waiting_ && !asks_.empty() && status_.ok() &&
      channel_.has_room())
    answer_next();
  while (has_room() && (cycle_ || wants_cycle(now))) {
    const Cycle cycle = cycle_ ? *cycle_ : cycle_.emplace(begin_cycle(now));
    if (status_.ok()) ship_batch(cycle, now);
  }
}

TimeMs LinkSender::next_deadline() const {
  if (!has_room()) return UINT64_MAX;
  if (cycle_) return 0;
  return wants_cycle(UINT64_MAX) ? cycle_at_ : UINT64_MAX;
}

}  // namespace syntropy
