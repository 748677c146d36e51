// Mix: what one seed of the simulation is made of. Each seed draws its own (swarm testing: Groce et al.,
// ISSTA 2012), so features and faults meet alone as well as together.
//
// No feature needs a flag. A Narrowing only fixes a part of what would be drawn.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/base/entry.h"
#include "storage/engine/durability.h"

namespace syntropy::testing {

enum class Layout : uint8_t {
  kSet,           // a replica set that forms by its seeds
  kCluster,       // shards whose primaries elect
  kFewPrimaries,  // one or two shards, which elect by themselves
};

/// A kind of fault, or of an operator's act. Troubles::cause() says what each does.
enum class Trouble : uint8_t {
  kKill,
  kLosePower,
  kLoseAllPower,
  kStopProcess,
  kDieUnheard,
  kFailDisk,
  kFillDisk,
  kReachReserve,
  kSlowDisk,
  kHangDisk,
  kFreezeDisk,
  kOldDisk,
  kEmptyDisk,
  kLostFile,
  kFlipBit,
  kCutLog,
  kPartition,
  kIsolate,
  kOneWay,
  kBridge,
  kCutLink,
  kSlowLinks,
  kMessageTrouble,
  kFailResolver,
  kSetClocks,
  kGlitchClock,
  kFailOver,
  kFailOverAfterLongWrite,
  kFailOverToFilled,
  kForgetAndMeet,
  kMoveSlots,
  kRecover,
  kRepair,
};

/// Such as "hang-disk".
std::string_view trouble_name(Trouble trouble);
/// Unset: no trouble has that name.
std::optional<Trouble> parse_trouble(std::string_view name);
/// All names, with commas.
std::string trouble_names();

inline constexpr size_t kMaxShardSize = 5;

/// Each field that is unset, false, 0 or empty is left to the seed.
struct Narrowing {
  std::optional<Layout> layout = {};
  size_t shard_size = 0;        // the data nodes of each shard; at most kMaxShardSize
  bool witness = false;         // implies a set
  bool was_standalone = false;  // implies a set
  bool long_writes = false;
  bool long_rows = false;
  bool patches = false;
  bool feeds = false;
  bool early_replies = false;
  bool flushes = false;
  bool moves = false;  // slots move all the time; implies a cluster
  bool disks = false;  // writes and syncs fail often
  bool machines =
      false;  // the mix has no nodes, because machines start them (machines/machine_simulation.h)
  std::vector<Trouble> troubles = {};  // only these kinds, as far as the layout has them

  bool operator==(const Narrowing&) const = default;
};

struct Mix {
  Layout layout = Layout::kSet;
  bool witness = false;         // the last of a set's three members is one
  bool was_standalone = false;  // a set's first member has values from before
  bool names = false;           // the nodes announce host names
  /// The nodes of each shard. Node i begins as the primary of shard i, and the replicas follow in the
  /// order of their shards.
  std::vector<size_t> shard_sizes;

  TimeMs node_timeout_ms = 0;
  TimeMs replication_timeout_ms = 0;
  SyncPolicy sync = SyncPolicy::kAlways;
  uint64_t backlog_bytes = 0;
  std::optional<size_t>
      row_elements;  // a collection with more is spread; unset: the server's limit

  TimeMs pause_factor = 1;  // clients pause so many times longer than in the busiest seeds
  size_t max_value_bytes = 0;
  size_t long_write_elements = 0;  // 0: no client writes through spools
  TimeMs spool_step_ms = 0;        // to apply one chunk of a spool, which has two elements
  bool long_rows = false;          // the rows of hashes are long enough to change in place
  bool patches = false;  // clients change small parts of rows and documents, and keys change shape
  bool feeds = false;    // all changes are recorded (feed_clients.h)
  bool early_replies = false;  // some clients have write-acks 1 (early_clients.h)
  bool flushes = false;
  bool quiet_shards = false;  // most shards have few writes

  std::vector<Trouble> troubles;  // a kind that is listed twice strikes twice as often
  /// So many strikes of 100 begin a *spell*: their fault stands, and no other comes, for longer than a
  /// shard may be without a commit (liveness.h).
  uint64_t spell_percent = 0;

  bool is_set() const { return layout == Layout::kSet; }
  bool has_long_writes() const { return long_write_elements != 0; }
  size_t shards() const { return shard_sizes.size(); }
  size_t nodes() const;
  /// In which that node begins.
  size_t shard_of(size_t node) const;
  /// Of the shard in which that node begins, itself included.
  size_t data_nodes_beside(size_t node) const {
    return shard_sizes[shard_of(node)] - (witness ? 1 : 0);
  }
  /// One line.
  std::string text() const;
};

Mix draw_mix(uint64_t seed, const Narrowing& narrowing);

}  // namespace syntropy::testing
