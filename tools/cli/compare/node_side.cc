#include "tools/cli/compare/node_side.h"

#include <algorithm>
#include <optional>
#include <sstream>

#include "server/services/health/info_fields.h"
#include "tools/cli/compare.h"

namespace syntropy {
namespace {

// A step of a session may merge megabytes of rows, on a node that has other things to do as well.
constexpr double kStepTimeoutS = 60;
// No node has a lower proto-max-bulk-len.
constexpr size_t kArgumentBytes = size_t{1} << 20;

std::optional<DifferenceKind> kind_of(std::string_view name) {
  if (name == "missing-here") return DifferenceKind::kMissingHere;
  if (name == "missing-there") return DifferenceKind::kMissingThere;
  if (name == "different") return DifferenceKind::kDifferent;
  return std::nullopt;
}

void set_figure(std::string_view name, int64_t value, ReconcileSummary* summary) {
  const auto figure = static_cast<uint64_t>(value);
  if (name == "proven") summary->proven = figure != 0;
  if (name == "missing-here") summary->missing_here = figure;
  if (name == "missing-there") summary->missing_there = figure;
  if (name == "different") summary->different = figure;
  if (name == "rows-read") summary->rows_read = figure;
  if (name == "identify-bytes") summary->identify_bytes = figure;
  if (name == "row-bytes") summary->row_bytes = figure;
  if (name == "round-trips") summary->round_trips = figure;
  if (name == "identify-round-trips") summary->identify_round_trips = figure;
  if (name == "passes") summary->passes = static_cast<unsigned>(figure);
}

/// "name", value, "name", value; figures of later versions are passed over.
bool read_summary(const RespReply& reply, ReconcileSummary* summary) {
  if (!reply.is_array() || reply.elements.size() % 2 != 0) return false;
  for (size_t i = 0; i < reply.elements.size(); i += 2) {
    if (!reply.elements[i].is_text() || !reply.elements[i + 1].is_integer()) return false;
    set_figure(reply.elements[i].text, reply.elements[i + 1].integer, summary);
  }
  return true;
}

/// As server/commands/cluster/reconcile.cc writes a step.
std::optional<ReconcileSide::Step> read_step(RespReply reply) {
  if (!reply.is_array() || reply.elements.size() < 5) return std::nullopt;
  std::vector<RespReply>& parts = reply.elements;
  if (!parts[0].is_text() || !parts[1].is_integer() || !parts[2].is_array() ||
      !parts[3].is_array() || parts[3].elements.size() % 2 != 0) {
    return std::nullopt;
  }
  ReconcileSide::Step step;
  step.done = parts[0].text == "done";
  step.begun_anew = parts[1].integer != 0;
  for (RespReply& request : parts[2].elements) step.requests.push_back(std::move(request.text));
  for (size_t i = 0; i < parts[3].elements.size(); i += 2) {
    const auto kind = kind_of(parts[3].elements[i].text);
    if (!kind) return std::nullopt;
    step.differences.push_back({*kind, std::move(parts[3].elements[i + 1].text)});
  }
  if (!read_summary(parts[4], &step.summary)) return std::nullopt;
  return step;
}

/// The slots behind a node's own line in CLUSTER NODES; those that are on their way stand in
/// brackets.
SlotRanges own_slots(const std::string& nodes) {
  SlotRanges slots;
  std::istringstream lines(nodes);
  for (std::string line; std::getline(lines, line);) {
    if (line.find("myself") == std::string::npos) continue;
    std::istringstream words(line);
    std::string word;
    for (int i = 0; words >> word; ++i) {
      if (i < 8) continue;
      if (const auto range = parse_slots(word)) slots.add(*range);
    }
  }
  return slots;
}

}  // namespace

Result<std::unique_ptr<NodeSide>> NodeSide::open(const NodeAddress& address) {
  Result<NodeConnection> connection = NodeConnection::open(address);
  if (!connection.ok()) return connection.status();
  std::unique_ptr<NodeSide> side(new NodeSide(address, std::move(*connection)));
  const Result<InfoFields> fields = side->info("merkle");
  if (!fields.ok()) return fields.status();
  if (!fields->contains("merkle_trees")) {
    return Status::invalid_argument(
        side->name_ + " is not a Syntropy node that keeps trees of its rows; as redis://" +
        side->name_ + " it is compared key by key");
  }
  if (field_number(*fields, "merkle_trees") == 0) {
    return Status::invalid_argument(side->name_ +
                                    " keeps no trees of its rows: start it with 'merkle-trees "
                                    "yes', or compare it key by key, as redis://" +
                                    side->name_);
  }
  side->connection_.set_timeout_s(std::max(address.timeout_s, kStepTimeoutS));
  return side;
}

Result<InfoFields> NodeSide::info(const std::string& section) {
  const Result<std::string> text = connection_.call_text({"INFO", section});
  if (!text.ok()) return text.status();
  return parse_info(*text);
}

Result<bool> NodeSide::is_member() {
  const Result<InfoFields> replication = info("replication");
  if (!replication.ok()) return replication.status();
  return replication->contains("shard_consistency");
}

Status NodeSide::check_writable(const SlotRanges& slots) {
  const Result<InfoFields> replication = info("replication");
  if (!replication.ok()) return replication.status();
  if (field_text(*replication, "role") == "slave") {
    return Status::invalid_argument(name_ + " follows " + field_text(*replication, "master_host") +
                                    ":" + field_text(*replication, "master_port") +
                                    " and takes no writes of its own: repair at its primary");
  }
  const Result<InfoFields> cluster = info("cluster");
  if (!cluster.ok()) return cluster.status();
  if (field_number(*cluster, "cluster_enabled") == 0) return {};
  const Result<std::string> nodes = connection_.call_text({"CLUSTER", "NODES"});
  if (!nodes.ok()) return nodes.status();
  const SlotRanges served = own_slots(*nodes);
  if (served.contains(slots)) return {};
  return Status::invalid_argument(name_ + " is a node of a cluster and serves " +
                                  (served.empty() ? "no slots" : "the slots " + served.text()) +
                                  " only: name slots among these with --slots");
}

Result<std::vector<RespReply>> NodeSide::ask(const std::vector<RespCommand>& commands) {
  Result<std::vector<RespReply>> replies = connection_.pipeline(commands);
  if (!replies.ok()) return replies;
  for (const RespReply& reply : *replies) {
    if (reply.is_error()) return Status::unavailable(name_ + " answers: " + reply.text);
  }
  return replies;
}

Status NodeSide::unexpected(std::string_view command) const {
  return Status::corruption(name_ + " answers RECONCILE " + std::string(command) +
                            " in an unexpected format");
}

Result<ReconcileSide::Step> NodeSide::step(RespCommand command) {
  Result<std::vector<RespReply>> replies = ask({command});
  if (!replies.ok()) return replies.status();
  std::optional<Step> step = read_step(std::move(replies->front()));
  if (!step) return unexpected(command[1]);
  return std::move(*step);
}

Result<ReconcileSide::Step> NodeSide::begin(const SlotRanges& slots) {
  RespCommand command = {"RECONCILE", "BEGIN", "NONE"};
  for (const SlotRange& range : slots.ranges()) {
    command.push_back(std::to_string(range.first));
    command.push_back(std::to_string(range.last));
  }
  return step(std::move(command));
}

Result<ReconcileSide::Step> NodeSide::go_on(const std::vector<std::string>& replies) {
  RespCommand command = {"RECONCILE", "NEXT"};
  command.insert(command.end(), replies.begin(), replies.end());
  return step(std::move(command));
}

Result<std::vector<std::string>> NodeSide::answer(const std::vector<std::string>& requests) {
  std::vector<RespCommand> commands;
  commands.reserve(requests.size());
  for (const std::string& request : requests) {
    commands.push_back({"RECONCILE", "ANSWER", request});
  }
  Result<std::vector<RespReply>> replies = ask(commands);
  if (!replies.ok()) return replies.status();
  std::vector<std::string> answers;
  for (RespReply& reply : *replies) {
    if (!reply.is_text()) return unexpected("ANSWER");
    answers.push_back(std::move(reply.text));
  }
  return answers;
}

Result<std::string> NodeSide::exchange(const std::string& request) {
  std::vector<RespCommand> commands = {{"RECONCILE", "VALUES"}};
  for (size_t sent = 0; sent < request.size(); sent += kArgumentBytes) {
    commands.front().push_back(request.substr(sent, kArgumentBytes));
  }
  Result<std::vector<RespReply>> replies = connection_.pipeline(commands);
  if (!replies.ok()) return replies.status();
  RespReply& reply = replies->front();
  if (reply.is_error()) return Status::invalid_argument(name_ + " answers: " + reply.text);
  if (!reply.is_text()) return unexpected("VALUES");
  return std::move(reply.text);
}

Result<uint64_t> NodeSide::stale_slots() {
  const Result<InfoFields> fields = info("merkle");
  if (!fields.ok()) return fields.status();
  return static_cast<uint64_t>(field_number(*fields, "merkle_stale_slots"));
}

Result<NodeVerdict> NodeSide::verify(const SlotRange& range) {
  Result<std::vector<RespReply>> replies =
      ask({{"RECONCILE", "VERIFY", std::to_string(range.first), std::to_string(range.last)}});
  if (!replies.ok()) return replies.status();
  std::vector<RespReply>& parts = replies->front().elements;
  if (parts.size() < 7) return unexpected("VERIFY");
  NodeVerdict verdict;
  verdict.rows = static_cast<uint64_t>(parts[0].integer);
  for (const RespReply& slot : parts[1].elements) {
    verdict.wrong_slots.push_back(static_cast<uint16_t>(slot.integer));
  }
  for (RespReply& key : parts[2].elements) verdict.rotten.push_back(std::move(key.text));
  for (const RespReply& position : parts[3].elements) {
    verdict.lost.push_back(static_cast<uint64_t>(position.integer));
  }
  verdict.unnamed_leaves = static_cast<uint64_t>(parts[4].integer);
  const std::vector<RespReply>& leaves = parts[5].elements;
  for (size_t i = 0; i + 1 < leaves.size(); i += 2) {
    verdict.wrong_leaves.push_back(
        {static_cast<unsigned>(leaves[i].integer), static_cast<uint64_t>(leaves[i + 1].integer)});
  }
  for (RespReply& key : parts[6].elements) verdict.broken.push_back(std::move(key.text));
  return verdict;
}

Result<std::vector<ReconcileRow>> NodeSide::fetch(const std::vector<uint64_t>& positions) {
  std::vector<ReconcileRow> rows;
  for (size_t asked = 0; asked < positions.size();) {
    FetchRequest request;
    request.values = true;
    request.positions.assign(positions.begin() + static_cast<std::ptrdiff_t>(asked),
                             positions.end());
    const Result<std::vector<std::string>> replies = answer({encode_request({1, request})});
    if (!replies.ok()) return replies.status();
    Result<ReconcileReply> reply = decode_reply(replies->front());
    if (!reply.ok()) return reply.status();
    if (const auto* error = std::get_if<ErrorReply>(&*reply)) {
      return Status::unavailable(name_ + ": " + error->message);
    }
    auto* const fetched = std::get_if<FetchReply>(&*reply);
    if (fetched == nullptr || fetched->covered == 0) return unexpected("ANSWER");
    for (ReconcileRow& row : fetched->rows) rows.push_back(std::move(row));
    asked += fetched->covered;
  }
  return rows;
}

Result<std::vector<ReconcileRow>> NodeSide::fetch(const NodeVerdict::Leaf& leaf) {
  const Result<std::vector<std::string>> replies =
      answer({encode_request({1, ListRequest{leaf.level, /*checks=*/false, {leaf.index}}})});
  if (!replies.ok()) return replies.status();
  const Result<ReconcileReply> reply = decode_reply(replies->front());
  if (!reply.ok()) return reply.status();
  if (const auto* error = std::get_if<ErrorReply>(&*reply)) {
    return Status::unavailable(name_ + ": " + error->message);
  }
  const auto* const listed = std::get_if<ListReply>(&*reply);
  if (listed == nullptr || listed->nodes.size() != 1) return unexpected("ANSWER");
  std::vector<uint64_t> positions;
  for (const ListedRow& row : listed->nodes.front()) positions.push_back(position_of(row.element));
  std::sort(positions.begin(), positions.end());
  positions.erase(std::unique(positions.begin(), positions.end()), positions.end());
  return fetch(positions);
}

Result<uint64_t> NodeSide::mend(const NodeVerdict::Leaf& leaf,
                                const std::vector<ReconcileRow>& rows) {
  RespCommand command = {"RECONCILE", "MEND-LEAF", std::to_string(leaf.level),
                         std::to_string(leaf.index)};
  for (const ReconcileRow& row : rows) {
    command.push_back(row.key);
    command.push_back(row.value);
  }
  const Result<std::vector<RespReply>> replies = ask({command});
  if (!replies.ok()) return replies.status();
  return static_cast<uint64_t>(replies->front().integer);
}

}  // namespace syntropy
