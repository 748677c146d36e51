// SeedList: the addresses of a node's seeds, and the node that answers at each of them.
//
// A name may stand for several nodes, as a headless service does. So each address is asked by itself. A seed
// is *answered* when all its IPv4 addresses have answered, or all its IPv6 addresses. One family is enough,
// because many names have both while the nodes listen on one.
//
//   take_lookups() -> on_resolved() -> take_questions() -> on_answer() or on_dial_failed()
//
// Thread safety: belongs to one thread. No clock, no I/O.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "membership/base/entry.h"
#include "membership/base/node_id.h"
#include "membership/formation/formation_problem.h"
#include "membership/formation/seed.h"
#include "storage/base/random.h"
#include "storage/base/status.h"

namespace syntropy {

class SeedList {
 public:
  /// How urgently the node needs its seeds.
  struct Pace {
    bool has_joined = false;
    bool is_calm = false;    // it has its place, and is healthy
    TimeMs interval_ms = 0;  // between two questions of a calm node
  };
  struct Question {
    Seed to;  // its host is an IP address
    uint64_t token = 0;
  };

  explicit SeedList(const NodeId& self) : self_(self) {}
  /// Forgets all addresses and answers.
  void set(const std::vector<Seed>& seeds, Random& random);
  bool empty() const { return seeds_.empty(); }

  /// The hosts to resolve now. They may be IP addresses.
  std::vector<std::string> take_lookups(const Pace& pace, TimeMs now);
  /// After a failure, the former addresses are still asked.
  void on_resolved(const std::string& host, const Result<std::vector<std::string>>& ips);
  std::vector<Question> take_questions(const Pace& pace, TimeMs now);
  void on_answer(uint64_t token, const NodeId& node);
  /// If `why` is ok, this node itself is at that address. Returns whether the address is a seed's.
  bool on_dial_failed(const std::string& ip, uint16_t bus_port, const Status& why);

  /// The nodes at all addresses. Unset: a seed isn't resolved or answered, or two seeds lead to one node.
  std::optional<std::set<NodeId>> all_nodes() const;
  /// The IP address at which that node has answered; empty: none.
  std::string ip_of(const NodeId& node) const;
  /// "the seed host:port", with the IP address if the seed has several; empty: the node is no seed.
  std::string name_of(const NodeId& node) const;
  /// What PlaceFact::seed must be, if it is `present` now. Only a seed that stands for one node tells
  /// which member a node with an empty disk replaces.
  uint64_t seat(uint64_t present) const;
  std::vector<FormationProblem> problems(bool has_joined) const;

 private:
  struct Address {
    std::string ip;
    uint64_t token = 0;
    NodeId node = {};        // that has answered there; no node: none lately
    std::string error = {};  // of the last dial; empty: it has answered, or nothing is known
    TimeMs ask_at = 0;
  };
  struct SeedState {
    Seed seed;
    uint64_t salt = 0;  // of its tokens
    std::vector<Address> addresses = {};
    std::string lookup_error = {};  // empty: the last lookup has succeeded, or none has ended
    std::optional<TimeMs> looked_up_at = {};
    bool is_shared = false;  // it has led to several nodes at once

    bool is_answered() const;
    std::set<NodeId> nodes() const;
    std::string name(const Address& address) const;
  };

  TimeMs lookup_interval_ms(const SeedState& state, const Pace& pace) const;

  NodeId self_;
  std::vector<SeedState> seeds_;
};

}  // namespace syntropy
