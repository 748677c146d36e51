#include "server/cluster/moves/slot_export.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {

SlotExport::SlotExport(ExportStore& store, SlotRanges slots, Kind kind, SlotSessionId session,
                       const SlotExportOptions& options, TimeMs now)
    : store_(store),
      slots_(std::move(slots)),
      is_reunion_(kind == Kind::kReunion),
      session_(session),
      options_(options),
      stage_(kind == Kind::kGrant ? Stage::kGranting : Stage::kConnecting),
      given_(kind == Kind::kGrant),
      connect_at_(now),
      last_heard_(now),
      progress_at_(now) {}

void SlotExport::connected(TimeMs now) {
  connecting_ = false;
  linked_ = true;
  last_heard_ = now;
  control_at_ = now;
  if (stage_ == Stage::kConnecting) stage_ = Stage::kOffering;
}

void SlotExport::disconnected(TimeMs now) {
  connecting_ = false;
  if (ended()) return;
  if (!std::exchange(linked_, false)) trouble_ = "the target can't be reached";
  break_off({}, now);
}

// Begins again from the offer. The next target may be another node, so it gets all rows again.
void SlotExport::break_off(std::string why, TimeMs now) {
  if (!why.empty()) trouble_ = std::move(why);
  if (std::exchange(linked_, false)) disconnect_ = true;
  connect_at_ = next_retry(now);
  end_transfer();
  restamp_.reset();
  settled_ = false;
  if (given_ || stage_ == Stage::kGiving) return;
  release_writes();
  stage_ = Stage::kConnecting;
}

// Most obstacles last for a round trip, such as a change of the slots that isn't committed yet.
TimeMs SlotExport::next_retry(TimeMs now) {
  constexpr TimeMs kFirstRetryMs = 5;
  backoff_ms_ = std::min(std::max(2 * backoff_ms_, kFirstRetryMs), options_.retry_ms);
  return now + backoff_ms_;
}

void SlotExport::release_writes() {
  spool_pause_.reset();
  pause_due_ = false;
  pause_until_ = UINT64_MAX;
  if (holding() || paused_) resume_due_ = true;
  paused_ = false;
}

void SlotExport::fail(std::string why) {
  release_writes();
  trouble_ = std::move(why);
  stage_ = Stage::kFailed;
  disconnect_ = linked_ || connecting_;
  end_transfer();
}

void SlotExport::end_transfer() {
  transfer_ = {};
  if (job_ == Job::kUnderWay) job_ = Job::kOutdated;
}

bool SlotExport::cancel(std::string reason) {
  if (given_ || stage_ == Stage::kGiving) return false;
  if (!ended()) fail(std::move(reason));
  return true;
}

void SlotExport::taken() {
  if (ended()) return;
  release_writes();
  stage_ = Stage::kDone;
  trouble_.clear();
  disconnect_ = linked_ || connecting_;
  end_transfer();
}

void SlotExport::taken_back() {
  if (!ended()) fail("the target shard has no nodes left");
}

// --- what comes ----------------------------------------------------------------------------------

void SlotExport::step(const SlotMessage& message, TimeMs now) {
  std::visit(
      [&](const auto& known) {
        if (known.session != session_ || !linked_) return;
        last_heard_ = now;
        on(known, now);
      },
      message);
}

void SlotExport::on(const SlotRowsAck& message, TimeMs now) {
  if (!is_sending() || message.batches <= transfer_.stored) return;
  if (message.batches > transfer_.sent) return break_off("the target has rows that were not sent", now);
  transfer_.stored = message.batches;
  const bool is_all_sent = !transfer_.has_more && !transfer_.uncommitted;
  if (transfer_.awaits_round && is_all_sent && transfer_.stored == transfer_.sent) end_round(now);
}

void SlotExport::on(const SlotAccept& message, TimeMs now) {
  if (stage_ != Stage::kOffering) return;
  progress_at_ = now;
  floor_ = message.floor;
  stage_ = Stage::kRestamping;
  // In a reunion all keys are written anew, so that each hides what the target has of it.
  const HlcStamp floor = is_reunion_ ? std::max(message.floor, store_.latest_stamp()) : message.floor;
  if (floor != 0) {
    restamp_ = floor;
    return;
  }
  begin_copying(now);
}

void SlotExport::on(const SlotRefusal& message, TimeMs now) {
  if (stage_ != Stage::kOffering) return;
  if (!message.later) return fail(message.reason);
  break_off(message.reason, now);
}

void SlotExport::on(const SlotReady& message, TimeMs now) {
  if (message.round != round_) return;
  if (stage_ == Stage::kSettling) {
    settled_ = true;
    stage_ = Stage::kCopying;
    return begin_round(now);
  }
  if (stage_ != Stage::kConfirming) return;
  if (now >= pause_until_) return;
  stage_ = Stage::kGiving;
  give_due_ = true;
}

void SlotExport::restamped(const Status& done, TimeMs now) {
  // Work from before the last offer may have had a lower floor.
  if (std::exchange(restamping_, std::nullopt) != restamp_ || stage_ != Stage::kRestamping) return;
  if (done.is(StatusCode::kInvalidArgument)) return fail(std::string(done.message()));
  if (!done.ok()) return break_off(std::string(done.message()), now);
  restamp_.reset();
  begin_copying(now);
}

void SlotExport::paused(const Status& done, TimeMs now) {
  if (stage_ != Stage::kPausing) {
    if (done.ok() && !given_) resume_due_ = true;
    return;
  }
  if (!done.ok()) {
    trouble_ = std::string(done.message());
    pause_until_ = UINT64_MAX;
    stage_ = Stage::kCopying;
    return begin_round(next_retry(now));
  }
  paused_ = true;
  stage_ = Stage::kFinishing;
  begin_round(now);
}

void SlotExport::given(const Status& done, TimeMs now) {
  if (stage_ != Stage::kGiving) return;
  if (!done.ok()) {
    stage_ = Stage::kConfirming;
    if (!transfer_.has_begun) return break_off(std::string(done.message()), now);
    // The obstacle may last, as a feed's slow reader does. The target keeps its rows meanwhile.
    trouble_ = std::string(done.message());
    release_writes();
    settled_ = false;
    stage_ = Stage::kCopying;
    return begin_round(next_retry(now));
  }
  given_ = true;
  pause_until_ = std::min(pause_until_, now + options_.pause_ms);
  stage_ = Stage::kGranting;
  control_at_ = now;
}

void SlotExport::interrupted(TimeMs now) {
  if (!holding() && (stage_ != Stage::kGiving || given_)) return;
  stage_ = Stage::kConfirming;
  give_due_ = false;
  break_off("a failover has begun", now);
  resume_due_ = false;
}

// --- rounds --------------------------------------------------------------------------------------

void SlotExport::begin_copying(TimeMs now) {
  assert(!transfer_.has_begun);
  stage_ = Stage::kCopying;
  last_rows_ = UINT64_MAX;
  begin_round(now);
}

void SlotExport::begin_round(TimeMs at) {
  // So the round's snapshot is taken after this moment.
  assert(!transfer_.awaits_round && job_ != Job::kUnderWay);
  ++round_;
  step_rows_ = 0;
  if (settled_ && !spool_pause_) spool_pause_ = store_.pause_spools();
  round_began_ = at;
  job_at_ = std::max(job_at_, at);
  transfer_.has_more = transfer_.awaits_round = true;
}

bool SlotExport::wants_read() const {
  return transfer_.has_more && !transfer_.uncommitted && job_ == Job::kNone &&
         transfer_.sent - transfer_.stored < kMaxBatchesInFlight;
}

void SlotExport::read(Result<OutgoingBatch> batch, TimeMs now) {
  if (std::exchange(job_, Job::kNone) != Job::kUnderWay) return;
  if (!batch.ok()) return break_off(std::string(batch.status().message()), now);
  batch->is_paced = batch->is_paced && !holding();
  CompareRate rate = options_.rate;
  if (!batch->is_paced) rate.percent = 100;
  job_at_ = now + rate.pause_after(batch->bytes.size(), batch->rows, now - job_began_);
  rows_moved_ += batch->rows;
  step_rows_ += batch->rows;
  progress_at_ = now;
  transfer_.has_more = !batch->ends_round;
  if (batch->needs_commit) {
    transfer_.uncommitted = *std::move(batch);
  } else {
    send_batch(*batch);
  }
}

void SlotExport::committed(const Status& done, TimeMs now) {
  if (std::exchange(job_, Job::kNone) != Job::kUnderWay) return;
  if (done.ok()) return send_batch(*std::exchange(transfer_.uncommitted, std::nullopt));
  trouble_ = std::string(done.message());
  job_at_ = next_retry(now);
  if (!holding()) return;
  // Clients needn't wait for that.
  release_writes();
  settled_ = false;
  stage_ = Stage::kCopying;
}

void SlotExport::send_batch(const OutgoingBatch& batch) {
  const std::string_view bytes = batch.bytes;
  size_t at = 0;
  for (; bytes.size() - at > options_.frame_bytes; at += options_.frame_bytes) {
    transfer_.unsent.emplace_back(
        SlotRows{.session = session_, .bytes = std::string(bytes.substr(at, options_.frame_bytes))});
  }
  transfer_.unsent.emplace_back(SlotRows{session_, /*is_last=*/true, batch.is_paced,
                                         batch.ends_round ? round_ : 0, std::string(bytes.substr(at))});
  ++transfer_.sent;
  assert(transfer_.sent - transfer_.stored <= kMaxBatchesInFlight);
}

void SlotExport::end_round(TimeMs now) {
  transfer_.awaits_round = false;
  if (stage_ == Stage::kFinishing) {
    // Only a round without rows shows that nothing is written any more.
    if (step_rows_ != 0) return begin_round(now);
    stage_ = Stage::kConfirming;
    control_at_ = now;
    return;
  }
  if (!pause_is_due(now)) return begin_round(now);
  if (!settled_) {
    stage_ = Stage::kSettling;
    control_at_ = now;
    return;
  }
  // A spool writes its rows in the background, so a pause would last as long as the spool does. No new
  // spool has become pending since this round froze its rows.
  if (store_.has_pending_spool(slots_)) return begin_round(now + options_.short_ms);
  stage_ = Stage::kPausing;
  pause_due_ = true;
  pause_until_ = now + pause_ms_;
}

bool SlotExport::pause_is_due(TimeMs now) {
  const TimeMs took = now - round_began_;
  const bool shrinks = step_rows_ < last_rows_ / 4 * 3;
  last_rows_ = step_rows_;
  if (step_rows_ <= options_.few_rows || took <= options_.short_ms) return true;
  if (!shrinks && 2 * took >= pause_ms_) lengthen_pause();
  return !shrinks && 2 * took < pause_ms_;
}

void SlotExport::lengthen_pause() {
  constexpr TimeMs kMaxPauseMs = 3'600'000;
  pause_ms_ = std::min(2 * pause_ms_, kMaxPauseMs);
}

// --- what goes -----------------------------------------------------------------------------------

void SlotExport::send_control(TimeMs now, Ready* ready) {
  if (now < control_at_) return;
  control_at_ = now + options_.retry_ms;
  if (stage_ == Stage::kOffering) {
    using Purpose = SlotOffer::Purpose;
    ready->send.emplace_back(SlotOffer{session_, is_reunion_ ? Purpose::kReunion : Purpose::kMove, slots_});
  }
  if (stage_ == Stage::kSettling || stage_ == Stage::kConfirming) {
    ready->send.emplace_back(SlotConfirm{session_, round_});
  }
  if (stage_ == Stage::kGranting) ready->send.emplace_back(SlotGrant{session_, slots_});
}

void SlotExport::send_rows(TimeMs now, Ready* ready) {
  for (SlotMessage& piece : std::exchange(transfer_.unsent, {})) ready->send.push_back(std::move(piece));
  if (now < job_at_) return;
  ready->commit = wants_commit();
  ready->read = wants_read();
  if (ready->read) ready->read_anew = !std::exchange(transfer_.has_begun, true);
  if (!ready->commit && !ready->read) return;
  job_ = Job::kUnderWay;
  job_began_ = now;
}

SlotExport::Ready SlotExport::take_ready(TimeMs now) {
  Ready ready;
  if (!ended() && linked_ && now >= last_heard_ + options_.silence_ms &&
      stage_ != Stage::kGranting) {
    break_off("the target is silent", now);
  }
  if (!ended() && !given_ && stage_ <= Stage::kOffering &&
      now >= progress_at_ + options_.patience_ms) {
    fail(trouble_.empty() ? "the target doesn't answer" : trouble_);
  }
  if (holding() && now >= pause_until_) {
    // Clients have waited long enough.
    release_writes();
    lengthen_pause();
    trouble_ = "the last rows took too long";
    settled_ = false;
    stage_ = Stage::kCopying;
    if (!transfer_.awaits_round) begin_round(now + options_.retry_ms);
  }
  if (paused_ && given_ && now >= pause_until_) release_writes();
  ready.disconnect = std::exchange(disconnect_, false);
  if (ended()) {
    ready.resume = std::exchange(resume_due_, false);
    return ready;
  }
  if (!linked_ && !connecting_ && now >= connect_at_) {
    connecting_ = ready.connect = true;
    connect_at_ = now + options_.retry_ms;
  }
  if (linked_) {
    send_control(now, &ready);
    if (restamp_ && !restamping_) {
      restamping_ = restamp_;
      ready.restamp = restamp_;
    }
    send_rows(now, &ready);
  }
  ready.pause = std::exchange(pause_due_, false);
  ready.resume = std::exchange(resume_due_, false);
  ready.give = std::exchange(give_due_, false);
  return ready;
}

TimeMs SlotExport::next_deadline() const {
  if (ended()) return disconnect_ || resume_due_ ? 0 : UINT64_MAX;
  const bool pausing = holding() || (given_ && paused_);
  TimeMs next = pausing ? pause_until_ : UINT64_MAX;
  if (!given_ && stage_ <= Stage::kOffering) {
    next = std::min(next, progress_at_ + options_.patience_ms);
  }
  if (!linked_) return connecting_ ? next : std::min(next, connect_at_);
  if (stage_ == Stage::kOffering || stage_ == Stage::kSettling || stage_ >= Stage::kConfirming) {
    next = std::min(next, control_at_);
  }
  if (stage_ != Stage::kGranting) next = std::min(next, last_heard_ + options_.silence_ms);
  if (wants_read() || wants_commit()) next = std::min(next, job_at_);
  return next;
}

}  // namespace syntropy
