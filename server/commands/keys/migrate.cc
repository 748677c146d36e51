// MIGRATE: moves keys to another server, one connection and one round trip for all of them.
//
// A key is sent as it is at one moment. It is deleted here only if it is still that, and else sent again.
// No key moves between the nodes of one cluster this way, because only the owner of its slot takes it.
#include <algorithm>
#include <climits>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/cluster.h"
#include "server/cluster/redirect.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/values.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/execution/execution.h"
#include "server/protocol/client/node_connection.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

constexpr int64_t kDefaultTimeoutMs = 1000;
constexpr int kMostTries = 100;  // of a key that clients write to meanwhile

struct MigrateRequest {
  std::string host;
  uint16_t port = 0;
  int64_t db = 0;
  int64_t timeout_ms = kDefaultTimeoutMs;
  bool copy = false;
  bool replace = false;
  std::vector<std::string> auth;  // AUTH with its arguments; empty: none
  std::vector<std::string> keys;
};

/// False after replying with an error.
bool parse(Call& call, MigrateRequest* request) {
  const std::optional<int64_t> timeout = int64_argument(call, 5);
  if (!timeout) return false;
  const std::optional<int64_t> db = int64_argument(call, 4);
  if (!db) return false;
  request->host = call.args[1];
  const std::optional<int64_t> port = parse_int64(call.args[2]);
  if (!port || *port < 1 || *port > std::numeric_limits<uint16_t>::max()) {
    call.reply.error("ERR Invalid port number: " + std::string(call.args[2]));
    return false;
  }
  request->port = static_cast<uint16_t>(*port);
  request->db = *db;
  if (*timeout > 0) request->timeout_ms = *timeout;
  for (size_t i = 6; i < call.argc(); ++i) {
    const std::string_view option = call.args[i];
    const size_t rest = call.argc() - i - 1;
    if (equals_ignoring_case(option, "copy")) {
      request->copy = true;
    } else if (equals_ignoring_case(option, "replace")) {
      request->replace = true;
    } else if (equals_ignoring_case(option, "auth") && rest >= 1) {
      request->auth = {"AUTH", std::string(call.args[++i])};
    } else if (equals_ignoring_case(option, "auth2") && rest >= 2) {
      request->auth = {"AUTH", std::string(call.args[i + 1]), std::string(call.args[i + 2])};
      i += 2;
    } else if (equals_ignoring_case(option, "keys")) {
      if (!call.args[3].empty()) {
        call.reply.error(
            "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string");
        return false;
      }
      request->keys.assign(call.args.begin() + static_cast<std::ptrdiff_t>(i) + 1, call.args.end());
      return true;
    } else {
      reply_syntax_error(call);
      return false;
    }
  }
  request->keys.emplace_back(call.args[3]);
  return true;
}

/// A key as it was sent.
struct Sent {
  std::string key;
  HlcStamp stamp = 0;  // the newest in the row
};

class Migration {
 public:
  Migration(Call& call, const MigrateRequest& request) : call_(call), request_(request) {}

  void run() {
    std::vector<std::string> keys = request_.keys;
    bool found = false;
    for (int tries = 0; !keys.empty(); ++tries) {
      if (tries == kMostTries) return fail("a key keeps changing");
      const bool replace = request_.replace || tries > 0;
      Result<std::vector<Sent>> sent = send(keys, replace);
      if (!sent.ok()) return fail(sent.status().message());
      if (unreachable_) {
        return call_.reply.error("IOERR error or timeout writing to target instance");
      }
      if (sent->empty()) break;
      found = true;
      if (!hear(&*sent)) return;
      keys.clear();
      if (request_.copy) break;
      const Status gone = remove(*sent, &keys);
      if (!gone.ok()) return fail(gone.message());
    }
    if (!error_.empty()) {
      return call_.reply.error("ERR Target instance replied with error: " + error_);
    }
    if (!found) return call_.reply.simple_string("NOKEY");
    call_.reply.ok();
  }

 private:
  void fail(std::string_view why) { call_.reply.error("ERR " + std::string(why)); }

  /// Reads the keys that are here and writes them to the connection, which is made for the first.
  Result<std::vector<Sent>> send(const std::vector<std::string>& keys, bool replace) {
    std::vector<Sent> sent;
    Tick tick(call_.server.keyspace);
    const bool in_cluster = call_.server.has_slots();
    for (const std::string& key : keys) {
      std::optional<RowView> row;
      std::string payload;
      const RunOutcome read = run_command(tick, {.now_ms = call_.server.clock.wall_ms()}, [&] {
        row = tick.get(call_.db(), key);
        if (row) payload = dump_payload(tick, stored_value(tick, call_.db(), key, *row));
      });
      if (read != RunOutcome::kDone) return tick.error();
      if (!row) continue;
      const Result<HlcStamp> newest = newest_stamp_of(*row);
      if (!newest.ok()) return newest.status();
      if (!begin()) {
        unreachable_ = true;
        return sent;
      }
      const uint64_t now_ms = call_.server.clock.wall_ms();
      const uint64_t expires_at_ms = key_expiry(*row);
      const uint64_t ttl = expires_at_ms == 0       ? 0
                           : expires_at_ms > now_ms ? expires_at_ms - now_ms
                                                    : 1;
      std::vector<std::string> words = {in_cluster ? "RESTORE-ASKING" : "RESTORE", key,
                                        std::to_string(ttl), std::move(payload)};
      if (replace) words.emplace_back("REPLACE");
      target_->queue(words);
      sent.push_back({key, *newest});
    }
    return sent;
  }

  bool begin() {
    if (target_) return true;
    const int timeout_ms = static_cast<int>(std::min<int64_t>(request_.timeout_ms, INT_MAX));
    Result<ClientSocket> socket = ClientSocket::connect(
        request_.host, request_.port, ClientSocket::Family::kIpv4IfAny, wait_limit_ms(timeout_ms));
    if (!socket.ok()) return false;
    socket->use_tls(call_.server.tls->current().nodes);
    target_.emplace(std::move(*socket), request_.host, timeout_ms);
    if (!request_.auth.empty()) target_->queue(request_.auth);
    select_ = request_.db != 0 || !call_.server.has_slots();
    if (select_) target_->queue({"SELECT", std::to_string(request_.db)});
    auth_ = !request_.auth.empty();
    // A key leaves this shard only when it is as safe in the other one.
    const WriteAcks acks =
        call_.client.write_acks.value_or(call_.server.config.current()->cluster.write_acks);
    acks_ = call_.server.has_slots() && acks != WriteAcks::kOne;
    if (acks_) target_->queue({"CLIENT", "WRITE-ACKS", std::string(write_acks_name(acks))});
    return true;
  }

  /// Reads the replies; what was refused is taken off `sent`. False after replying with an error.
  bool hear(std::vector<Sent>* sent) {
    if (!target_->flush().ok()) {
      call_.reply.error("IOERR error or timeout writing to target instance");
      return false;
    }
    for (bool* const wanted : {&auth_, &select_, &acks_}) {
      if (!std::exchange(*wanted, false)) continue;
      const Result<RespReply> reply = target_->receive();
      if (!reply.ok()) return lost();
      // A redis-server and a standalone node have no such guarantee.
      if (reply->is_error() && (wanted != &acks_ || !reply->text.starts_with("ERR "))) {
        call_.reply.error("ERR Target instance replied with error: " + reply->text);
        return false;
      }
    }
    std::vector<Sent> taken;
    for (Sent& one : *sent) {
      const Result<RespReply> reply = target_->receive();
      if (!reply.ok()) {
        // What was answered so far is there, and needn't be here.
        std::vector<std::string> again;
        if (!request_.copy) (void)remove(taken, &again);
        return lost();
      }
      if (!reply->is_error()) {
        taken.push_back(std::move(one));
      } else if (error_.empty()) {
        error_ = reply->text;
      }
    }
    *sent = std::move(taken);
    return true;
  }

  bool lost() {
    call_.reply.error("IOERR error or timeout reading from target instance");
    return false;
  }

  /// Deletes what is still as it was sent; the rest has to be sent again.
  Status remove(const std::vector<Sent>& sent, std::vector<std::string>* again) {
    if (sent.empty()) return {};
    const RunTerms terms{.now_ms = call_.server.clock.wall_ms(), .lock = RunLock::kExclusive};
    return run_alone(call_.server, terms, [&](Tick& tick) {
      if (Status own = check_slot(sent.front().key, tick); !own.ok()) return own;
      for (const Sent& one : sent) {
        const std::optional<RowView> row = tick.get(call_.db(), one.key);
        if (!row) continue;
        const Result<HlcStamp> newest = newest_stamp_of(*row);
        if (!newest.ok()) return newest.status();
        if (*newest > one.stamp) {
          again->push_back(one.key);
        } else if (tick.erase(call_.db(), one.key)) {
          ++removed_;
        }
      }
      call_.tick.set_changes(removed_);
      return Status();
    });
  }

  /// The slot may have begun to move while the other server answered.
  Status check_slot(std::string_view key, Tick& tick) const {
    if (!call_.server.has_slots()) return {};
    const std::shared_ptr<const Routing> routing = call_.server.cluster->gate().routing();
    tick.set_routing_generation(routing->generation);
    RequestKeys keys;
    keys.add(key);
    if (!redirect(*routing, keys, {.writes = true, .may_serve = true})) return {};
    return Status::unavailable("the keys were copied, but not deleted here: their slot is being moved");
  }

  Call& call_;
  const MigrateRequest& request_;
  std::optional<NodeConnection> target_;
  bool unreachable_ = false;
  // Whether the reply to AUTH, SELECT or CLIENT WRITE-ACKS has yet to come.
  bool auth_ = false;
  bool select_ = false;
  bool acks_ = false;
  std::string error_;  // the first of the target's
  uint64_t removed_ = 0;
};

void migrate_command(Call& call) {
  MigrateRequest request;
  if (!parse(call, &request)) return;
  Migration(call, request).run();
}

/// The one key, or those behind KEYS.
bool find_migrated_keys(std::span<const std::string_view> args, std::vector<size_t>* indexes) {
  if (args.size() < 6) return false;
  if (!args[3].empty()) {
    indexes->push_back(3);
    return true;
  }
  for (size_t i = 6; i < args.size(); ++i) {
    if (equals_ignoring_case(args[i], "auth")) {
      ++i;
    } else if (equals_ignoring_case(args[i], "auth2")) {
      i += 2;
    } else if (equals_ignoring_case(args[i], "keys")) {
      for (size_t k = i + 1; k < args.size(); ++k) indexes->push_back(k);
      return !indexes->empty();
    }
  }
  indexes->push_back(3);
  return true;
}

constexpr CommandSpec kMigrateSpecs[] = {
    {.name = "migrate",
     .arity = -6,
     .flags = kWrite | kMovableKeys | kWorker | kAsksPeer,
     .keys = {3, 3, 1, "RW access delete"},
     .handler = migrate_command,
     .since = "2.6.0",
     .summary = "Moves keys to another server.",
     .complexity = "O(N) where N is the size of the values",
     .syntax = "host port <key|\"\"> destination-db timeout [COPY] [REPLACE] "
               "[AUTH password|AUTH2 username password] [KEYS key [key ...]]",
     .categories = "@keyspace @write @slow @dangerous",
     .tips = "nondeterministic_output",
     .find_keys = find_migrated_keys},
};

}  // namespace

std::span<const CommandSpec> migrate_commands() { return kMigrateSpecs; }

}  // namespace syntropy
