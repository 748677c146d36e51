#include "server/execution/reply_gate.h"

#include <cassert>
#include <utility>

namespace syntropy {

ReplyGate::ReplyGate(const Commit& commit, const Copies& copies)
    : copies_(copies), wrote_(commit.wrote), sync_point_(commit.point) {
  assert(commit.applied || (!commit.status.ok() && !commit.wrote));
  if (!commit.applied) {
    fail(State::kNotApplied, commit.status);
  } else if (wrote_ && !commit.status.ok()) {
    fail(State::kNotStored, commit.status);
  } else if (copies.acks == WriteAcks::kOne) {
    await_sync_or_open();
  }
}

void ReplyGate::copied(const Status& result) {
  assert(state_ == State::kAwaitsCopies);
  if (result.ok()) return await_sync_or_open();
  fail(State::kNotCopied, Status::unavailable("NOREPLICAS " + std::string(result.message())));
}

void ReplyGate::synced(const Status& result) {
  assert(state_ == State::kAwaitsSync);
  if (wrote_ && !result.ok()) return fail(State::kNotStored, result);
  state_ = State::kOpen;
}

const Status& ReplyGate::status() const {
  assert(!is_waiting());
  return status_;
}

std::string ReplyGate::error() const {
  assert(!is_waiting() && !is_open());
  return state_ == State::kNotCopied ? std::string(status_.message()) : disk_error(status_);
}

void ReplyGate::await_sync_or_open() {
  state_ = sync_point_ != 0 ? State::kAwaitsSync : State::kOpen;
}

void ReplyGate::fail(State state, Status why) {
  assert(!why.ok());
  state_ = state;
  status_ = std::move(why);
}

void await_gate(const ReplyGate& gate, const GateWaits& waits,
                std::function<void(const ReplyGate&)> done) {
  if (!gate.is_waiting()) return done(gate);
  const bool for_copies = gate.state() == ReplyGate::State::kAwaitsCopies;
  auto go_on = [next = gate, waits, done = std::move(done),
                for_copies](const Status& result) mutable {
    for_copies ? next.copied(result) : next.synced(result);
    await_gate(next, waits, std::move(done));
  };
  if (for_copies) return waits.copies(gate.copies(), std::move(go_on));
  waits.sync(gate.sync_point(), std::move(go_on));
}

std::string disk_error(const Status& why) {
  // Not the disk: another node has taken this node's place meanwhile, or the node is ending.
  if (why.is(StatusCode::kUnavailable)) return "CLUSTERDOWN " + std::string(why.message());
  return "MISCONF Errors writing to disk: " + std::string(why.message()) +
         ". Writes are refused until the disk recovers; reads continue.";
}

}  // namespace syntropy
