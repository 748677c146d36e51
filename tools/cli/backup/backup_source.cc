#include "tools/cli/backup/backup_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>

#include "storage/base/clock.h"
#include "storage/keyspace/format_gate.h"
#include "storage/row/local_keys.h"

namespace syntropy {
namespace {

Status unexpected_reply(const BackupLink& link) {
  return Status::invalid_argument("the node at " + link.address() + " sent an unexpected reply");
}

// `modes`: for BackupLink::open_session() of each link.
Status open_sessions(const std::vector<std::string_view>& modes, FrozenShards* frozen) {
  for (size_t i = 0; i < modes.size(); ++i) {
    BackupLink& link = *frozen->links[i];
    const Result<RespReply> reply = link.open_session(modes[i]);
    if (!reply.ok()) return reply.status();
    ByteReader bytes(reply->elements[1].text);
    const Result<SlotRanges> slots = SlotRanges::decode(&bytes);
    if (!slots.ok()) return unexpected_reply(link);
    frozen->time_ms = std::max(frozen->time_ms, static_cast<uint64_t>(reply->elements[0].integer));
    frozen->shards.push_back({link.address(), *slots, reply->elements[2].text});
    ByteReader point(reply->elements.size() > 3 ? reply->elements[3].text : std::string_view());
    (void)read_log_point(&point, &frozen->points.emplace_back());  // an older node gives none
  }
  if (covers_each_slot_once(frozen->shards)) return {};
  return Status::unavailable("some slots have no primary, or two; see 'syntropy cluster status'");
}

Status open_sessions_while_held(const std::vector<std::string_view>& modes, FrozenShards* frozen) {
  const uint64_t begun_us = SystemClock().monotonic_us();
  std::vector<int64_t> tokens;
  Status done;
  while (done.ok() && tokens.size() < frozen->topology.shards.size()) {
    const Result<RespReply> token = frozen->links[tokens.size()]->ask({"BACKUP", "HOLD"});
    done = token.status();
    if (done.ok()) tokens.push_back(token->integer);
  }
  if (done.ok()) done = open_sessions(modes, frozen);
  for (size_t i = 0; i < tokens.size(); ++i) {
    const Result<RespReply> held =
        frozen->links[i]->ask({"BACKUP", "RELEASE", std::to_string(tokens[i])});
    if (done.ok()) done = held.status();
    if (done.ok() && held->integer != 1)
      done = Status::incomplete("the primaries did not all answer within one second");
  }
  frozen->held_us = SystemClock().monotonic_us() - begun_us;
  return done;
}

// Whether the node has BACKUP OPEN FOLLOW. No write is held for a node that fails here: one that
// hangs, refuses this user, or is too old.
Result<bool> can_follow(BackupLink& link) {
  const Result<RespReply> help = link.ask({"BACKUP", "HELP"});
  if (!help.ok()) return help.status();
  return std::ranges::any_of(help->elements,
                             [](const RespReply& line) { return line.text.starts_with("RESUME"); });
}

std::string first_key_of_slot(uint32_t slot) {
  if (slot == kSlotCount) return std::string(kRowKeysEnd);
  std::string key;
  put_fixed16_be(&key, static_cast<uint16_t>(slot));
  return key;
}

// A damaged row is left to the verification.
bool needs_newer_format(const BackupItem& row) {
  return check_backup_row(row.key, row.value).ok() && !row.value.empty() &&
         format_level_of_row(row.key, row.value) > FormatLevel::kAllTypes;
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
    // A tool that reads only format 1 must say that it is too old, and not that the backup is damaged.
    if (backup_.format < kPatchingBackupFormat && std::ranges::any_of(*rows, needs_newer_format))
      backup_.format = kPatchingBackupFormat;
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

Result<RespReply> BackupLink::open_session(std::string_view mode) {
  constexpr size_t kElements = 3;
  RespCommand open = {"BACKUP", "OPEN"};
  if (!mode.empty()) open.emplace_back(mode);
  RespCommand with_format = open;
  with_format.insert(with_format.end(), {"FORMAT", std::to_string(kElementBackupFormat)});
  Result<RespReply> reply = ask(with_format, kElements);
  knows_elements_ = reply.ok() && reply->elements.size() > 4 &&
                    reply->elements[4].integer >= kElementBackupFormat;
  // An older node refuses the option. Any other refusal comes again.
  if (!reply.status().is(StatusCode::kInvalidArgument)) return reply;
  return ask(open, kElements);
}

Result<std::shared_ptr<BackupLink>> BackupLink::open(const NodeAddress& address) {
  Result<NodeConnection> connection = NodeConnection::open(address);
  if (!connection.ok()) return connection.status();
  return std::make_shared<BackupLink>(address.text(), std::move(*connection));
}

Result<FrozenShards> BackupSource::freeze() {
  Result<Topology> topology = finder_.find();
  if (!topology.ok()) return topology.status();
  FrozenShards frozen;
  frozen.topology = *std::move(topology);
  std::vector<std::string_view> modes;
  for (const ShardNodes& shard : frozen.topology.shards) {
    const Result<std::shared_ptr<BackupLink>> link = BackupLink::open(shard.primary);
    const Result<bool> follows = link.ok() ? can_follow(**link) : link.status();
    if (!follows.ok()) return follows.status();
    frozen.links.push_back(*link);
    modes.emplace_back();
    if (records_) modes.back() = *follows ? "FOLLOW" : "RECORD";
  }
  for (size_t i = 0; records_ && i < frozen.topology.slotless.size(); ++i) {
    const NodeAddress& node = frozen.topology.slotless[i];
    const Result<std::shared_ptr<BackupLink>> link = BackupLink::open(impatient(node));
    // A node that can't record must not keep the others from being saved.
    if (!link.ok() || !(*link)->open_session("FOLLOW").ok()) continue;
    (*link)->set_timeout_s(node.timeout_s);
    frozen.links.push_back(*link);
    modes.emplace_back("FOLLOW");
  }
  const bool is_one_shard = frozen.topology.shards.size() == 1;
  const Status opened = (is_one_shard ? open_sessions : open_sessions_while_held)(modes, &frozen);
  if (!opened.ok()) return opened;
  for (size_t i = 0; i < frozen.links.size(); ++i) {
    if (frozen.shards[i].slots.empty()) (void)frozen.links[i]->ask({"BACKUP", "COPIED"});
  }
  return frozen;
}

void BackupSource::announce(uint64_t time_ms) {
  const Result<Topology> topology = finder_.find();
  if (!topology.ok()) return;
  for (const NodeAddress& node : topology->all_nodes()) {
    const Result<std::shared_ptr<BackupLink>> link = BackupLink::open(impatient(node));
    if (link.ok()) (void)(*link)->ask({"BACKUP", "NOTE", std::to_string(time_ms)});
  }
}

Result<std::vector<std::string>> list_users(BackupLink& link) {
  const Result<RespReply> users = link.ask({"ACL", "LIST"});
  if (!users.ok()) return users.status();
  return users->flattened();
}

Status copy_backup_rows(FrozenShards& frozen, BackupRows known, BlockWriter& file,
                        const BackupPulse& pulse, Backup* backup) {
  std::map<SlotRange, size_t> owners;
  for (size_t shard = 0; shard < frozen.shards.size(); ++shard) {
    for (const SlotRange& range : frozen.shards[shard].slots.ranges()) owners[range] = shard;
  }
  RowCopier copier(std::move(known), file, *backup);
  for (const auto& [range, shard] : owners) {
    BackupLink& link = *frozen.links[shard];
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
