#include "server/services/health/health_board.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/base/slot.h"

namespace syntropy {

const HealthBoard::Noted* HealthBoard::find(const std::vector<Noted>& list,
                                            const HealthProblem& problem) {
  for (const Noted& noted : list) {
    if (noted.problem.is_same(problem)) return &noted;
  }
  return nullptr;
}

void HealthBoard::add(HealthEvent event) {
  recent_.events.push_back(std::move(event));
  if (recent_.events.size() > kMostEvents) recent_.events.pop_front();
}

std::vector<HealthEvent> HealthBoard::note_problems(std::vector<HealthProblem> problems,
                                                    uint64_t wall_ms) {
  const std::lock_guard lock(mutex_);
  std::vector<HealthEvent> events;
  std::vector<Noted> next;
  for (HealthProblem& problem : problems) {
    const Noted* const known = find(problems_, problem);
    problem.since_ms = known != nullptr ? known->problem.since_ms : wall_ms;
    if (known != nullptr && !known->reported)
      events.push_back({problem.since_ms, problem.level, problem.text()});
    next.push_back({std::move(problem), known != nullptr});
  }
  for (const Noted& old : problems_) {
    if (!old.reported || find(next, old.problem) != nullptr) continue;
    // A problem that has turned into another one is not resolved.
    const auto replaces = [&](const Noted& now) {
      return !now.reported && now.problem.node == old.problem.node &&
             now.problem.level != Severity::kNotice;
    };
    if (std::any_of(next.begin(), next.end(), replaces)) continue;
    events.push_back({wall_ms, Severity::kGood, "Resolved: " + old.problem.title + "."});
  }
  problems_ = std::move(next);
  for (const HealthEvent& event : events) add(event);
  return events;
}

void HealthBoard::note_places(Places places, uint64_t wall_ms) {
  const std::lock_guard lock(mutex_);
  const Places before = std::exchange(places_, std::move(places));
  if (before.empty()) return;
  for (const auto& [id, place] : places_) {
    const auto old = before.find(id);
    if (place.address.empty()) continue;
    if (old == before.end()) {
      // To a node that joins, all the others are new.
      if (before.size() > 1) add({wall_ms, Severity::kNotice, place.address + " has joined."});
    } else if (old->second.shard != id && place.shard == id) {
      add({wall_ms, Severity::kWarning, place.address + " became a primary."});
    } else if (place.slots > old->second.slots && place.slots < kSlotCount) {
      add({wall_ms, Severity::kNotice,
           fmt::format("{} now owns {} slots.", place.address, place.slots)});
    }
  }
  for (const auto& [id, place] : before) {
    if (places_.contains(id) || place.address.empty()) continue;
    add({wall_ms, Severity::kNotice, place.address + " has left."});
  }
}

void HealthBoard::note_commands(uint64_t commands, uint64_t monotonic_ms) {
  const std::lock_guard lock(mutex_);
  if (monotonic_ms / kSampleMs == sampled_ms_ / kSampleMs) return;
  if (sampled_ms_ != 0) {
    const uint64_t added = commands - (commands < commands_ ? 0 : commands_);
    recent_.ops_per_s.push_back(added * 1000 / (monotonic_ms - sampled_ms_));
    if (recent_.ops_per_s.size() > kMostSamples) recent_.ops_per_s.pop_front();
  }
  sampled_ms_ = monotonic_ms;
  commands_ = commands;
}

void HealthBoard::note_latencies(uint64_t command_p99_us, uint64_t write_wait_p99_us) {
  const std::lock_guard lock(mutex_);
  recent_.command_p99_us = command_p99_us;
  recent_.write_wait_p99_us = write_wait_p99_us;
}

void HealthBoard::note_event(HealthEvent event) {
  const std::lock_guard lock(mutex_);
  add(std::move(event));
}

uint64_t HealthBoard::since_ms(const HealthProblem& problem) const {
  const std::lock_guard lock(mutex_);
  const Noted* const known = find(problems_, problem);
  return known == nullptr ? 0 : known->problem.since_ms;
}

NodeId HealthBoard::shard_of(const NodeId& member) const {
  const std::lock_guard lock(mutex_);
  const auto place = places_.find(member);
  return place == places_.end() ? member : place->second.shard;
}

HealthBoard::Recent HealthBoard::recent() const {
  const std::lock_guard lock(mutex_);
  return recent_;
}

}  // namespace syntropy
