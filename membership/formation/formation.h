// Formation: how nodes with the same seeds become one replica set or cluster, exactly once.
//
//   1. A node sends its Declaration to each address of each seed, again and again. This also opens a
//      connection, by which members find each other after their addresses have changed.
//   2. If a seed has joined already, an empty node meets it. It then asks the owner of slot 0 what to become.
//   3. If all seeds answer and none has joined, one of them is the *founder*: the one with keys, or else
//      the one with the lowest priority and id. It takes the first slots when all seeds see the same nodes.
//
// So nodes that have lost their disks found nothing while a seed has its disk, or is silent. A member that
// is no seed stops them too, because the founder waits for longer than the members' interval.
//
// A shard is born with one member. So the nodes that take part in a founding without keys report a problem
// until their shard has its declared members. Nodes that join later don't, or a set could not grow one by one.
//
// The fronts of machines form in the same way. But a front never gets slots or a primary. The founder only
// says that it is the founder, and its first node takes the slots. A node of a machine joins, and waits.
//
// Invariant: a node with keys joins nothing, and two groups never meet by themselves. problems() says so.
//
// The owner calls Membership::take_ready() after step() and tick().
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "membership/formation/declaration.h"
#include "membership/formation/formation_problem.h"
#include "membership/formation/seed_list.h"
#include "membership/membership.h"

namespace syntropy {

struct FormationOptions {
  DeclaredShape shape;
  std::vector<Seed> seeds;                  // empty: the node only answers
  std::optional<size_t> migration_barrier;  // unset: this replica never moves by itself
  TimeMs node_timeout_ms = 0;
};

class Formation {
 public:
  struct Send {
    NodeId to;  // no node: to the seed
    Seed seed;
    Declaration message;
  };

  /// `has_keys` is asked whenever that matters. The references outlive this.
  Formation(Membership& membership, Random& random, std::function<bool()> has_keys)
      : membership_(membership),
        random_(random),
        has_keys_(std::move(has_keys)),
        seeds_(membership.self()) {}
  void set_options(const FormationOptions& options);
  /// After CLUSTER RESET: the node neither joins nor founds by itself, unless it is a front.
  void stand_by() { stands_by_ = !membership_.is_front(); }

  /// `host` is the sender's IP address.
  void step(const NodeId& from, const std::string& host, const Declaration& message, TimeMs now);
  /// A dial of that address has failed; if `why` is ok, because this node itself is there. Returns whether
  /// the address is a seed's.
  bool on_dial_failed(const std::string& host, uint16_t bus_port, const Status& why, TimeMs now);
  /// The answer for a host of take_lookups(). It may come at once, or much later.
  void on_resolved(const std::string& host, const Result<std::vector<std::string>>& ips) {
    seeds_.on_resolved(host, ips);
  }
  /// Another node has answered at a member's address. It may be a member that has moved there.
  void on_other_node(const std::string& host, uint16_t bus_port);
  void tick(TimeMs now);
  TimeMs next_deadline() const { return tick_at_; }
  /// Called before tick(), so that a seed which needs no DNS is asked at once.
  std::vector<std::string> take_lookups(TimeMs now) { return seeds_.take_lookups(pace(now), now); }
  std::vector<Send> take_sends() { return std::exchange(sends_, {}); }

  /// Whether that node's Meet may be heard. A replica set meets only nodes whose declarations fit.
  bool may_meet(const NodeId& node) const;
  std::vector<FormationProblem> problems() const;

 private:
  struct Heard {
    std::string host;
    Declaration declaration;
    TimeMs at = 0;
  };
  /// The last move of this replica that no operator has asked for.
  struct ShardMove {
    NodeId from;  // shard ids
    NodeId to;
  };

  bool has_joined() const;
  bool has_place() const;
  /// Of a front; the defaults on any other node.
  FrontFact front() const {
    return membership_.machine().value_or(MachineFact()).front.value_or(FrontFact());
  }
  Declaration declare(const NodeId& to) const;
  std::optional<FormationProblem> objection(const NodeId& node, const Heard& heard) const;
  std::string mismatch(const Declaration& theirs) const;
  std::string name_of(const NodeId& node, const Heard& heard) const;
  bool sees_two_sets() const;
  uint64_t roster() const;
  bool is_founder() const;
  SeedList::Pace pace(TimeMs now) const;
  void update_seat(TimeMs now);
  void meet(const NodeId& node, const Heard& heard, TimeMs now);
  void join_or_found(TimeMs now);
  void found(TimeMs now);
  void note_founding();
  bool has_declared_members() const;
  Assignment assignment_of(const NodeId& node, const Declaration& theirs, TimeMs now);
  void take_place(const Assignment& assignment, TimeMs now);
  void note_failures(TimeMs now);
  std::set<NodeId> gone_members(TimeMs now) const;
  NodeId primary_to_move_to(TimeMs now) const;
  void keep_shape(TimeMs now);

  Membership& membership_;
  Random& random_;
  const std::function<bool()> has_keys_;
  FormationOptions options_;
  SeedList seeds_;
  std::map<NodeId, Heard> heard_;  // the last declaration of each node, for a few seconds
  std::map<NodeId, Assignment>
      assigned_;  // by this node, to members that haven't taken their place
  std::optional<TimeMs> started_at_;
  std::map<NodeId, TimeMs> failed_since_;  // of the members that are FAIL
  std::optional<TimeMs> wanted_since_;     // another shard has wanted this replica
  std::optional<ShardMove> last_move_;     // only where no size is declared
  TimeMs tick_at_ = 0;
  bool stands_by_ = false;
  bool is_forming_ = false;  // from a founding without keys until has_declared_members()
  std::vector<Send> sends_;
};

}  // namespace syntropy
