// Formation: how nodes with the same seeds become one replica set or cluster, exactly once.
//
//   1. A node sends its Declaration to each seed, again and again. This also opens a connection, by which
//      members find each other after their addresses have changed.
//   2. If a seed has joined already, an empty node meets it. It then asks the owner of slot 0 what to become.
//   3. If all seeds answer and none has joined, one of them is the *founder*: the one with keys, or else
//      the one with the lowest priority and id. It takes the first slots when all seeds see the same nodes.
//
// So nodes that have lost their disks found nothing while a seed has its disk, or is silent. A member that
// is no seed stops them too, because the founder waits for longer than the members' interval.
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
#include <string>
#include <utility>
#include <vector>

#include "membership/formation/declaration.h"
#include "membership/formation/seed.h"
#include "membership/membership.h"

namespace syntropy {

struct FormationOptions {
  DeclaredShape shape;
  std::vector<Seed> seeds;                  // empty: the node only answers
  std::optional<size_t> migration_barrier;  // unset: this replica never moves by itself
  TimeMs node_timeout_ms = 0;
};

struct FormationProblem {
  enum class Kind : uint8_t { kSilentSeed, kMismatch, kForeignData, kOtherGroup, kRemoved };

  Kind kind = Kind::kSilentSeed;
  std::string text;  // a sentence that begins with "the", without its full stop
  bool operator==(const FormationProblem&) const = default;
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
      : membership_(membership), random_(random), has_keys_(std::move(has_keys)) {}
  void set_options(const FormationOptions& options);
  /// After CLUSTER RESET: the node neither joins nor founds by itself.
  void stand_by() { stands_by_ = true; }

  /// `host` is the sender's IP address.
  void step(const NodeId& from, const std::string& host, const Declaration& message, TimeMs now);
  /// A dial of that address has failed; if `why` is ok, because this node itself is there. Returns whether
  /// the address is a seed's.
  bool on_dial_failed(const std::string& host, uint16_t bus_port, const Status& why, TimeMs now);
  /// Another node has answered at a member's address. It may be a member that has moved there.
  void on_other_node(const std::string& host, uint16_t bus_port);
  void tick(TimeMs now);
  TimeMs next_deadline() const { return tick_at_; }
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
  struct SeedState {
    Seed seed;
    uint64_t token = 0;
    NodeId node = {};        // that has answered there; no node: none lately
    std::string error = {};  // of the last dial; empty: it has answered, or nothing is known
    TimeMs ask_at = 0;
  };

  bool has_joined() const { return has_place() || membership_.members().size() > 1; }
  bool has_place() const { return membership_.primary() || !membership_.epochs().slots.empty(); }
  Declaration declare(const NodeId& to) const;
  std::optional<FormationProblem> objection(const NodeId& node, const Heard& heard) const;
  std::string mismatch(const Declaration& theirs) const;
  std::string name_of(const NodeId& node, const Heard& heard) const;
  bool sees_two_sets() const;
  uint64_t roster() const;
  bool is_founder() const;
  void ask_seeds(TimeMs now);
  void join_or_found(TimeMs now);
  Assignment assignment_of(const NodeId& node, TimeMs now);
  void take_place(const Assignment& assignment, TimeMs now);
  void keep_shape(TimeMs now);

  Membership& membership_;
  Random& random_;
  const std::function<bool()> has_keys_;
  FormationOptions options_;
  std::vector<SeedState> seeds_;
  std::map<NodeId, Heard> heard_;  // the last declaration of each node, for a few seconds
  std::map<NodeId, Assignment>
      assigned_;  // by this node, to members that haven't taken their place
  std::optional<TimeMs> started_at_;
  std::optional<TimeMs> orphan_since_;
  TimeMs tick_at_ = 0;
  bool stands_by_ = false;
  std::vector<Send> sends_;
};

}  // namespace syntropy
