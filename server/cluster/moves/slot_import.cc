#include "server/cluster/moves/slot_import.h"

#include <algorithm>
#include <utility>

namespace syntropy {

void SlotImport::step(const SlotMessage& message, TimeMs) {
  std::visit([this](const auto& known) { on(known); }, message);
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

Status SlotImport::step(const ReplicaMessage& message, TimeMs now) {
  if (slots_.empty()) return {};
  if (const auto* ask = std::get_if<Ask>(&message); ask != nullptr && ask->session == session_) {
    if (answerer_ && answerer_->end() && !answerer_->end()->missed) rate_ = CompareRate();
    const bool next = !answerer_ || (ask->round > answerer_->round() && !answerer_->working());
    if (next) {
      answerer_.emplace(ask->round, rows_.answers(RowSender::kSlotOwner), /*waits_for_asker=*/true,
                        rate_, stream_);
    }
    if (answerer_->round() == ask->round) return answerer_->accept(ask->piece);
  }
  if (const auto* ack = std::get_if<ReplyAck>(&message);
      ack != nullptr && ack->session == session_ && answerer_ && answerer_->round() == ack->round) {
    answerer_->acknowledged(ack->received, now);
  }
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

Status SlotImport::answered(const Result<std::string>& reply, TimeMs now) {
  return answerer_ ? answerer_->worked(reply, now) : Status();
}

void SlotImport::secured(const Status& done) {
  const uint64_t round = std::exchange(securing_, 0);
  if (confirm_ == round) confirm_ = 0;
  if (!done.ok()) return;  // the owner asks again
  ready_ = round;
  ready_due_ = true;
}

Result<SlotImport::Ready> SlotImport::take_ready(TimeMs now) {
  Ready ready;
  if (std::exchange(judge_due_, false)) ready.judge = offer_;
  if (std::exchange(verdict_due_, false)) ready.send.push_back(*verdict_);
  if (answerer_) {
    Result<std::optional<ComparisonAnswerer::Work>> work = answerer_->take_work(now);
    if (!work.ok()) return work.status();
    ready.answer = std::move(*work);
    answerer_->collect(session_, now, &ready.rows);
    const bool all_here = answerer_->round() == confirm_ && answerer_->end() &&
                          !answerer_->end()->missed && !answerer_->working();
    ready.secure = all_here && securing_ == 0;
    if (ready.secure) securing_ = confirm_;
  }
  if (std::exchange(ready_due_, false)) ready.send.emplace_back(SlotReady{session_, ready_});
  return ready;
}

TimeMs SlotImport::next_deadline() const {
  return answerer_ ? answerer_->next_deadline() : UINT64_MAX;
}

}  // namespace syntropy
