#include "server/services/scripts/script_attempt.h"

namespace syntropy {
namespace {

constexpr size_t kClosureBytes = 128;  // beside what it has copied

}  // namespace

void ScriptAttempt::once(std::function<void()> effect, size_t bytes) {
  if (mode == Mode::kFinal) return effect();
  if (mode == Mode::kRehearsal) return;
  effects_.push_back(std::move(effect));
  held_bytes_ += kClosureBytes + bytes;
}

void ScriptAttempt::count(ServerStats& to, size_t command, std::chrono::nanoseconds elapsed,
                          Outcome outcome) {
  if (mode == Mode::kFinal) to.record_command(*stats, command, elapsed, outcome);
  if (mode == Mode::kTentative) commands_.push_back({command, elapsed, outcome});
}

void ScriptAttempt::count(Stat stat, uint64_t amount) {
  if (mode == Mode::kFinal) stats->add(stat, amount);
  if (mode == Mode::kTentative) amounts_.emplace_back(stat, amount);
}

void ScriptAttempt::publish(std::function<void()> send, size_t bytes) {
  if (mode == Mode::kRehearsal) return;
  publications_.push_back(std::move(send));
  held_bytes_ += kClosureBytes + bytes;
}

void ScriptAttempt::finish(ServerStats& to) {
  for (const Counted& one : commands_) {
    to.record_command(*stats, one.command, one.elapsed, one.outcome);
  }
  for (const auto& [stat, amount] : amounts_) stats->add(stat, amount);
  for (const auto& effect : effects_) effect();
  for (const auto& send : publications_) send();
  discard();
}

void ScriptAttempt::discard() {
  commands_.clear();
  amounts_.clear();
  effects_.clear();
  publications_.clear();
  held_bytes_ = 0;
}

}  // namespace syntropy
