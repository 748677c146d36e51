#include "tools/cli/follow/key_copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "server/protocol/resp/quoting.h"
#include "server/services/health/info_fields.h"
#include "server/services/replica_feed.h"
#include "tools/cli/compare/server_survey.h"
#include "tools/cli/import/rdb_import.h"

namespace syntropy {
namespace {

constexpr size_t kQueuedCommands = 2000;
constexpr size_t kQueuedBytes = size_t{8} << 20;
constexpr size_t kKeysAtOnce = 500;
constexpr size_t kMaxLeftOutKeys = 1'000'000;
constexpr char kReplicaWaitMs[] = "300";

// A field may expire at the target before a command on it arrives.
bool has_expiring_fields(std::string_view payload) {
  return !payload.empty() && payload.front() >= 22 && payload.front() <= 25;
}

RespCommand expiry_query(const RespKeyServer& server, const std::string& key) {
  return {server.has_exact_expiry() ? "PEXPIRETIME" : "PTTL", key};
}

uint64_t expiry_of_reply(const RespKeyServer& server, const RespReply& reply, uint64_t now_ms) {
  if (reply.integer < 0) return 0;
  return static_cast<uint64_t>(reply.integer) + (server.has_exact_expiry() ? 0 : now_ms);
}

int64_t online_replicas(const InfoFields& info) {
  return std::ranges::count_if(info, [](const auto& field) {
    return field.first.starts_with("slave") &&
           field_text(parse_info_parts(field.second), "state") == "online";
  });
}

}  // namespace

void KeyCopier::queue(const DatabaseKey& key, RespCommand command, bool is_replay) {
  for (const std::string& word : command) queued_bytes_ += word.size();
  keys_.push_back(key);
  commands_.push_back(std::move(command));
  are_replays_.push_back(is_replay);
}

bool KeyCopier::is_queue_full() const {
  return commands_.size() >= kQueuedCommands || queued_bytes_ >= kQueuedBytes;
}

void KeyCopier::drop_queue() {
  keys_.clear();
  commands_.clear();
  are_replays_.clear();
  queued_bytes_ = 0;
}

void KeyCopier::add_dumped(const RdbReader::Entry& entry, StreamPoint basis) {
  const DatabaseKey key{entry.database, entry.key};
  // Only Syntropy can append a piece to a value.
  if (!target_.topology().is_syntropy && !(entry.is_first && entry.is_last))
    return tracker_.mark_stale(key);
  RespCommand command = restore_command_of(entry, /*replaces=*/true);
  ChangeTracker::Copy copy{.expires_at_ms = static_cast<uint64_t>(entry.expires_at_ms.value_or(0))};
  for (const std::string& word : command) copy.bytes += word.size();
  const auto expires = [](const ValueElement& element) { return element.expires_at_ms != 0; };
  // Of a value in pieces, only the last one is known here.
  if (!entry.is_first) copy.bytes += RdbReader::kPieceBytes;
  const bool may_have_expiring_fields =
      entry.value.type == ValueShape::kHash &&
      (!entry.is_first || std::ranges::any_of(entry.value.elements, expires));
  if (entry.is_last && !may_have_expiring_fields) copy.basis = basis;
  tracker_.note_copy(key, copy, clock_.wall_ms());
  written_keys_ += entry.is_last ? 1 : 0;
  queue(key, std::move(command), /*is_replay=*/false);
}

Status KeyCopier::leave_out(const DatabaseKey& key, const std::string& what) {
  if (!leaves_out_ || left_out_.size() >= kMaxLeftOutKeys)
    return Status::invalid_argument("the target can't hold " + what +
                                    ". --leave-out skips such keys");
  left_out_.insert(key);
  return {};
}

// An older Redis refuses the dumps of newer types, but may know the commands. Returns its refusal.
Result<std::string> KeyCopier::rebuild(const DatabaseKey& key) {
  const Result<RespKeyServer*> from = source_.database(key.db);
  const Result<RespKeyServer*> to = from.ok() ? target_.database(key.db) : from;
  if (!to.ok()) return to.status();
  const Result<std::vector<KeyOutline>> states = (*from)->look({&key.key, 1});
  const auto copies = states.ok() ? (*from)->copies({&key.key, 1}, *states) : states.status();
  if (!copies.ok()) return Status::unavailable(std::string(copies.status().message()));
  // Without a basis, each later change has the key read again.
  tracker_.note_copy(key, {}, clock_.wall_ms());
  if (!copies->front()) {
    tracker_.mark_stale(key);
    return std::string();
  }
  Result<std::string> refusal = (*to)->rebuild(*copies->front(), **from, /*only_absent=*/false);
  return refusal.ok() ? refusal : Status::unavailable(std::string(refusal.status().message()));
}

Status KeyCopier::send(uint32_t db, size_t begin, size_t end) {
  const auto first = std::make_move_iterator(commands_.begin());
  const Result<std::vector<RespReply>> replies =
      target_.ask(db, {first + static_cast<ptrdiff_t>(begin), first + static_cast<ptrdiff_t>(end)});
  if (!replies.ok()) return replies.status();
  std::vector<RespCommand> deletions;
  for (size_t i = begin; i < end; ++i) {
    const RespReply& reply = (*replies)[i - begin];
    if (!reply.is_error()) continue;
    if (are_replays_[i]) {
      tracker_.mark_stale(keys_[i]);
      continue;
    }
    const Result<std::string> refusal =
        target_.topology().is_syntropy ? Result<std::string>(reply.text) : rebuild(keys_[i]);
    if (!refusal.ok()) return refusal.status();
    if (refusal->empty()) continue;
    const Status skipped = leave_out(
        keys_[i], fmt::format("{} in database {}: {}", quote_arg(keys_[i].key), db, *refusal));
    if (!skipped.ok()) return skipped;
    tracker_.note_copy(keys_[i], {}, clock_.wall_ms());
    deletions.push_back({"DEL", keys_[i].key});  // its former value must not stay
  }
  return deletions.empty() ? Status() : target_.ask(db, deletions).status();
}

Status KeyCopier::flush() {
  Status sent;
  for (size_t begin = 0, end = 0; sent.ok() && begin < keys_.size(); begin = end) {
    while (end < keys_.size() && keys_[end].db == keys_[begin].db) ++end;
    sent = send(keys_[begin].db, begin, end);
  }
  drop_queue();
  return sent;
}

Result<std::vector<KeyCopier::Dumped>> KeyCopier::dump(const std::vector<DatabaseKey>& keys) {
  const Result<RespKeyServer*> server = source_.database(keys.front().db);
  if (!server.ok()) return server.status();
  std::vector<RespCommand> commands;
  for (const DatabaseKey& key : keys) {
    commands.push_back({"DUMP", key.key});
    commands.push_back(expiry_query(**server, key.key));
  }
  Result<std::vector<RespReply>> replies = source_.ask(keys.front().db, commands);
  if (!replies.ok()) return replies.status();
  std::vector<Dumped> dumped;
  for (size_t i = 0; i < replies->size(); i += 2) {
    RespReply& payload = (*replies)[i];
    const RespReply& expiry = (*replies)[i + 1];
    if (payload.is_error() || expiry.is_error())
      return Status::invalid_argument("the source answers: " +
                                      (payload.is_error() ? payload : expiry).text);
    // No command tells of a key that has expired between the two, until the source removes it.
    if (expiry.integer == -2) payload = {};
    const ChangeTracker::Copy copy{
        payload.text.size(), {}, expiry_of_reply(**server, expiry, clock_.wall_ms())};
    dumped.push_back({std::move(payload), copy});
  }
  return dumped;
}

// Nothing if the node refuses any of it: then the key is read as all others are.
Result<std::optional<KeyCopier::Dumped>> KeyCopier::dump_with_basis(
    const DatabaseKey& key, const StreamOfId& stream_of_id) {
  const Result<RespKeyServer*> server = source_.database(key.db);
  if (!server.ok()) return server.status();
  Result<std::vector<RespReply>> replies =
      (*server)->router().ask_owner(key.key, {{"MULTI"},
                                              {"DUMP", key.key},
                                              expiry_query(**server, key.key),
                                              {"INFO", "replication"},
                                              {"EXEC"}});
  if (!replies.ok()) return Status::unavailable(std::string(replies.status().message()));
  std::vector<RespReply>& results = replies->back().elements;
  if (results.size() != 3 || std::ranges::any_of(results, [](auto& one) { return one.is_error(); }))
    return std::optional<Dumped>();
  const InfoFields info = parse_info(results[2].text);
  const std::string id = field_text(info, "master_replid");
  ChangeTracker::Copy copy{
      results[0].text.size(), {}, expiry_of_reply(**server, results[1], clock_.wall_ms())};
  // Syntropy reads a transaction from a snapshot, which may be older than the offset.
  const std::optional<uint64_t> stream = stream_of_id(id);
  if (stream && !id.starts_with(ReplicaFeed::kIdPrefix) && !has_expiring_fields(results[0].text))
    copy.basis = {*stream, static_cast<uint64_t>(field_number(info, "master_repl_offset"))};
  return std::optional(Dumped{std::move(results[0]), copy});
}

Status KeyCopier::copy(const std::vector<DatabaseKey>& keys, const StreamOfId& stream_of_id) {
  Result<std::vector<Dumped>> dumped = std::vector<Dumped>();
  if (keys.size() == 1 && tracker_.is_large(keys.front())) {
    Result<std::optional<Dumped>> one = dump_with_basis(keys.front(), stream_of_id);
    if (!one.ok()) return one.status();
    if (*one) dumped->push_back(**std::move(one));
  }
  if (dumped->empty()) dumped = dump(keys);
  if (!dumped.ok()) return dumped.status();
  for (size_t i = 0; i < keys.size(); ++i) {
    auto& [payload, copy] = (*dumped)[i];
    tracker_.note_copy(keys[i], copy, clock_.wall_ms());
    left_out_.erase(keys[i]);
    RespCommand command = {"DEL", keys[i].key};
    if (!payload.is_nil()) {
      command = {"RESTORE", keys[i].key, std::to_string(copy.expires_at_ms),
                 "",        "REPLACE",   "ABSTTL"};
      command[3] = std::move(payload.text);
    }
    queue(keys[i], std::move(command), /*is_replay=*/false);
  }
  written_keys_ += keys.size();
  return flush();
}

Status KeyCopier::catch_up(bool is_urgent, const StreamOfId& stream_of_id) {
  for (ChangeTracker::Replay& replay : tracker_.take_replays())
    queue(replay.key, std::move(replay.command), /*is_replay=*/true);
  Status done = flush();
  while (done.ok()) {
    const std::vector<DatabaseKey> keys =
        tracker_.take_stale(kKeysAtOnce, clock_.wall_ms(), is_urgent);
    if (keys.empty()) break;
    done = copy(keys, stream_of_id);
  }
  return done;
}

Status KeyCopier::copy_libraries() {
  const Result<RespKeyServer*> from = source_.database(0);
  const Result<RespKeyServer*> to = from.ok() ? target_.database(0) : from;
  if (!to.ok()) return to.status();
  std::map<std::string, std::string> wanted;
  for (size_t node = 0; node < (*from)->router().node_count(); ++node) {
    auto libraries = libraries_of_node((*from)->router(), node);
    if (!libraries.ok()) return libraries.status();
    wanted.merge(*libraries);
  }
  const auto present = load_libraries((*to)->router());
  if (!present.ok()) return present.status();
  std::map<std::string, std::optional<std::string>> changes;
  for (const auto& [name, code] : *present) changes[name] = std::nullopt;
  for (const auto& [name, code] : wanted) changes[name] = code;
  // Deletions come first, because a function may have moved to another library.
  for (const bool deletes : {true, false}) {
    for (const auto& [name, code] : changes) {
      if (code.has_value() == deletes || (present->contains(name) && code == present->at(name)))
        continue;
      const Result<std::string> refused = store_library((*to)->router(), name, code);
      if (!refused.ok()) return refused.status();
      if (refused->empty()) continue;
      return {refused->starts_with("ERR") ? StatusCode::kInvalidArgument : StatusCode::kUnavailable,
              fmt::format("the target refuses the library {}: {}", quote_arg(name), *refused)};
    }
  }
  return {};
}

// Each connection is asked, because a node that has restarted would answer on a new one.
Result<KeyCopier::Durability> KeyCopier::durability() {
  bool is_replicated = true;
  for (const auto& [db, server] : target_.open_databases()) {
    RespRouter& router = server->router();
    for (size_t node = 0; node < router.node_count(); ++node) {
      const Result<RespReply> info = router.ask_node(node, {"INFO", "replication"});
      if (!info.ok()) return Status::unavailable(std::string(info.status().message()));
      const InfoFields fields = parse_info(info->text);
      if (field_text(fields, "role") != "master")
        return Status::unavailable("a node of the target is no longer a primary");
      const int64_t replicas = online_replicas(fields);
      const bool syncs = target_.topology().is_syntropy;
      RespCommand wait = {syncs ? "WAITAOF" : "WAIT", std::to_string(replicas), kReplicaWaitMs};
      if (syncs) wait.insert(wait.begin() + 1, "1");
      const Result<RespReply> held = router.ask_node(node, wait);
      if (!held.ok()) return Status::unavailable(std::string(held.status().message()));
      if (held->is_error() || held->elements.size() != (syncs ? 2 : 0))
        return Status::unavailable("the target answers " + wait[0] + " with: " + held->text);
      if (syncs && held->elements[0].integer != 1) return Durability::kUnsynced;
      is_replicated &= (syncs ? held->elements[1].integer : held->integer) >= replicas;
    }
  }
  return is_replicated ? Durability::kOnReplicas : Durability::kOnPrimaries;
}

}  // namespace syntropy
