#include "server/node/peer_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <iterator>
#include <memory>
#include <utility>
#include <variant>

#include "merkle/tree.h"
#include "server/cluster/cluster.h"
#include "server/proxy/proxy_pool.h"

namespace syntropy {
namespace {

constexpr std::chrono::seconds kPatience{5};
constexpr size_t kMaxIndexBytes = size_t{256} << 20;

std::string command(const ReconcileRequest& request) {
  const std::string bytes = encode_request(request);
  return fmt::format("*3\r\n$9\r\nRECONCILE\r\n$6\r\nANSWER\r\n${}\r\n{}\r\n", bytes.size(), bytes);
}

/// The text of a bulk reply; else the error.
Result<std::string_view> text_of(std::string_view reply) {
  const size_t line = reply.find("\r\n");
  if (reply.starts_with('$') && line != std::string_view::npos && reply.size() >= line + 4) {
    return reply.substr(line + 2, reply.size() - line - 4);
  }
  return Status::unavailable("it answers: " + std::string(reply.substr(0, line)));
}

Result<std::string> send(ProxyPool& pool, const std::string& peer, std::string request) {
  ProxyPart part;
  part.node = peer;
  part.pinned = true;
  part.requests = std::move(request);
  const auto answer = std::make_shared<std::promise<std::string>>();
  std::future<std::string> reply = answer->get_future();
  std::vector<ProxyRequest> requests(1);
  requests[0].plan.parts.push_back(std::move(part));
  requests[0].done = [answer](std::string text) { answer->set_value(std::move(text)); };
  pool.forward(std::move(requests));
  if (reply.wait_for(kPatience) != std::future_status::ready) {
    return Status::unavailable("it doesn't answer");
  }
  return reply.get();
}

/// `Reply`: the kind that answers this request.
template <class Reply>
Result<Reply> run_at_peer(ProxyPool& pool, const std::string& peer, std::string request) {
  const Result<std::string> reply = send(pool, peer, std::move(request));
  if (!reply.ok()) return reply.status();
  const Result<std::string_view> bytes = text_of(*reply);
  if (!bytes.ok()) return bytes.status();
  Result<ReconcileReply> decoded = decode_reply(*bytes);
  if (!decoded.ok()) return decoded.status();
  if (const auto* error = std::get_if<ErrorReply>(&*decoded)) {
    return Status::unavailable(error->message);
  }
  auto* const expected = std::get_if<Reply>(&*decoded);
  if (expected == nullptr) return Status::corruption("it sent an unexpected reply");
  return std::move(*expected);
}

template <class Reply, class Request>
Result<Reply> ask(ProxyPool& pool, const std::string& peer, const Request& request) {
  constexpr uint64_t kNoSession = 0;  // neither of the requests belongs to one
  return run_at_peer<Reply>(pool, peer, command({kNoSession, request}));
}

}  // namespace

std::vector<std::string> shard_peers(const Cluster& cluster) {
  std::vector<std::string> peers;
  const std::shared_ptr<const Routing> routing = cluster.gate().routing();
  if (routing->primary) {
    for (const Routing::Node& node : routing->nodes) {
      if (node.id == routing->primary) peers.push_back(fmt::format("{}:{}", node.host, node.port));
    }
    return peers;
  }
  for (const ReplicationStatus::Replica& replica : cluster.replication().replicas) {
    peers.push_back(fmt::format("{}:{}", replica.host, replica.port));
  }
  return peers;
}

Result<std::vector<ReconcileRow>> fetch_leaf(ProxyPool& pool, const std::string& peer,
                                             const TreeLeaf& leaf) {
  const auto listed =
      ask<ListReply>(pool, peer, ListRequest{leaf.level, /*checks=*/false, {leaf.index}});
  if (!listed.ok()) return listed.status();
  if (listed->nodes.size() != 1) return Status::unavailable("it has too many rows there");
  FetchRequest fetch;
  fetch.values = true;
  for (const ListedRow& row : listed->nodes.front()) {
    fetch.positions.push_back(position_of(row.element));
  }
  std::vector<uint64_t>& positions = fetch.positions;
  std::sort(positions.begin(), positions.end());
  positions.erase(std::unique(positions.begin(), positions.end()), positions.end());
  std::vector<ReconcileRow> rows;
  while (!positions.empty()) {
    auto fetched = ask<FetchReply>(pool, peer, fetch);
    if (!fetched.ok()) return fetched.status();
    if (fetched->covered == 0 || fetched->covered > positions.size()) {
      return Status::corruption("it sent an unexpected reply");
    }
    std::move(fetched->rows.begin(), fetched->rows.end(), std::back_inserter(rows));
    positions.erase(positions.begin(),
                    positions.begin() + static_cast<std::ptrdiff_t>(fetched->covered));
  }
  return rows;
}

Result<std::vector<ReconcileRow>> fetch_index(ProxyPool& pool, const std::string& peer,
                                              uint16_t slot) {
  const std::string number = std::to_string(slot);
  std::vector<ReconcileRow> records;
  for (size_t bytes = 0; bytes <= kMaxIndexBytes;) {
    const std::string after = records.empty() ? std::string() : records.back().key;
    Result<FetchReply> page = run_at_peer<FetchReply>(
        pool, peer,
        fmt::format("*4\r\n$9\r\nRECONCILE\r\n$5\r\nINDEX\r\n${}\r\n{}\r\n${}\r\n{}\r\n",
                    number.size(), number, after.size(), after));
    if (!page.ok()) return page.status();
    if (page->rows.empty()) return records;
    if (page->rows.back().key <= after) return Status::corruption("it sent an unexpected reply");
    for (ReconcileRow& record : page->rows) {
      bytes += record.key.size() + record.value.size();
      records.push_back(std::move(record));
    }
  }
  return Status::unavailable("the index of the slot is too large to be fetched");
}

}  // namespace syntropy
