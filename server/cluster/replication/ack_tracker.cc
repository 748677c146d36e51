#include "server/cluster/replication/ack_tracker.h"

#include <algorithm>
#include <cassert>
#include <functional>

namespace syntropy {

void AckTracker::acknowledged(ReplicaKey replica, uint64_t offset, TimeMs progress_until) {
  replicas_[replica] = {offset, progress_until};
  meet();
}

void AckTracker::remove(ReplicaKey replica) { replicas_.erase(replica); }

void AckTracker::set_commit_point(const CommitPoint& point) {
  point_ = point;
  meet();
}

AckTracker::Token AckTracker::wait(uint64_t offset, size_t needed, TimeMs deadline) {
  return add({offset, {.replicas = needed}, deadline});
}

AckTracker::Token AckTracker::wait(uint64_t offset, WriteAcks acks, TimeMs deadline,
                                   TimeMs stall_timeout_ms) {
  assert(acks != WriteAcks::kOne);
  return add({offset, {.acks = acks}, deadline, stall_timeout_ms});
}

AckTracker::Token AckTracker::add(const Wait& wait) {
  const Token token = ++last_token_;
  waits_[token] = wait;
  by_offset_[wait.need].insert({wait.offset, token});
  if (wait.deadline != UINT64_MAX) by_deadline_.insert({wait.deadline, token});
  if (reached(wait.need) >= wait.offset) finish(token, true);
  return token;
}

std::optional<uint64_t> AckTracker::reached(const Need& need) const {
  if (need.acks != WriteAcks::kOne) return point_.of(need.acks);
  if (need.replicas == 0) return UINT64_MAX;
  if (need.replicas > replicas_.size()) return std::nullopt;
  std::vector<uint64_t> offsets;
  offsets.reserve(replicas_.size());
  for (const auto& [key, replica] : replicas_) offsets.push_back(replica.offset);
  std::sort(offsets.begin(), offsets.end(), std::greater<>());
  return offsets[need.replicas - 1];
}

void AckTracker::cancel(Token token) {
  const auto at = waits_.find(token);
  if (at == waits_.end()) return;
  const auto same = by_offset_.find(at->second.need);
  same->second.erase({at->second.offset, token});
  if (same->second.empty()) by_offset_.erase(same);
  by_deadline_.erase({at->second.deadline, token});
  waits_.erase(at);
}

void AckTracker::finish(Token token, bool met) {
  outcomes_.push_back({token, met, replicas_at(waits_.at(token).offset)});
  cancel(token);
}

void AckTracker::meet() {
  std::vector<Token> met;
  for (const auto& [need, waits] : by_offset_) {
    const std::optional<uint64_t> up_to = reached(need);
    for (const auto& [offset, token] : waits) {
      if (up_to < offset) break;
      met.push_back(token);
    }
  }
  for (const Token token : met) finish(token, true);
}

TimeMs AckTracker::stall_deadline(const Wait& wait) const {
  TimeMs progress_until = 0;
  for (const auto& [key, replica] : replicas_) {
    if (replica.offset < wait.offset)
      progress_until = std::max(progress_until, replica.progress_until);
  }
  if (progress_until == 0 || wait.stall_timeout_ms == 0) return 0;
  return progress_until + wait.stall_timeout_ms;
}

void AckTracker::tick(TimeMs now) {
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= now) {
    const Token token = by_deadline_.begin()->second;
    Wait& wait = waits_.at(token);
    if (const TimeMs deadline = stall_deadline(wait); deadline > now) {
      by_deadline_.erase(by_deadline_.begin());
      wait.deadline = deadline;
      by_deadline_.insert({deadline, token});
    } else {
      finish(token, false);
    }
  }
}

void AckTracker::fail_all() {
  while (!waits_.empty()) finish(waits_.begin()->first, false);
}

void AckTracker::fail_commits() {
  std::vector<Token> failed;
  for (const auto& [token, wait] : waits_) {
    if (wait.need.acks != WriteAcks::kOne) failed.push_back(token);
  }
  for (const Token token : failed) finish(token, false);
}

TimeMs AckTracker::next_deadline() const {
  return by_deadline_.empty() ? UINT64_MAX : by_deadline_.begin()->first;
}

size_t AckTracker::replicas_at(uint64_t offset) const {
  return static_cast<size_t>(
      std::count_if(replicas_.begin(), replicas_.end(),
                    [&](const auto& replica) { return replica.second.offset >= offset; }));
}

}  // namespace syntropy
