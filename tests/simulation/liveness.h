// LivenessCheck: while a majority of a shard's members is sound and connected, a write commits within five
// node timeouts, whatever else is in progress.
//
//   sound       the process runs, its disk works and is quick, no node has forgotten it, and it has caught
//               up after a loss (impairments.h)
//   connected   each two of them reach each other both ways, quickly and without lost messages; while DNS
//               is down, only nodes that have kept their addresses and their disks do
//
// The same members must be so for the whole time. In a cluster, that is asked of all shards together,
// because a node refuses requests while any slot has no owner. Beside a witness, the majority needs the
// data nodes that docs/replica-set.md names. A shard that becomes strict needs all its members.
// TAKEOVER may leave a primary as the only member. It is then the majority, until it has added the others.
//
// In merge mode, two things hold up writes that ask for a majority, and no others: a node finishes a spool
// that its new primary lacks (docs/internals/large-values.md), or the primary serves on without its members.
//
// No protocol is live if each new primary fails at once. So the time begins anew when a fault hits a primary.
//
// The check sends its own writes, which ask for a majority. A commit that needs a sync of a slow disk
// doesn't count: a primary with such a disk must hand over. Each write has a key of its own, so no later
// write hides its loss from the ledger. While disks are down to their reserve, deletions must commit. Writes
// that add data must too, if the sound majority has room. Their time begins anew when a disk reaches it.
//
// Thread safety: none.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/request_path.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class LivenessCheck {
 public:
  static constexpr TimeMs kNodeTimeouts = 5;
  /// A disk is sound up to the first delay of its syncs. From the second on, its primary hands over.
  static constexpr TimeMs kQuickSyncMs = 50;
  static constexpr TimeMs kSlowSyncMs = 1500;

  explicit LivenessCheck(World& world) : world_(world) {}

  static void add_slots(std::set<uint16_t>* slots);
  /// Writes and checks from now on, as long as the world is troubled.
  void begin();

  using NodeBits = uint32_t;  // bit i: node i
  enum class Writes : uint8_t { kAny, kAdding };
  /// The nodes that had to commit such writes. After begin(), while the world is troubled. 0: there are none.
  NodeBits sound_majority_since(TimeMs since, Writes writes = Writes::kAny);

 private:
  struct Probe {
    std::string tag;  // of its keys
    TimeMs committed_at = 0;
    TimeMs added_at = 0;                 // when the last write committed that was no deletion
    std::vector<std::string> keys = {};  // that it has written, and not deleted
  };

  void look();
  void note_faults();
  void note_roles();
  bool serves_without_majority(SimNode& primary);
  bool is_sound(SimNode& node);
  bool is_connected(const SimNode& from, const SimNode& to);
  bool has_majorities(NodeBits nodes);
  bool can_commit_with_witness(SimNode& data_node);
  void write_all();
  void write(Probe& probe, const Admitted& request, bool deletes);
  void note_commit(Probe& probe, SimNode& node, bool deletes, TimeMs sent_at);
  TimeMs limit_ms() const { return kNodeTimeouts * world_.mix().node_timeout_ms; }

  World& world_;
  std::vector<Probe> probes_;
  uint64_t writes_ = 0;
  /// By two nodes: when they were last seen apart. By a node and itself: when it was not sound.
  std::vector<std::vector<TimeMs>> faulty_at_;
  TimeMs looked_at_ = 0;
  NodeBits primaries_ = 0;      // at the last look
  TimeMs serves_alone_at_ = 0;  // when a primary last did so in merge mode, or was all of its shard
  TimeMs primary_hit_at_ = 0;   // when a fault has begun at a primary
  TimeMs switching_at_ = 0;     // when a shard was last seen on its way to strict mode
  TimeMs former_id_at_ = 0;     // when a primary last counted one of Past::former_ids
  std::array<TimeMs, 2>
      lacking_at_{};  // by data node: when it could not go on with only the witness
  std::vector<TimeMs> at_reserve_at_;  // by node: when its disk was last down to its reserve
  TimeMs reserve_reached_at_ = 0;      // when a disk last came down to it
  TimeMs faultless_at_ = 0;            // when all nodes were last sound and connected
};

}  // namespace syntropy::testing
