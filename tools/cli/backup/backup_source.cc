#include "tools/cli/backup/backup_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>

#include "server/cluster/cluster_plan.h"
#include "storage/base/clock.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

Result<BackupLink> open_link(const NodeAddress& address) {
  Result<NodeConnection> connection = NodeConnection::open(address);
  if (!connection.ok()) return connection.status();
  return BackupLink(address.text(), std::move(*connection));
}

Status unexpected_reply(const BackupLink& link) {
  return Status::invalid_argument("the node at " + link.address() + " sent an unexpected reply");
}

void add_node_once(const NodeAddress& node, std::vector<NodeAddress>* nodes) {
  const auto is_same = [&](const NodeAddress& other) {
    return other.port == node.port && other.host == node.host;
  };
  if (std::none_of(nodes->begin(), nodes->end(), is_same)) nodes->push_back(node);
}

Status open_sessions(bool records, FrozenShards* frozen) {
  RespCommand command = {"BACKUP", "OPEN"};
  if (records) command.emplace_back("RECORD");
  for (BackupLink& link : frozen->links) {
    const Result<RespReply> reply = link.ask(command, 3);
    if (!reply.ok()) return reply.status();
    ByteReader bytes(reply->elements[1].text);
    const Result<SlotRanges> slots = SlotRanges::decode(&bytes);
    if (!slots.ok()) return unexpected_reply(link);
    frozen->time_ms = std::max(frozen->time_ms, static_cast<uint64_t>(reply->elements[0].integer));
    frozen->shards.push_back({link.address(), *slots, reply->elements[2].text});
  }
  if (covers_each_slot_once(frozen->shards)) return {};
  return Status::unavailable("some slots have no primary, or two; see 'syntropy cluster status'");
}

Status open_sessions_while_held(bool records, FrozenShards* frozen) {
  const uint64_t begun_us = SystemClock().monotonic_us();
  std::vector<int64_t> tokens;
  Status done;
  while (done.ok() && tokens.size() < frozen->links.size()) {
    const Result<RespReply> token = frozen->links[tokens.size()].ask({"BACKUP", "HOLD"});
    done = token.status();
    if (done.ok()) tokens.push_back(token->integer);
  }
  if (done.ok()) done = open_sessions(records, frozen);
  for (size_t i = 0; i < tokens.size(); ++i) {
    const Result<RespReply> held =
        frozen->links[i].ask({"BACKUP", "RELEASE", std::to_string(tokens[i])});
    if (done.ok()) done = held.status();
    if (done.ok() && held->integer != 1)
      done = Status::incomplete("the primaries did not all answer within one second");
  }
  frozen->held_us = SystemClock().monotonic_us() - begun_us;
  return done;
}

std::string first_key_of_slot(uint32_t slot) {
  if (slot == kSlotCount) return std::string(kRowKeysEnd);
  std::string key;
  put_fixed16_be(&key, static_cast<uint16_t>(slot));
  return key;
}

// Offers the hashes of the parent's rows, page by page. The node sends only the other rows.
class RowCopier {
 public:
  RowCopier(BackupRows known, BlockWriter& file, Backup& backup)
      : known_(std::move(known)), file_(file), backup_(backup) {}

  /// Copies some rows from `*from` on, before `end`, and advances `*from`.
  Status copy_page(BackupLink& link, std::string* from, const std::string& end) {
    const std::string to = offer_rows(end);
    if (!known_.status().ok()) return known_.status();
    const Result<RespReply> reply = link.ask({"BACKUP", "ROWS", *from, to, hashes_}, 5);
    if (!reply.ok()) return reply.status();
    const std::string& next = reply->elements[0].text;
    const Result<std::vector<BackupItem>> rows = parse_backup_items(reply->elements[1].text);
    const std::string& found = reply->elements[2].text;
    if (!rows.ok() || next <= *from || next > to || found.size() != offered_.size())
      return unexpected_reply(link);
    backup_.keys += static_cast<uint64_t>(reply->elements[3].integer);
    backup_.digest += static_cast<uint64_t>(reply->elements[4].integer);
    *from = next;
    return file_.append(differences(*rows, found, next));
  }

 private:
  static constexpr size_t kMostOffered = 4096;
  static constexpr size_t kMostOfferedBytes = size_t{1} << 20;

  // Returns the key before which all of the parent's rows are offered.
  std::string offer_rows(const std::string& end) {
    for (; known_.valid() && known_.row().key < end; known_.next()) {
      const BackupItem& row = known_.row();
      if (offered_.size() == kMostOffered || offered_bytes_ > kMostOfferedBytes)
        return std::string(row.key);
      offered_bytes_ += offered_.emplace_back(row.key).size();
      put_fixed64_le(&hashes_, backup_row_hash(row.key, row.value));
    }
    return end;
  }

  // The new rows, and removals of the offered ones before `next` that are gone, in order.
  std::string differences(const std::vector<BackupItem>& rows, std::string_view found,
                          const std::string& next) {
    std::string out;
    auto row = rows.begin();
    size_t passed = 0;
    for (; !offered_.empty() && offered_.front() < next; offered_.pop_front()) {
      const std::string& key = offered_.front();
      for (; row != rows.end() && row->key < key; ++row) put_backup_item(&out, *row);
      const bool is_replaced = row != rows.end() && row->key == key;
      if (found[passed++] != '1' && !is_replaced) put_backup_row(&out, key, {});
      offered_bytes_ -= key.size();
    }
    for (; row != rows.end(); ++row) put_backup_item(&out, *row);
    hashes_.erase(0, passed * sizeof(uint64_t));
    return out;
  }

  BackupRows known_;
  BlockWriter& file_;
  Backup& backup_;
  std::deque<std::string> offered_;  // row keys
  size_t offered_bytes_ = 0;
  std::string hashes_;  // of the offered rows
};

}  // namespace

Result<RespReply> BackupLink::ask(const RespCommand& command, size_t elements) {
  if (!broken_.ok()) return broken_;
  Result<std::vector<RespReply>> replies = connection_.pipeline({command});
  broken_ = replies.status();
  if (!broken_.ok()) return broken_;
  RespReply& reply = replies->front();
  if (reply.is_error("ERR unknown command")) {
    return Status::invalid_argument(
        fmt::format("the server at {} has no {} command: it is not Syntropy, or needs an upgrade",
                    address_, command[0]));
  }
  for (const std::string_view passing : {"TRYAGAIN ", "LOADING ", "BUSY ", "CLUSTERDOWN "}) {
    if (reply.is_error(passing))
      return Status::unavailable(address_ + ": " + reply.text.substr(passing.size()));
  }
  if (reply.is_error())
    return Status::invalid_argument(
        fmt::format("the node at {} answers {} with: {}", address_, command[0], reply.text));
  if (reply.elements.size() < elements) return unexpected_reply(*this);
  return std::move(reply);
}

Result<std::vector<NodeAddress>> BackupSource::ask_primaries(const NodeAddress& seed) {
  Result<BackupLink> link = open_link(seed);
  const Result<RespReply> info =
      link.ok() ? link->ask({"INFO", "cluster", "replication"}) : link.status();
  if (!info.ok()) return info.status();
  was_reached_ = true;
  if (info->text.find("\nreplica_set:") != std::string::npos) return ask_set(seed, *link);
  is_cluster_ |= info->text.find("cluster_enabled:1") != std::string::npos;
  if (!is_cluster_) return std::vector{seed};
  const Result<RespReply> ranges = link->ask({"CLUSTER", "SLOTS"});
  if (!ranges.ok()) return ranges.status();
  std::vector<NodeAddress> primaries;
  std::vector<NodeAddress> all;
  for (const RespReply& range : ranges->elements) {
    for (size_t i = 2; i < range.elements.size(); ++i) {
      const std::vector<RespReply>& place = range.elements[i].elements;
      if (place.size() < 2) return unexpected_reply(*link);
      NodeAddress node = seed;
      node.socket.clear();
      if (!place[0].text.empty()) node.host = place[0].text;
      node.port = static_cast<uint16_t>(place[1].integer);
      add_node_once(node, &all);
      if (i == 2) add_node_once(node, &primaries);
    }
  }
  if (primaries.empty())
    return Status::unavailable("the cluster of " + seed.text() + " has no slots assigned");
  add_node_once(given_, &all);
  seeds_ = std::move(all);
  return primaries;
}

Result<std::vector<NodeAddress>> BackupSource::ask_set(const NodeAddress& seed, BackupLink& link) {
  const Result<RespReply> nodes = link.ask({"CLUSTER", "NODES"});
  const auto members = nodes.ok() ? parse_cluster_nodes(nodes->text) : nodes.status();
  if (!members.ok()) return members.status();
  std::vector<NodeAddress> primaries;
  seeds_ = {given_};
  for (const ClusterMember& member : *members) {
    NodeAddress node = seed;
    if (!member.myself) {
      node.socket.clear();
      node.host = member.host;
      node.port = member.port;
    }
    add_node_once(node, &seeds_);
    if (!member.slots.empty()) primaries.push_back(node);
  }
  if (!primaries.empty()) return primaries;
  return Status::unavailable("the replica set of " + seed.text() + " has no primary");
}

// Each call begins with another node, because one that is cut off names former primaries.
Result<std::vector<NodeAddress>> BackupSource::find_primaries() {
  const std::vector<NodeAddress> seeds = seeds_;
  for (size_t tried = 1;; ++tried) {
    Result<std::vector<NodeAddress>> primaries = ask_primaries(seeds[turn_++ % seeds.size()]);
    if (primaries.ok() || tried == seeds.size()) return primaries;
  }
}

Result<FrozenShards> BackupSource::freeze(bool records) {
  const Result<std::vector<NodeAddress>> primaries = find_primaries();
  if (!primaries.ok()) return primaries.status();
  FrozenShards frozen;
  for (const NodeAddress& primary : *primaries) {
    Result<BackupLink> link = open_link(primary);
    // No write is held for a node that hangs, refuses this user, or is too old.
    const Status ready = link.ok() ? link->ask({"BACKUP", "HELP"}).status() : link.status();
    if (!ready.ok()) return ready;
    frozen.links.push_back(std::move(*link));
  }
  const Status opened =
      (frozen.links.size() == 1 ? open_sessions : open_sessions_while_held)(records, &frozen);
  if (!opened.ok()) return opened;
  return frozen;
}

Status copy_backup_rows(FrozenShards& frozen, BackupRows known, BlockWriter& file,
                        const BackupPulse& pulse, Backup* backup) {
  std::map<SlotRange, size_t> owners;
  for (size_t shard = 0; shard < frozen.shards.size(); ++shard) {
    for (const SlotRange& range : frozen.shards[shard].slots.ranges()) owners[range] = shard;
  }
  RowCopier copier(std::move(known), file, *backup);
  for (const auto& [range, shard] : owners) {
    BackupLink& link = frozen.links[shard];
    const std::string end = first_key_of_slot(range.last + 1u);
    Status done;
    for (std::string from = first_key_of_slot(range.first); done.ok() && from < end;) {
      done = pulse("copying", slot_of_row(from), kSlotCount);
      if (done.ok()) done = copier.copy_page(link, &from, end);
    }
    if (done.ok() && range == frozen.shards[shard].slots.ranges().back())
      done = link.ask({"BACKUP", "COPIED"}).status();
    if (!done.ok()) return done;
  }
  return {};
}

}  // namespace syntropy
