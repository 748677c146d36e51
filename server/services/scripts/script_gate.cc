#include "server/services/scripts/script_gate.h"

#include <cassert>
#include <utility>

namespace syntropy {
namespace {

std::string_view busy_text(bool is_function) {
  return is_function ? "BUSY Redis is busy running a script. You can only call FUNCTION KILL or "
                       "SHUTDOWN NOSAVE."
                     : "BUSY Redis is busy running a script. You can only call SCRIPT KILL or "
                       "SHUTDOWN NOSAVE.";
}

}  // namespace

// Each side first announces itself and then looks for the other, so one of them sees the other.
ScriptGate::Pass::Pass(ScriptGate& gate) : gate_(gate) {
  ++gate_.passes_;
  is_valid_ = !gate_.closed_;
  if (!is_valid_) gate_.leave();
}

ScriptGate::Pass::~Pass() {
  if (is_valid_) gate_.leave();
}

void ScriptGate::leave() {
  if (--passes_ == 0 && closed_) passes_.notify_all();
}

ScriptGate::Closure::Closure(ScriptGate& gate) : gate_(gate), turn_(gate.turns_) {
  gate_.closed_ = true;
  while (const uint32_t passes = gate_.passes_) gate_.passes_.wait(passes);
}

void ScriptGate::begin(Running running) {
  assert(is_closed());
  const std::lock_guard lock(mutex_);
  running_ = std::move(running);
  state_ = State::kReading;
}

void ScriptGate::end() {
  const std::lock_guard lock(mutex_);
  running_.reset();
}

bool ScriptGate::begin_write() {
  State was = State::kReading;
  return state_.compare_exchange_strong(was, State::kWriting) || was == State::kWriting;
}

std::optional<ScriptGate::Running> ScriptGate::running() const {
  const std::lock_guard lock(mutex_);
  return running_;
}

std::string_view ScriptGate::busy_error(uint64_t now_us, int64_t threshold_ms) const {
  const std::lock_guard lock(mutex_);
  // After a kill, commands wait the moment until the script has ended.
  if (!running_ || threshold_ms == 0 || is_killed() || now_us < running_->since_us) return {};
  const bool is_due = (now_us - running_->since_us) / 1000 >= static_cast<uint64_t>(threshold_ms);
  return is_due ? busy_text(running_->is_function) : std::string_view();
}

std::string_view ScriptGate::kill(bool is_function) {
  const std::lock_guard lock(mutex_);
  if (!running_) return "NOTBUSY No scripts in execution right now.";
  if (state_ != State::kWriting && running_->is_function != is_function) {
    return busy_text(running_->is_function);
  }
  State was = State::kReading;
  if (state_.compare_exchange_strong(was, State::kKilled) || was == State::kKilled) return {};
  return "UNKILLABLE Sorry the script already executed write commands against the dataset. You can "
         "either wait the script termination or kill the server in a hard way using the SHUTDOWN "
         "NOSAVE command.";
}

}  // namespace syntropy
