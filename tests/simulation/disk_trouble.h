// DiskTrouble: disks of a simulation fail, fill up, are slow or hang. They lose a file or a part of the log,
// or are replaced by older or empty ones.
//
// Thread safety: none.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "tests/simulation/process_trouble.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class DiskTrouble {
 public:
  DiskTrouble(World& world, ProcessTrouble& processes)
      : world_(world), processes_(processes), copies_(world.nodes().size()) {}

  /// How a disk loses writes.
  enum class Loss : uint8_t { kOldCopy, kEmptied, kLostFile, kFlippedBit, kCutLog };

  // Kinds of trouble. Each draws the node that it hits.
  void fail_disk();
  /// No byte is left.
  void fill_disk();
  /// Only writes that add data are refused.
  void reach_reserve();
  void slow_disk();
  void hang_disk(DiskHang hang);
  /// In half of the cases, the writes are some that only a bare majority has.
  void lose_writes(Loss loss);

  /// Kills the node, and changes its disk. The caller starts it. False: nothing has happened, because
  /// nobody could bring this node or its shard back.
  bool lose_writes_of(SimNode& node, Loss loss);
  /// No disk is full, slow or hung any more.
  void repair();
  /// Now and then copies a node's disk, which some losses bring back.
  void keep_copy();

 private:
  struct OlderDisk {
    std::unique_ptr<MemoryDisk> disk;  // null: there is none
    LogPosition position;              // where the log stood
  };

  void lose_writes_of_bare_majority(SimNode& node, Loss loss);
  std::vector<SimNode*> one_or_all(uint64_t all_one_in);
  void empty_disk(SimNode& node);
  bool may_lose(SimNode& node, Loss loss);
  bool change_disk(SimNode& node, Loss loss);
  bool lose_file(SimNode& node);
  void damage_log(SimNode& node, LogDamage damage);
  bool has_last_copy(SimNode& node);
  bool is_known(const SimNode& node) const;
  uint64_t claim_known_of(const NodeId& node);
  void disk_changed(const SimNode& node);

  World& world_;
  ProcessTrouble& processes_;
  std::vector<OlderDisk> copies_;   // by node
  std::set<size_t> changed_disks_;  // nodes whose disk was replaced or salvaged
};

}  // namespace syntropy::testing
