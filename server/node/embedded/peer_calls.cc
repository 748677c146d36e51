#include "server/node/embedded/peer_calls.h"

#include <algorithm>
#include <set>
#include <string>
#include <thread>

#include "server/cluster/cluster_plan.h"
#include "server/protocol/client/node_connection.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

constexpr size_t kMaxDifferingKeys = 10'000;
constexpr std::chrono::milliseconds kJoinPoll(20);
constexpr std::chrono::milliseconds kMeetAgain(1000);  // each meeting is tried for that long

// The elements of a reply to RECONCILE BEGIN or NEXT.
enum StepField : uint8_t { kStepState, kStepIsAnew, kStepRequests, kStepRows, kStepFigures };

Result<NodeConnection> connect_to(const ServerAddress& to) {
  NodeAddress address;
  address.host = to.host;
  address.port = to.port;
  address.user = to.user;
  address.password = to.password;
  address.tls = {!to.ca_cert.empty(), /*insecure=*/false, to.ca_cert, to.cert, to.key};
  return NodeConnection::open(address);
}

// `rows` has the kind and the row key of each difference.
void add_keys_of(const std::vector<CommandReply>& rows, std::set<std::string>* keys) {
  for (size_t i = 1; i < rows.size() && keys->size() < kMaxDifferingKeys; i += 2) {
    const Result<RowKeyView> row = decode_row_key(rows[i].text);
    if (row.ok() && !is_library_row(rows[i].text)) keys->emplace(row->key);
  }
}

// `ask` sends a command to the other node, and returns its text.
template <class Ask>
Result<KeyDifferences> compare_by(SessionPool& own, const Ask& ask) {
  Result<NodeSession> session = own.open();
  if (!session.ok()) return session.status();
  uint64_t rows = 0;
  std::set<std::string> keys;
  for (CommandWords command = {"RECONCILE", "BEGIN", "NONE"};;) {
    const Result<CommandReply> step = session->execute(command);
    if (!step.ok()) return step.status();
    const std::vector<CommandReply>& fields = step->elements;
    if (fields[kStepIsAnew].integer != 0) {
      rows = 0;
      keys.clear();
    }
    rows += fields[kStepRows].elements.size() / 2;
    add_keys_of(fields[kStepRows].elements, &keys);
    if (fields[kStepState].text == "done") {
      const bool is_proven = fields[kStepFigures].elements[1].integer != 0;
      if (is_proven) return KeyDifferences{rows, {keys.begin(), keys.end()}};
      return Status::unavailable("rows have changed during the comparison: try again");
    }
    command = {"RECONCILE", "NEXT"};
    for (const CommandReply& request : fields[kStepRequests].elements) {
      Result<std::string> answer = ask({"RECONCILE", "ANSWER", request.text});
      if (!answer.ok()) return answer.status();
      command.push_back(std::move(*answer));
    }
  }
}

}  // namespace

Result<KeyDifferences> compare_nodes(SessionPool& own, SessionPool& other) {
  Result<NodeSession> session = other.open();
  if (!session.ok()) return session.status();
  return compare_by(own, [&](const CommandWords& command) -> Result<std::string> {
    Result<CommandReply> reply = session->execute(command);
    if (!reply.ok()) return reply.status();
    return std::move(reply->text);
  });
}

Result<KeyDifferences> compare_nodes(SessionPool& own, const ServerAddress& other) {
  Result<NodeConnection> connection = connect_to(other);
  if (!connection.ok()) return connection.status();
  return compare_by(own,
                    [&](const CommandWords& command) { return connection->call_text(command); });
}

Result<uint16_t> prepare_join(SessionPool& own, const ServerAddress& member) {
  Result<NodeConnection> connection = connect_to(member);
  const Result<std::string> text =
      connection.ok() ? connection->call_text({"CLUSTER", "NODES"}) : connection.status();
  const auto nodes = text.ok() ? parse_cluster_nodes(*text) : text.status();
  if (!nodes.ok()) return nodes.status();
  const Result<std::string> secret = connection->call_text({"CLUSTER", "SECRET"});
  const Result<CommandReply> present = own.execute({"CLUSTER", "SECRET"});
  if (secret.ok() && present.ok() && present->text != *secret) {
    const Result<CommandReply> taken = own.execute({"CLUSTER", "SECRET", *secret});
    if (!taken.ok()) return taken.status();
  }
  for (const ClusterMember& node : *nodes) {
    if (node.myself) return node.bus_port;
  }
  return Status::invalid_argument("the node at " + member.host + " doesn't list itself");
}

Status meet_node(Cluster& cluster, const std::string& host, uint16_t bus_port,
                 std::chrono::milliseconds timeout) {
  const std::set<NodeId> before = cluster.call([](Cluster& self) {
    std::set<NodeId> known;
    for (const MemberRecordPtr& member : self.membership().members()) known.insert(member->id);
    return known;
  });
  const auto begin = std::chrono::steady_clock::now();
  for (auto meet_at = begin;;) {
    const auto now = std::chrono::steady_clock::now();
    if (now >= meet_at) {
      meet_at = now + kMeetAgain;
      const Status begun = cluster.call([&](Cluster& self) {
        const Status meeting = self.membership().meet(host, bus_port, self.now());
        self.obey_membership();
        return meeting;
      });
      if (!begun.ok()) return begun;
    }
    const bool met = cluster.call([&](Cluster& self) {
      const Membership& membership = self.membership();
      const MemberList& members = membership.members();
      return std::any_of(members.begin(), members.end(), [&](const MemberRecordPtr& member) {
        const std::optional<MemberView> view = membership.member(member->id);
        // It may tell another address than the one by which it was asked for.
        const bool there = view->address.host == host || !before.contains(view->id);
        return view->id != membership.self() && !view->contact && there &&
               view->address.bus_port == bus_port;
      });
    });
    if (met) return Status();
    if (now >= begin + timeout) {
      return Status::unavailable("no node of a cluster answers at " + host + ", bus port " +
                                 std::to_string(bus_port) + ", or it has another 'cluster-secret'");
    }
    std::this_thread::sleep_for(kJoinPoll);
  }
}

}  // namespace syntropy
