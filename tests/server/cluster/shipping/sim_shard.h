// SimShard: members that run the real Driver on real engines, in virtual time, and what must hold among them.
//
// Its elections stand in for those of membership/shard/. Each is one step, in which the members in reach promise a new
// term, and vote unless their logs are ahead of the candidate's. Nobody is told of a leader unless a test does that, so
// a former leader goes on.
//
// Each write puts a key of its own and the key "last", and changes a few shared keys. So the writes form a tree, and
// the value of "last" says which records a store must have. These are checked all the time:
//
//   1. The committed writes form one chain, and a majority had synced each of them when it was committed.
//   2. A leader has all writes that were committed in earlier terms.
//   3. A follower that lets a read go on shows the records of a committed write.
//   4. A member's tables have no write that is not committed, except while it installs a snapshot. A snapshot has
//      such writes only if its primary has waited in vain for their commit.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/server/cluster/shipping/sim_member.h"

namespace syntropy::shipping {

struct ShardSetting {
  size_t members = 3;
  uint64_t buffer_bytes = 8192;
  uint64_t backlog_bytes = uint64_t{1} << 20;
  /// Clients are answered as soon as the leader has synced their writes, so tails are set aside.
  bool replies_early = false;
  Options options = {.window_bytes = 4096,
                     .message_bytes = 1024,
                     .replay_bytes = 1024,
                     .max_replay_lag_bytes = 8192,
                     .read_timeout_ms = 100,
                     .snapshot_commit_timeout_ms = 100,
                     .heartbeat_ms = 100,
                     .timeout_ms = 500,
                     .retry_ms = 20,
                     .backoff_min_ms = 5,
                     .backoff_max_ms = 50};
};

class SimShard {
 public:
  /// Counts from 1. 0 stands for the empty store.
  using WriteId = size_t;

  struct Member {
    NodeId id;
    std::string host;
    std::unique_ptr<testing::MemoryDisk> disk;
    DiskPace pace = {};
    Term promised = 0;                         // it outlasts the process
    std::unique_ptr<SimProcess> process = {};  // null: it is down
    std::optional<size_t> primary = {};        // that it follows
    LogPosition synced_at_end = {};            // of its last process

    CommitLog& log() const { return *disk->engine().log(); }
    LogState state() const { return log().state(); }
    const Driver& driver() const { return process->driver(); }
    bool is_leading() const { return process && driver().leading(); }
    bool is_following() const;
  };

  /// All members run, and have no role.
  SimShard(uint64_t seed, const ShardSetting& setting);
  ~SimShard();

  MemoryNetwork& network() { return network_; }
  Random& random() { return network_.random(); }
  size_t size() const { return members_.size(); }
  Member& operator[](size_t index) { return members_[index]; }
  void run(TimeMs ms) { network_.run_until(network_.now() + ms); }
  bool run_until(const std::function<bool()>& is_done, TimeMs max_ms = 5000) {
    return network_.run_until(is_done, network_.now() + max_ms);
  }

  // --- processes and links -------------------------------------------------------------------------

  void start(size_t index);
  void kill(size_t index);
  /// `keeps_unsynced`: a random part of what was not synced stays.
  void lose_power(size_t index, bool keeps_unsynced = true);
  /// In both directions.
  void cut(size_t a, size_t b);
  void isolate(size_t index);
  void heal();
  bool is_in_reach(size_t a, size_t b) const;

  // --- roles ---------------------------------------------------------------------------------------

  /// Returns whether a majority has voted for the candidate, which then leads.
  bool elect(size_t candidate);
  /// The member follows that node, and promises its term if it has none above.
  void follow(size_t index, size_t primary);
  /// elect(), then all running members in reach follow. Returns once they do.
  bool lead_all(size_t leader);
  /// The last winner of an election, if it runs and still leads that term.
  std::optional<size_t> leader() const;

  // --- clients -------------------------------------------------------------------------------------

  /// nullopt: the store has refused it.
  std::optional<WriteId> write(size_t index, size_t value_bytes = 20);
  bool is_acknowledged(WriteId id) const { return writes_[id].is_acknowledged; }
  bool shows(size_t index, WriteId id);
  /// Reads at a follower through Driver::await_read(), and checks that it sees what the follower had synced.
  void read(size_t index);
  /// The keys that primaries have set aside, and the key of a write.
  const std::set<std::string, std::less<>>& set_aside() const { return set_aside_; }
  static std::string key_of(WriteId id) { return "write " + std::to_string(id); }
  /// Lets the primaries refuse to set rows aside.
  void set_has_room_aside(bool has_room) { has_room_aside_ = has_room; }

  // --- results -------------------------------------------------------------------------------------

  /// Whether all members run, have applied all of the leader's log, and know it to be committed.
  bool is_level();
  /// For a shard that is level: no write that a client was told of is lost, and records and logs are the same.
  void check_end();
  /// The first thing that has gone wrong. Empty: nothing has.
  const std::string& violation() const { return violation_; }
  uint64_t installs() const { return installs_; }
  uint64_t acknowledged() const { return acknowledged_; }
  /// How many notes of the drivers have had that text.
  size_t notes_with(std::string_view text) const;

 private:
  struct Write {
    WriteId parent = 0;
    LogPoint end = {};
    std::map<std::string, std::optional<std::string>> changes = {};
    Term committed_in = 0;  // 0: it is not known to be committed
    bool is_acknowledged = false;
    bool is_answered_early = false;
    bool is_in_early_snapshot = false;  // see check 4
  };
  struct Freeze {
    TimeMs at = 0;
    WriteId last = 0;
  };

  void end_process(size_t index);
  void tend();
  void set_shard(size_t index);
  void expect(bool holds, std::string_view what, size_t index);
  WriteId last_of(Engine& engine) const;
  Records records_after(WriteId id) const;
  bool is_safe(WriteId id) const;
  bool has_synced(const Member& member, const LogPoint& point) const;

  void on_settled(size_t index);
  void on_committed(size_t index, const CommitPoint& point);
  void on_install(size_t index, const LogPosition& position);
  void check_member(size_t index);
  void check_logs(size_t leader, size_t index);

  const ShardSetting setting_;
  MemoryNetwork network_;
  std::vector<Member> members_;
  std::set<std::pair<size_t, size_t>> cuts_;
  Term last_term_ = 0;
  std::optional<size_t> leader_;
  Term leader_term_ = 0;

  std::vector<Write> writes_ = {Write{}};
  WriteId last_committed_ = 0;
  std::map<std::pair<LineageId, uint64_t>, Freeze> freezes_;  // the first at each point
  std::set<std::string, std::less<>> set_aside_;
  bool has_room_aside_ = true;
  std::vector<std::string> notes_;
  std::string violation_;
  uint64_t installs_ = 0;
  uint64_t acknowledged_ = 0;
};

}  // namespace syntropy::shipping
