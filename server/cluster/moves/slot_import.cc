#include "server/cluster/moves/slot_import.h"

#include <cassert>
#include <utility>

namespace syntropy {

Status SlotImport::step(SlotMessage message) {
  if (auto* const piece = std::get_if<SlotRows>(&message)) return take_rows(std::move(*piece));
  std::visit([this](const auto& known) { on(known); }, message);
  return {};
}

void SlotImport::on(const SlotOffer& message) {
  if (message.session == session_) {
    verdict_due_ = verdict_.has_value();  // it was lost
    return;
  }
  if (session_ != 0) return;  // one session for one connection
  session_ = message.session;
  offer_ = message;
  judge_due_ = true;
}

void SlotImport::on(const SlotConfirm& message) {
  if (message.session != session_ || slots_.empty()) return;
  if (message.round == ready_) {
    ready_due_ = true;
  } else {
    confirm_ = message.round;
  }
}

Status SlotImport::take_rows(SlotRows piece) {
  if (piece.session != session_ || slots_.empty()) return {};
  constexpr size_t kMaxBatchBytes = size_t{4} << 30;  // a row with the longest key, name and value fits
  if (batches_.size() == kMaxBatchesInFlight || partial_.size() > kMaxBatchBytes)
    return Status::corruption("the source of a slot move sends more rows than it may");
  partial_.append(piece.bytes);
  if (!piece.is_last) return {};
  piece.bytes = std::exchange(partial_, {});
  batches_.push_back(std::move(piece));
  return {};
}

void SlotImport::accept(HlcStamp floor) {
  if (offer_.purpose != SlotOffer::Purpose::kQuery) slots_ = offer_.slots;
  verdict_ = SlotAccept{session_, floor};
  verdict_due_ = true;
}

void SlotImport::refuse(std::string reason, bool later) {
  verdict_ = SlotRefusal{session_, later, std::move(reason)};
  verdict_due_ = true;
}

void SlotImport::stored(IncomingRows::Step step, TimeMs now) {
  assert(is_storing_);
  is_storing_ = false;
  if (step == IncomingRows::Step::kBusy) {
    constexpr TimeMs kBusyRetryMs = 10;
    store_at_ = now + kBusyRetryMs;
    return;
  }
  ack_due_ = true;
  if (batches_.front().is_paced) store_at_ = now + rate_.pause_after(0, 0, now - store_began_);
  if (step == IncomingRows::Step::kMore) return;
  ++stored_;
  stored_round_ = batches_.front().ended_round;
  batches_.pop_front();
  has_begun_first_ = false;
}

void SlotImport::secured(const Status& done) {
  const uint64_t round = std::exchange(securing_, 0);
  if (confirm_ == round) confirm_ = 0;
  if (!done.ok()) return;  // the owner asks again
  ready_ = round;
  ready_due_ = true;
}

SlotImport::Ready SlotImport::take_ready(TimeMs now) {
  Ready ready;
  if (std::exchange(judge_due_, false)) ready.judge = offer_;
  if (std::exchange(verdict_due_, false)) ready.send.push_back(*verdict_);
  if (std::exchange(ack_due_, false)) ready.send.emplace_back(SlotRowsAck{session_, stored_});
  if (wants_store() && now >= store_at_) {
    ready.store = is_storing_ = true;
    store_began_ = now;
    if (!std::exchange(has_begun_first_, true)) ready.batch = std::move(batches_.front().bytes);
  }
  const bool all_here = confirm_ != 0 && stored_round_ == confirm_ && batches_.empty();
  ready.secure = all_here && securing_ == 0;
  if (ready.secure) securing_ = confirm_;
  if (std::exchange(ready_due_, false)) ready.send.emplace_back(SlotReady{session_, ready_});
  return ready;
}

}  // namespace syntropy
