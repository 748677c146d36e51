// The one list of problems. INFO, `syntropy status`, the log, the metrics and the dashboard all show it.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/services/health/info_fields.h"
#include "server/services/health/problem_kinds.h"

namespace syntropy {

/// "critical", "warning", "notice" or "good".
std::string_view severity_name(Severity level);

struct HealthProblem {
  Severity level = Severity::kNotice;
  std::string kind;    // a stable name, such as "last-copy"
  std::string node;    // host:port of the node concerned; empty: the whole cluster, or a lone node
  std::string title;   // one sentence without its full stop
  std::string advice;  // sentences; the first is the next step
  uint64_t since_ms = 0;  // Unix time; 0: it has just begun

  static HealthProblem of(Severity level, ProblemName kind, std::string node, std::string title,
                          std::string advice) {
    return {level, kind.text(), std::move(node), std::move(title), std::move(advice)};
  }
  bool is_same(const HealthProblem& other) const {
    return kind == other.kind && node == other.node;
  }
  std::string text() const { return title + ". " + advice; }
};

/// What a node knows at one moment. The defaults describe a healthy lone node.
struct HealthFacts {
  struct Member {
    std::string address;
    std::string shard;   // equal for the members of one shard
    uint32_t slots = 0;  // that it owns
    bool failed = false;
    bool is_behind = false;  // a replica of this node that isn't connected, or hasn't caught up
    bool is_witness = false;
    std::string zone = {};           // empty: it has none
    bool has_stepped_aside = false;  // it last said that it is a primary that waits to be replaced
  };
  struct Replica {
    std::string address;
    uint64_t proof_age_s = 0;  // since it was proven equal
  };

  std::string address;              // empty unless this node is in a cluster and knows it
  std::string disk_error;           // not empty: writes are refused
  uint64_t disk_wait_ms = 0;        // DiskActivity::waiting_ms
  bool has_damaged_log = false;     // this start has dropped commits that may have been synced
  bool disk_full = false;           // its reserve is reached (disk_reserve.h)
  bool primary_has_room = false;    // this node is a replica, and its primary's disk is not full
  bool replica_disks_full = false;  // too few of its replicas have room for a write that adds data
  bool has_lost_deletions = false;  // of a site, under an older version
  bool sync_failed = false;
  bool snapshot_failed = false;
  bool write_stalled = false;
  bool tail_dropped = false;    // unsynced writes were lost before this start
  bool store_full = false;      // at its limit, with nothing to evict
  bool lacks_replicas = false;  // min-replicas-to-write
  std::string missing_quorum;   // the members for lack of which writes are refused; or empty
  uint64_t disk_recoveries = 0;
  uint64_t backup_age_s = 0;      // 0 also if there is no backup
  uint64_t max_backup_age_s = 0;  // 0: no limit
  uint64_t archive_stall_s = 0;   // for so long `backup-to` has saved nothing, as it should have
  std::string archive_error;      // why; empty: it isn't known
  std::optional<std::string>
      backup_loss;  // why backups are lost, or were just now; empty: it isn't known
  std::string
      unshared_archive;  // how this node knows that the members see different folders; or empty
  uint64_t store_bytes = 0;
  std::optional<uint64_t> free_bytes;
  uint64_t clients = 0;
  uint64_t max_clients = 0;       // 0: no limit
  uint64_t refused_drift_ms = 0;  // of the stamp that was furthest ahead; 0: none was refused
  bool loading = false;           // copies a redis-server, and serves no keys meanwhile
  bool copying = false;           // a replica in a cluster whose copy isn't complete
  std::string lost_primary;       // address of a primary that it should follow and doesn't
  std::string primary_refusal;    // why that primary doesn't serve this node; empty: unknown

  std::vector<Member> members;     // with this node; empty outside a cluster
  std::vector<Replica> replicas;   // of this node, if they have a proof
  bool forwards_requests = false;  // it is a member of a replica set, whose clients see no slots
  bool is_on_machine = false;      // it is a front, or one of its nodes
  bool has_place = true;           // false: it has seeds, and has yet to join or to found
  bool is_forming = false;         // its new shard has yet to get all the members that are declared
  bool is_joining = false;         // its site has yet to copy a peer
  bool cut_off = false;
  bool covered = true;  // Routing::covered
  std::vector<HealthProblem> of_seeds;
  std::vector<HealthProblem> of_sites;
  std::vector<HealthProblem> of_machines;
  std::optional<int64_t> certificate_life_s;    // until the first one expires; negative: it has
  std::vector<std::string> differing_settings;  // from those of its set, as "user ann"
  std::string eviction_refusal;  // why the limit of its options is not in force; or empty
  bool is_bus_confined = false;  // to loopback, for lack of a secret or TLS
  // How the node stands in its shard (server/cluster/standing.h).
  std::string unreached_primary;  // address of its primary, if it can't reach that; or empty
  std::string uncounted;  // why it doesn't count in the majority, as "is ..."; empty: it counts
  std::string old_id;     // its id before it lost its disk, if that still counts; or empty
  /// Of a primary whose shard would stop if one more member did.
  struct Margin {
    size_t members = 0;   // with a witness, hosted or not
    std::string missing;  // the names of those that don't follow
  };
  std::optional<Margin> no_margin;
  uint64_t proof_interval_s = 0;  // 0: replicas are not compared
  uint64_t repaired_rows = 0;
  uint64_t rollbacks = 0;               // entries with committed writes that the shard has lost
  uint64_t set_aside_entries = 0;       // of a primary
  uint64_t set_aside_transactions = 0;  // in those entries
  uint64_t set_aside_percent = 0;       // of their limit

  bool disk_hangs() const { return disk_wait_ms >= 2000; }
  /// Whether the node answers requests for keys.
  bool serving() const {
    const bool is_linked = !forwards_requests || unreached_primary.empty();
    return !loading && !is_joining && !cut_off && is_linked && covered && has_place;
  }
  /// /readyz: a write through this node can commit, and the next member of its shard may be stopped.
  /// If not, find_problems() has a critical problem.
  bool ready() const {
    const bool commits = serving() && disk_error.empty() && !disk_hangs() &&
                         unreached_primary.empty() && missing_quorum.empty();
    // A majority needs the room of the others. If the primary is full too, deletions must reach it.
    const bool lacks_room = disk_full && primary_has_room;
    return commits && !is_forming && !copying && !lacks_room && uncounted.empty() && old_id.empty();
  }
};

/// Of "host:port".
inline std::string host_of_address(const std::string& address) {
  return address.substr(0, address.rfind(':'));
}

/// The worst first. No two of them are is_same().
std::vector<HealthProblem> find_problems(const HealthFacts& facts);

/// From INFO problems. Empty also if `info` lacks that section.
std::vector<HealthProblem> read_problems(const InfoFields& info);

}  // namespace syntropy
