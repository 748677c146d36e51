// HealthBoard: what a node remembers of its recent past: since when each problem exists, events, and load. It is bounded, and a restart empties it.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "membership/base/node_id.h"
#include "server/services/health/archive_board.h"
#include "server/services/health/deletion_watch.h"
#include "server/services/health/machine_board.h"
#include "server/services/health/problems.h"
#include "server/services/health/slot_rates.h"

namespace syntropy {

struct HealthEvent {
  uint64_t at_ms = 0;  // Unix time
  Severity level = Severity::kNotice;
  std::string text;
};

class HealthBoard {
 public:
  static constexpr size_t kMostEvents = 50;
  static constexpr size_t kMostSamples = 180;
  static constexpr uint64_t kSampleMs = 5000;

  /// A member's place in the cluster.
  struct Place {
    std::string address;
    NodeId shard;  // the primary that leads its shard
    uint32_t slots = 0;
  };
  using Places = std::map<NodeId, Place>;

  struct Recent {
    std::deque<HealthEvent> events;  // the oldest first
    std::deque<uint64_t> ops_per_s;  // one for each kSampleMs, the oldest first
    // The 99th percentiles of the last minute. 0: there were no such calls.
    uint64_t command_p99_us = 0;
    uint64_t write_wait_p99_us = 0;
  };

  /// Takes the current list. Returns the events that it adds: a problem is reported once it is in two lists in a row, and again when it ends.
  std::vector<HealthEvent> note_problems(std::vector<HealthProblem> problems, uint64_t wall_ms);
  /// Adds events for members that came, left, were promoted or got slots.
  void note_places(Places places, uint64_t wall_ms);
  /// `commands`: the total so far. Call it more often than every kSampleMs.
  void note_commands(uint64_t commands, uint64_t monotonic_ms);
  void note_latencies(uint64_t command_p99_us, uint64_t write_wait_p99_us);
  void note_event(HealthEvent event);

  /// Unix time at which the problem was first noted; 0 if it wasn't.
  uint64_t since_ms(const HealthProblem& problem) const;
  /// The primary that leads the member's shard; the member itself if that isn't known.
  NodeId shard_of(const NodeId& member) const;
  Recent recent() const;
  SlotRates& slot_rates() { return slot_rates_; }
  ArchiveBoard& archive() { return archive_; }
  MachineBoard& machines() { return machines_; }
  DeletionWatch& deletions() { return deletions_; }
  /// Unix time of the newest moment that a backup holds. 0: this node knows of none.
  uint64_t last_backup_ms() const { return last_backup_ms_; }
  void set_last_backup_ms(uint64_t time_ms) { last_backup_ms_ = time_ms; }
  /// Nothing if this node knows of no backup.
  std::optional<uint64_t> backup_age_s(uint64_t wall_ms) const {
    const uint64_t time_ms = last_backup_ms_;
    if (time_ms == 0) return std::nullopt;
    return wall_ms > time_ms ? (wall_ms - time_ms) / 1000 : 0;
  }

 private:
  struct Noted {
    HealthProblem problem;
    bool reported = false;
  };
  static const Noted* find(const std::vector<Noted>& list, const HealthProblem& problem);
  void add(HealthEvent event);

  SlotRates slot_rates_;
  ArchiveBoard archive_;
  MachineBoard machines_;
  DeletionWatch deletions_;
  std::atomic<uint64_t> last_backup_ms_ = 0;
  mutable std::mutex mutex_;  // guards all below
  std::vector<Noted> problems_;
  Places places_;
  Recent recent_;
  uint64_t sampled_ms_ = 0;
  uint64_t commands_ = 0;
};

}  // namespace syntropy
