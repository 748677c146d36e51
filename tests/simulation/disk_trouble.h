// DiskTrouble: disks of a simulation fail, fill up, are slow or hang. They lose a file or a part of the log,
// or are replaced by older or empty ones.
//
// Thread safety: none.
#pragma once

#include <memory>
#include <vector>

#include "tests/simulation/process_trouble.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

/// How a disk loses writes.
enum class DiskLoss : uint8_t { kOldCopy, kEmptied, kLostFile, kFlippedBit, kCutLog };

class DiskTrouble {
 public:
  DiskTrouble(World& world, ProcessTrouble& processes)
      : world_(world), processes_(processes), copies_(world.nodes().size()) {}

  // Kinds of trouble. Each draws the node that it hits.
  void fail_disk();
  /// No byte is left.
  void fill_disk();
  /// Only writes that add data are refused.
  void reach_reserve();
  void slow_disk();
  void hang_disk(DiskHang hang);
  /// In half of the cases, the writes are some that only a bare majority has.
  void lose_writes(DiskLoss loss);

  /// Kills the node, and changes its disk. The caller starts it. False: nothing has happened, because
  /// nobody could bring this node or its shard back.
  bool lose_writes_of(SimNode& node, DiskLoss loss);
  /// Kills the node, which comes back with an empty folder and a new id. The caller starts it.
  void lose_for_good(SimNode& node);
  /// No disk is full, slow or hung any more.
  void repair();
  /// Now and then copies a node's disk, which some losses bring back.
  void keep_copy();

 private:
  void lose_writes_of_bare_majority(SimNode& node, DiskLoss loss);
  std::vector<SimNode*> one_or_all(uint64_t all_one_in);
  void empty_disk(SimNode& node);
  bool may_lose(SimNode& node, DiskLoss loss);
  void change_disk(SimNode& node, DiskLoss loss);
  void lose_file(SimNode& node);
  void damage_log(SimNode& node, LogDamage damage);
  bool has_last_copy(SimNode& node);
  bool is_known(const SimNode& node) const;
  uint64_t claim_known_of(const NodeId& node);
  void note_loss(const SimNode& node);
  void give_new_folder(SimNode& node);

  World& world_;
  ProcessTrouble& processes_;
  std::vector<std::unique_ptr<MemoryDisk>> copies_;  // by node; null: there is none
};

}  // namespace syntropy::testing
