// DiskTrouble: disks of a simulation fail, are slow, lose a file, or are replaced by older or empty ones.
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

  // Kinds of trouble. Each draws the node that it hits.
  void fail_disk();
  void slow_disk();
  void old_disk();
  void empty_disk();
  void lost_file();

  /// Now and then copies a node's disk, which old_disk() and lost_file() bring back.
  void keep_copy();

 private:
  struct OlderDisk {
    std::unique_ptr<MemoryDisk> disk;  // null: there is none
    LogPosition position;              // where the log stood
  };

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
