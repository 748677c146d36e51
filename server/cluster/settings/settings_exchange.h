// SettingsExchange: how the nodes come to hold the same SettingTable, and how a node learns that they do.
//
//   1. A node *asks* another one with the digest of its table, and the number of its *round*.
//   2. The other node answers with its own digest. If that differs, its table goes ahead of the answer.
//   3. If the digests still differ, the first node sends its table, and asks again.
//   4. An answer with an equal digest means that the two nodes *agree* in that round. The answer also says
//      whether the table is stored. If it isn't, another answer follows when it is.
//
// Each node asks one other node every second. A member of a replica set asks all others after each change.
// There, a command's change is acknowledged once a majority has stored it. A member is *current* once a
// majority has agreed, after its start and whenever a primary comes into its reach, be that itself. Two
// majorities share a member, so a current member has every change that was acknowledged before.
//
//   message := "?" 0x00 state / "a" state / "t" table      table: setting_table.h
//   state   := round:varint answered_round:varint is_stored:u8 digest:32
//
// Invariant: a member is current only while its table is founded.
//
// Thread safety: one thread. No I/O; time is an argument.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "membership/base/node_id.h"
#include "server/cluster/settings/shared_settings.h"

namespace syntropy {

enum class SettingsGoal : uint8_t {
  kCaughtUp,  // this node has all that a majority has
  kStored,  // a majority has stored all that this node has, and the members in reach have had time to
};

enum class SettingsOutcome : uint8_t {
  kReached,
  kAlone,  // this node knows no other
  kNoMajority,
};

class SettingsExchange {
 public:
  /// What membership knows.
  struct View {
    struct Member {
      NodeId id;
      bool is_reachable = true;
    };
    bool needs_majority = false;   // as in a replica set; else the node is always current
    bool leads = false;            // this node is the primary of its replica set
    NodeId primary = {};           // that it follows
    bool reaches_primary = false;  // the one that it follows
    std::vector<Member> others = {};
    uint64_t timeout_ms = 0;  // after which a majority counts as out of reach
  };
  using Send = std::pair<NodeId, std::string>;
  using Done = std::function<void(SettingsOutcome)>;

  /// `settings` outlives this.
  explicit SettingsExchange(SharedSettings& settings) : settings_(settings) {}

  /// kCorruption if the message is ill-formed. Call tick() afterwards.
  Status step(const NodeId& from, std::string_view message);
  /// A later tick() calls `done`, at most one View::timeout_ms after the next one.
  void await(SettingsGoal goal, Done done);
  /// Call it at next_deadline(), and when the view's roles or the settings' revision have changed.
  void tick(const View& view, uint64_t now_ms);
  uint64_t next_deadline() const { return tick_at_ms_; }
  std::vector<Send> take_sends() { return std::exchange(sends_, {}); }

  /// Whether a member of a replica set may serve. Always true in a cluster, after the first tick().
  bool is_current() const { return is_current_; }

 private:
  struct Peer {
    uint64_t its_round = 0;     // in which it has asked last
    uint64_t agreed_round = 0;  // these three are rounds of this node
    uint64_t stored_round = 0;
    uint64_t resent_round = 0;
    bool awaits_store = false;  // it was answered before this node had stored the table
  };
  struct Wait {
    SettingsGoal goal = SettingsGoal::kCaughtUp;
    uint64_t round = 0;  // 0: it hasn't begun
    uint64_t since_ms = 0;
    Done done = {};
  };
  /// Of the members, with this node.
  struct Tally {
    bool has_majority = false;
    bool has_all_in_reach = true;
  };

  Status on_state(const NodeId& from, std::string_view bytes, bool is_ask);
  void send_state(const NodeId& to, bool is_ask);
  void send_pieces(const NodeId& to, const std::vector<std::string>& pieces);
  void begin(Wait& wait, uint64_t now_ms);
  void send_due(const View& view, const SharedSettings::State& state, uint64_t now_ms);
  Tally tally(const View& view, const Wait& wait, bool counts_itself);
  void review_current(const View& view, const SharedSettings::State& state, uint64_t now_ms);
  bool finish(const View& view, const Wait& wait, bool is_stored, uint64_t now_ms);

  SharedSettings& settings_;
  std::map<NodeId, Peer> peers_;
  std::vector<Wait> waits_;
  std::vector<Send> sends_;
  Wait catch_up_;  // that makes this node current
  bool is_current_ = false;
  bool led_ = false;  // these three are of the View at the last tick
  bool reached_primary_ = false;
  NodeId followed_;
  uint64_t round_ = 0;
  uint64_t asked_round_ = 0;
  uint64_t seen_version_ = 0;
  uint64_t ask_at_ms_ = 0;
  uint64_t probe_at_ms_ = 0;
  uint64_t probes_ = 0;
  uint64_t tick_at_ms_ = 0;
};

}  // namespace syntropy
