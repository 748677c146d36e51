// MemberNode: a shard's member without its protocol: a dispatcher and a MemberKeyspace over a MemoryDisk. The
// test carries the log from node to node, and says what is committed.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "storage/keyspace/follow/member_keyspace.h"
#include "tests/server/test_node.h"
#include "tests/support/memory_disk.h"

namespace syntropy::testing {

/// What the listeners of a keyspace were told.
struct HeardChanges final : CommitListener {
  void committed(const CommitView& commit, bool written) override;

  std::vector<std::string> events;  // name and key
  std::set<std::string> changed;
  std::set<std::string> filled;
  bool rearranged = false;
};

class MemberNode {
 public:
  /// A follower with an empty log, on which a few elements are many. Nodes need different seeds.
  explicit MemberNode(uint64_t seed, size_t row_cache_bytes = size_t{1} << 20);
  ~MemberNode();

  Keyspace& keyspace();
  MemberKeyspace& member();
  CommitLog& log() { return member().log(); }
  LogState state() { return member().state(); }
  Engine& engine() { return disk_.engine(); }
  ManualClock& clock() { return services_.clock; }
  /// Since the last start.
  HeardChanges& heard();

  /// The reply. While the request waits for a key, spools are applied. "waits": nothing lets it go on.
  std::string ask(const std::vector<std::string>& words);
  /// One step of a pending spool. False: there is nothing to do.
  bool step_spool();
  /// Drops from the tables all that the purge policy may let go.
  void compact();

  void lead();
  /// Appends and syncs the leader's log up to `offset`.
  void receive(MemberNode& leader, uint64_t offset);
  /// Applies all up to there.
  void commit(uint64_t offset);
  /// Both, with the leader's whole log, which the leader then counts as committed too.
  void catch_up(MemberNode& leader);
  /// Between begin_install() and finish_install(): makes the records those of the leader.
  void copy_records(MemberNode& leader);
  /// After the end of the process, or a loss of power. The node is a follower then.
  void restart(bool loses_power);

 private:
  struct Process;

  void start();
  std::string exchange(Session& session, std::string_view bytes);

  SeededRandom random_;
  const size_t row_cache_bytes_;
  TestServices services_;  // all but its store
  PurgePolicy purge_{PurgePolicy::Mode::kImmediate};
  MemoryDisk disk_;
  std::unique_ptr<Process> process_;
};

}  // namespace syntropy::testing
