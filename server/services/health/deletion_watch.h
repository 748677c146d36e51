// DeletionWatch: notices mass deletions, so that an operator can restore the moment before.
//
// It is a mass deletion if the number of keys falls by at least kMinKeys and a tenth within kWindowMs.
// Keys that expire, are evicted, are flushed or move to another shard don't count.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <span>
#include <string>

namespace syntropy {

struct MassDeletion {
  uint64_t before_ms = 0;  // Unix time at which the keys were still there; 0: there was none
  uint64_t keys = 0;       // by how many the keys have fallen so far
};

/// "flush of database 3", or "flush of 16 databases". `databases` is not empty.
std::string flush_name(std::span<const uint16_t> databases);

class DeletionWatch {
 public:
  static constexpr uint64_t kMinKeys = 1000;
  static constexpr uint64_t kWindowMs = 60'000;

  struct Sample {
    uint64_t wall_ms = 0;
    uint64_t keys = 0;
    uint64_t lapsed = 0;  // keys that have expired or were evicted, so far
    uint32_t slots = 0;   // that the node owns; 0 on a replica
  };

  /// Call it about once a second. Returns a mass deletion when it is first noticed.
  std::optional<MassDeletion> note(const Sample& sample);
  /// What the keys have fallen by now is no mass deletion. Call it before and after a flush.
  void excuse();
  MassDeletion last_mass_deletion() const;

 private:
  struct Level {
    uint64_t wall_ms;
    uint64_t keys;
    uint64_t with_lapsed;
  };

  mutable std::mutex mutex_;  // guards all below
  Sample last_;
  std::deque<Level> peaks_;  // of the window: each is above all later levels
  int excused_samples_ = 0;
  bool is_falling_ = false;
  bool is_reported_ = false;
  uint64_t quiet_until_ms_ = 0;  // the rows of slots that have left are being removed
  uint64_t fallen_from_ = 0;
  MassDeletion found_;
};

}  // namespace syntropy
