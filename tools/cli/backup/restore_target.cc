#include "tools/cli/backup/restore_target.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <sstream>
#include <thread>

#include "server/protocol/resp/quoting.h"

namespace syntropy {
namespace {

constexpr size_t kCommandBytes = size_t{1} << 20;
constexpr size_t kKeyCostBytes = 128;  // added for each key, which bounds their number
constexpr size_t kMostToldFailures = 10;
constexpr auto kRefusalTimeout = std::chrono::seconds(60);
constexpr auto kFirstPause = std::chrono::milliseconds(10);
constexpr auto kMaxPause = std::chrono::milliseconds(1000);

// Whether the command has not run, for a reason that passes by itself. After other errors that
// begin with CLUSTERDOWN, the command may have run.
bool is_passing_refusal(const RespReply& reply) {
  return reply.is_error("CLUSTERDOWN The cluster is down") ||
         reply.is_error("CLUSTERDOWN Hash slot not served") || reply.is_error("TRYAGAIN ") ||
         reply.is_error("LOADING ");
}

// The pauses before a refused command is sent again.
class RefusalBackoff {
 public:
  /// `address` must outlive this.
  explicit RefusalBackoff(const NodeAddress& address) : address_(address) {}

  /// kUnavailable, with the text of the refusal, once the time is up.
  Status pause(const RespReply& refusal) {
    if (std::chrono::steady_clock::now() >= deadline_) {
      return Status::unavailable(fmt::format("{} has refused writes for {} s: {}", address_.text(),
                                             kRefusalTimeout.count(), refusal.text));
    }
    std::this_thread::sleep_for(pause_);
    pause_ = std::min(2 * pause_, kMaxPause);
    return {};
  }

 private:
  const NodeAddress& address_;
  const std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + kRefusalTimeout;
  std::chrono::milliseconds pause_ = kFirstPause;
};

// For a command without a key. Calls `ask` until its reply is no passing refusal.
template <class Ask>
Result<RespReply> ask_until_taken(const NodeAddress& address, const Ask& ask) {
  for (RefusalBackoff backoff(address);;) {
    Result<RespReply> reply = ask();
    if (!reply.ok() || !is_passing_refusal(*reply)) return reply;
    if (Status paused = backoff.pause(*reply); !paused.ok()) return paused;
  }
}

// The commands to send again: each refused one, and the later ones of its key, which build on it.
std::vector<size_t> refused_commands(const std::vector<RespCommand>& commands,
                                     const std::vector<RespReply>& replies) {
  std::vector<size_t> refused;
  std::set<std::string_view> keys;
  for (size_t i = 0; i < commands.size(); ++i) {
    if (is_passing_refusal(replies[i])) keys.insert(commands[i][1]);
    if (keys.contains(commands[i][1])) refused.push_back(i);
  }
  return refused;
}

std::vector<RespCommand> commands_to_add(const std::string& key, const ValueContent& step) {
  // Only Syntropy has such a type, and it takes pieces.
  if (!step.own_type.empty())
    return {RespCommand{"RESTORE", key, "0", encode_dump_value(step), "APPEND"}};
  static const std::map<ValueShape, std::string> kNames = {{ValueShape::kHash, "HSET"},
                                                           {ValueShape::kSet, "SADD"},
                                                           {ValueShape::kList, "RPUSH"},
                                                           {ValueShape::kSortedSet, "ZADD"}};
  std::vector<RespCommand> commands = {RespCommand{kNames.at(step.type), key}};
  for (const ValueElement& element : step.elements) {
    if (step.type == ValueShape::kSortedSet)
      commands[0].push_back(fmt::format("{}", element.score));
    commands[0].push_back(element.name);
    if (step.type == ValueShape::kHash) commands[0].push_back(element.value);
    if (element.expires_at_ms != 0)
      commands.push_back(
          {"HPEXPIREAT", key, std::to_string(element.expires_at_ms), "FIELDS", "1", element.name});
  }
  return commands;
}

RespCommand restore_command(const std::string& key, const ValueContent& value,
                            uint64_t expires_at_ms, bool replaces) {
  RespCommand command = {"RESTORE", key, std::to_string(expires_at_ms)};
  command.push_back(encode_dump_value(value));
  command.emplace_back("ABSTTL");
  if (replaces) command.emplace_back("REPLACE");
  return command;
}

// It has the key's hash tag, if there is one.
std::string marker_of(const std::string& key) { return "syntropy-restore-unfinished:" + key; }

}  // namespace

Result<RespRouter*> RestoreTarget::router(uint16_t db) {
  if (routers_.contains(db)) return &routers_.at(db);
  Result<RespRouter> opened = RespRouter::open(address_, db);
  if (!opened.ok()) return opened.status();
  if (opened->node_count() > 1 && !address_.socket.empty())
    return Status::invalid_argument(
        "to restore into a cluster, use --host and --port instead of --socket");
  return &routers_.emplace(db, std::move(*opened)).first->second;
}

Result<uint64_t> RestoreTarget::key_count(uint16_t db) {
  const Result<RespRouter*> nodes = router(db);
  if (!nodes.ok()) return nodes.status();
  uint64_t keys = 0;
  for (size_t node = 0; node < (*nodes)->node_count(); ++node) {
    const Result<RespReply> reply =
        ask_until_taken(address_, [&] { return (*nodes)->ask_node(node, {"DBSIZE"}); });
    if (!reply.ok()) return reply.status();
    if (reply->is_error()) return Status::unavailable(address_.text() + ": " + reply->text);
    keys += static_cast<uint64_t>(reply->integer);
  }
  return keys;
}

Status RestoreTarget::load_library(const std::string& code) {
  const Result<RespRouter*> nodes = router(0);
  if (!nodes.ok()) return nodes.status();
  RespCommand command = {"FUNCTION", "LOAD", code};
  if (existing_ == Existing::kReplace) command.insert(command.end() - 1, "REPLACE");
  std::string refusal;
  for (size_t node = 0; node < (*nodes)->node_count(); ++node) {
    const Result<RespReply> reply =
        ask_until_taken(address_, [&] { return (*nodes)->ask_node(node, command); });
    if (!reply.ok()) return reply.status();
    const bool is_kept = existing_ == Existing::kKeep && reply->is_error("ERR Library ") &&
                         reply->text.ends_with("already exists");
    if (reply->is_error() && !is_kept) refusal = reply->text;
  }
  if (!refusal.empty()) note_failure(code.substr(0, code.find('\n')), refusal);
  return {};
}

Status RestoreTarget::create_feed(const std::string& definition) {
  ByteReader reader(definition);
  const Result<Feed> feed = decode_feed(&reader);
  const Result<RespRouter*> nodes = feed.ok() ? router(0) : feed.status();
  if (!nodes.ok()) return nodes.status();
  std::string refusal;
  for (size_t node = 0; node < (*nodes)->node_count(); ++node) {
    const Result<RespReply> reply = ask_until_taken(address_, [&] {
      return (*nodes)->ask_node(node, {"FEED", "RESTORE", definition, "ADOPT"});
    });
    if (!reply.ok()) return reply.status();
    if (reply->is_error()) refusal = reply->text;
  }
  if (!refusal.empty()) note_failure("feed " + feed->name, refusal);
  return {};
}

// This tool's own user comes last, because it may lose the right to change others. The node
// passes users on to the other nodes.
Status RestoreTarget::set_users(const std::vector<std::string>& lines) {
  Result<NodeConnection> node = NodeConnection::open(address_);
  if (!node.ok()) return node.status();
  const std::string own = address_.user.empty() ? "default" : address_.user;
  std::vector<RespCommand> commands;
  for (const std::string& line : lines) {
    RespCommand command = {"ACL", "SETUSER"};
    std::istringstream words(line.substr(line.find(' ') + 1));
    for (std::string word; std::getline(words, word, ' ');) command.push_back(std::move(word));
    if (command.size() < 3) continue;
    command.insert(command.begin() + 3, "reset");
    commands.insert(command[2] == own ? commands.end() : commands.begin(), std::move(command));
  }
  for (const RespCommand& command : commands) {
    const Result<RespReply> reply = ask_until_taken(address_, [&]() -> Result<RespReply> {
      Result<std::vector<RespReply>> replies = node->pipeline({command});
      if (!replies.ok()) return replies.status();
      return std::move(replies->front());
    });
    if (!reply.ok()) return reply.status();
    if (reply->is_error()) note_failure("user " + command[2], reply->text);
  }
  return {};
}

void RestoreTarget::note_kept(const std::string& key) {
  if (++counts_.kept <= kMostToldFailures) counts_.kept_keys.push_back(quote_arg(key));
}

void RestoreTarget::note_failure(const std::string& name, std::string_view why) {
  if (++counts_.failed <= kMostToldFailures)
    counts_.failures.push_back(fmt::format("{}: {}", quote_arg(name), why));
}

bool RestoreTarget::was_taken(const std::string& key, const RespReply& reply) {
  if (reply.is_error("BUSYKEY") || reply.is_error("ERR the key is the stream of a feed")) {
    note_kept(key);
  } else if (reply.is_error()) {
    note_failure(key, reply.text);
  }
  return !reply.is_error();
}

Result<std::vector<RespReply>> RestoreTarget::ask_all(uint16_t db,
                                                      const std::vector<RespCommand>& commands) {
  const Result<RespRouter*> nodes = router(db);
  Result<std::vector<RespReply>> replies = nodes.ok() ? (*nodes)->ask(commands) : nodes.status();
  for (RefusalBackoff backoff(address_); replies.ok();) {
    const std::vector<size_t> refused = refused_commands(commands, *replies);
    if (refused.empty()) break;
    if (Status paused = backoff.pause((*replies)[refused.front()]); !paused.ok()) return paused;
    std::vector<RespCommand> repeated;
    repeated.reserve(refused.size());
    for (const size_t i : refused) repeated.push_back(commands[i]);
    Result<std::vector<RespReply>> again = (*nodes)->ask(repeated);
    if (!again.ok()) return again;
    for (size_t i = 0; i < refused.size(); ++i) (*replies)[refused[i]] = std::move((*again)[i]);
  }
  return replies;
}

Result<RespReply> RestoreTarget::ask(uint16_t db, const RespCommand& command) {
  Result<std::vector<RespReply>> replies = ask_all(db, {command});
  if (!replies.ok()) return replies.status();
  if (replies->front().is_error())
    return Status::unavailable(address_.text() + ": " + replies->front().text);
  return std::move(replies->front());
}

// False: the key is kept, or the node has refused it.
Result<bool> RestoreTarget::begin_steps(uint16_t db, const std::string& key,
                                        const ValueContent& first) {
  const Result<RespReply> unfinished = ask(db, {"EXISTS", marker_of(key)});
  const Result<RespReply> exists = unfinished.ok() ? ask(db, {"EXISTS", key}) : unfinished;
  if (!exists.ok()) return exists.status();
  const bool replaces = existing_ == Existing::kReplace || unfinished->integer != 0;
  // A marker beside a key that is kept would let a later restore replace that key.
  if (exists->integer != 0 && !replaces) {
    note_kept(key);
    return false;
  }
  if (Status marked = ask(db, {"SET", marker_of(key), "1"}).status(); !marked.ok()) return marked;
  Result<bool> taken = send_step(db, {restore_command(key, first, 0, replaces)});
  if (!taken.ok() || *taken || unfinished->integer != 0) return taken;
  if (Status unmarked = ask(db, {"DEL", marker_of(key)}).status(); !unmarked.ok()) return unmarked;
  return false;
}

// False: the node has refused it.
Result<bool> RestoreTarget::send_step(uint16_t db, const std::vector<RespCommand>& commands) {
  const Result<std::vector<RespReply>> replies = ask_all(db, commands);
  if (!replies.ok()) return replies.status();
  return std::all_of(replies->begin(), replies->end(),
                     [&](const RespReply& reply) { return was_taken(commands[0][1], reply); });
}

Status RestoreTarget::write(uint16_t db, const std::string& key, const RestoredValue& value) {
  const uint64_t expires_at_ms = value.expires_at_ms;
  const uint64_t kept_before = counts_.kept;
  size_t steps = 0;
  Result<bool> taken = true;
  const Result<ValueContent> rest =
      value.export_pieces(kCommandBytes, [&](const ValueContent& step) {
        if (!taken.ok() || !*taken) return;
        taken =
            steps++ == 0 ? begin_steps(db, key, step) : send_step(db, commands_to_add(key, step));
      });
  if (taken.ok() && counts_.kept != kept_before) return observer_(db, {{}, {key}});
  if (!taken.ok() || !*taken) return taken.status();
  if (!rest.ok()) {
    note_failure(key, rest.status().message());
  } else if (steps != 0) {
    // The expiry comes last. Otherwise a later step could create the key again, without one.
    std::vector<RespCommand> last = commands_to_add(key, *rest);
    if (expires_at_ms != 0) last.push_back({"PEXPIREAT", key, std::to_string(expires_at_ms)});
    taken = send_step(db, last);
    if (!taken.ok() || !*taken) return taken.status();
    if (Status noted = observer_(db, {{key}, {}}); !noted.ok()) return noted;
    if (Status done = ask(db, {"DEL", marker_of(key)}).status(); !done.ok()) return done;
    ++counts_.written;
  } else if (!rest->is_empty()) {
    const RespCommand& command = batches_[db].emplace_back(
        restore_command(key, *rest, expires_at_ms, existing_ == Existing::kReplace));
    batched_bytes_ += key.size() + command[3].size() + kKeyCostBytes;
  }
  return batched_bytes_ >= kCommandBytes ? flush() : Status();
}

Status RestoreTarget::flush() {
  batched_bytes_ = 0;
  for (const auto& [db, commands] : std::exchange(batches_, {})) {
    const Result<std::vector<RespReply>> replies = ask_all(db, commands);
    if (!replies.ok()) return replies.status();
    Batch batch;
    for (size_t i = 0; i < commands.size(); ++i) {
      const std::string& key = commands[i][1];
      if (was_taken(key, (*replies)[i])) batch.written.emplace_back(key);
      if ((*replies)[i].is_error("BUSYKEY")) batch.kept.emplace_back(key);
    }
    counts_.written += batch.written.size();
    if (Status noted = observer_(db, batch); !noted.ok()) return noted;
  }
  return {};
}

}  // namespace syntropy
