// SYNC and PSYNC: a dump of all keys, and for replicas the stream of writes behind it
// (server/services/replica_feed.h). REPLCONF says how they are wanted.
//
//   reply := *LF ("$" length CRLF dump / "$EOF:" mark CRLF dump mark)
//   dump: server/protocol/rdb/rdb_reader.h; mark: 40 bytes, for those who said REPLCONF capa eof
//
// The dump (store_dump.h) is sent as the client takes it, so it costs a worker's time and no space on
// the disk. Where its length has to be said first, it is made twice, the first time to be measured.
//
// All servers from Redis 7.0 on read the dump, unless fields of a hash expire. Then it depends on the
// client:
//   Valkey 9, Redis 8    they say who they are, and get their own format
//   another replica      Redis 7.0 and 7.4 can't be told apart. The dump has plain hashes, and
//                        HPEXPIREAT follows in the stream
//   a file; or too many such fields for the replica's output buffer      the format of Redis 7.4

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "rpc/crypto.h"
#include "server/cluster/cluster.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/server/store_dump.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"
#include "server/execution/execution.h"
#include "server/protocol/resp/request_writer.h"
#include "server/services/replica_feed.h"
#include "server/system/logger.h"
#include "storage/keyspace/keyspace.h"
#include "storage/types/collection_reader.h"

namespace syntropy {
namespace {

constexpr uint64_t kMostUnread = size_t{1} << 20;  // sent ahead of what the client has taken
constexpr std::chrono::milliseconds kWait{1};
constexpr uint64_t kSignOfLifeMs = 1000;  // while the dump is measured

enum class Transfer : uint8_t { kDumpOnly, kSync, kPsync };

/// Sends bytes no faster than the client reads them.
class SlowSender {
 public:
  explicit SlowSender(Call& call)
      : call_(call),
        timeout_ms_(static_cast<uint64_t>(call.server.config.current()->replication.timeout_s) *
                    1000),
        begun_at_(total_out()),
        shown_life_ms_(now_ms()) {}

  /// False: the client is gone, or has read nothing for repl-timeout.
  bool send(std::string bytes) {
    if (!wait(kMostUnread)) return false;
    pushed_ += bytes.size();
    call_.client.push(std::move(bytes));
    return true;
  }

  /// Says now and then that something is to come, by an empty line. False: the client is gone.
  bool show_life() {
    if (call_.client.shared.closing.load(std::memory_order_relaxed)) return false;
    if (now_ms() - shown_life_ms_ < kSignOfLifeMs) return true;
    shown_life_ms_ = now_ms();
    return send("\n");
  }

  /// Waits until no more than that is unread. False as send().
  bool wait(uint64_t most_unread) {
    uint64_t unread = this->unread();
    uint64_t since_ms = now_ms();
    while (unread > most_unread) {
      if (call_.client.shared.closing.load(std::memory_order_relaxed)) return false;
      std::this_thread::sleep_for(kWait);
      if (const uint64_t left = this->unread(); left != unread) {
        unread = left;
        since_ms = now_ms();
      } else if (now_ms() - since_ms > timeout_ms_) {
        return false;
      }
    }
    return true;
  }

 private:
  uint64_t total_out() const {
    return call_.client.shared.total_out.load(std::memory_order_relaxed);
  }
  uint64_t unread() const { return pushed_ - std::min(pushed_, total_out() - begun_at_); }
  uint64_t now_ms() const { return call_.server.clock.monotonic_us() / 1000; }

  Call& call_;
  const uint64_t timeout_ms_;
  const uint64_t begun_at_;
  uint64_t shown_life_ms_;
  uint64_t pushed_ = 0;
};

/// Puts the expiry that the hash's fields have now into the stream of all replicas.
Status send_field_expiry(const ServerContext& server, const StoreDump::ExpiringFields::Hash& hash) {
  Tick tick(server.keyspace);
  const RunOutcome outcome = run_command(tick, {.now_ms = 0, .lock = RunLock::kExclusive}, [&] {
    const std::optional<uint16_t> db = tick.logical_database(hash.physical_db);
    if (!db) return;
    std::string commands;
    append_request(&commands, {"SELECT", std::to_string(*db)});
    CollectionReader(tick, *db, hash.key, RowKind::kHash)
        .for_each([&](std::string_view name, const RowView& field) {
          if (field.expires_at_ms != 0)
            append_request(&commands, {"HPEXPIREAT", hash.key, std::to_string(field.expires_at_ms),
                                       "FIELDS", "1", name});
        });
    server.feed->send_between_commits(commands);
  });
  return outcome == RunOutcome::kDone ? Status() : tick.error();
}

/// See the top of this file. For kRedis70 the expiry of fields is in the stream afterwards.
Result<RdbDialect> settle_dialect(Call& call, const StoreDump& dump, bool has_stream,
                                  SlowSender& sender) {
  constexpr uint64_t kMaxCommandBytes = uint64_t{128} << 20;
  ReplicaFeed* const feed = call.server.feed;
  const std::optional<RdbDialect> told =
      feed == nullptr ? std::nullopt : feed->dialect_of(call.client.id);
  if (told) return *told;
  if (call.client.dump_options.without_keys) return RdbDialect::kRedis70;
  const uint64_t room = has_stream ? std::min(feed->most_unsent_bytes() / 2, kMaxCommandBytes) : 0;
  const auto expiring = dump.expiring_fields(room, [&] { return sender.show_life(); });
  if (!expiring.ok()) return expiring.status();
  if (!expiring->hashes.empty()) {
    logger().warn("hashes have fields that expire, and client {} doesn't say its version: {}",
                  call.client.address,
                  expiring->has_more ? "only Redis 7.4 or later can read its dump"
                                     : "Redis before 7.4 and Valkey before 9 get these fields "
                                       "without their expiry");
  }
  if (expiring->has_more) return RdbDialect::kRedis74;
  for (const StoreDump::ExpiringFields::Hash& hash : expiring->hashes) {
    if (Status sent = send_field_expiry(call.server, hash); !sent.ok()) return sent;
    (void)sender.show_life();  // sending the dump finds out if the client is gone
  }
  return RdbDialect::kRedis70;
}

/// After an error the connection must be closed, so that the client takes no part for the whole.
Status send_dump(Call& call, Transfer transfer) {
  // A clock that was ahead and is right again is taken note of by who writes.
  call.tick.begin_write();
  (void)call.tick.commit();  // on a failed disk the dump is as readers see the rows until then
  ReplicaFeed::Position position;
  // A replica is told when a key expires. Until then a write may still give it more time.
  const StoreDump dump(call.server, transfer == Transfer::kDumpOnly ? call.now_ms : 0, [&] {
    const std::shared_ptr<Client> client = call.server.clients.find(call.client.id);
    if (transfer != Transfer::kDumpOnly && client)
      position = call.server.feed->attach(client, transfer == Transfer::kPsync);
  });
  if (!dump.status().ok()) return dump.status();
  SlowSender sender(call);
  const auto gone = [] { return Status::unavailable("the client stopped reading"); };
  if (transfer == Transfer::kPsync &&
      !sender.send(fmt::format("+FULLRESYNC {} {}\r\n", position.id, position.offset)))
    return gone();
  const Client::DumpOptions& wanted = call.client.dump_options;
  const bool has_stream = transfer != Transfer::kDumpOnly && !wanted.dump_only;
  const Result<RdbDialect> dialect = settle_dialect(call, dump, has_stream, sender);
  if (!dialect.ok()) return dialect.status();
  const StoreDump::Options options{*dialect, !wanted.without_keys, !wanted.without_functions};
  std::string mark = wanted.marked ? secure_random_hex(40) : std::string();
  uint64_t length = 0;
  const auto measure = [&](const std::string& bytes) {
    length += bytes.size();
    return sender.show_life();
  };
  Status sent = wanted.marked ? Status() : dump.write(options, measure);
  if (!sent.ok()) return sent;
  if (!sender.send((wanted.marked ? "$EOF:" + mark : "$" + std::to_string(length)) + "\r\n"))
    return gone();
  sent = dump.write(options, [&](std::string bytes) { return sender.send(std::move(bytes)); });
  if (!sent.ok()) return sent;
  // The connection may be closed next, and what is pushed isn't sent at once.
  return (mark.empty() || sender.send(std::move(mark))) && sender.wait(0) ? Status() : gone();
}

// False if this node can't be followed now. The errors are those after which a redis-server asks again.
bool may_follow(Call& call) {
  if (call.client.shared.replica) return false;
  // The stream is made of ticks, and a follower has none.
  if (call.server.keyspace.is_follower()) {
    call.reply.error("NOMASTERLINK this node is a replica, and sends no writes: follow its primary");
    return false;
  }
  if (call.server.feed != nullptr &&
      upstream_of(call.server) != NodeState::Upstream::kCopying)
    return true;
  call.reply.error("NOMASTERLINK Can't SYNC while not connected with my master");
  return false;
}

void transfer_dump(Call& call, Transfer transfer) {
  if (call.server.cluster != nullptr && call.server.keyspace.is_follower() &&
      call.server.cluster->readability() == Readability::kUncommitted)
    return call.reply.error("LOADING this replica has no whole copy now: try again later");
  // Each holds a worker as long as its client reads.
  static std::atomic<bool> sending{false};
  if (sending.exchange(true)) {
    return call.reply.error(fmt::format("{} another dump is being sent: try again later",
                                        transfer == Transfer::kPsync ? "LOADING" : "ERR"));
  }
  const Status sent = send_dump(call, transfer);
  sending = false;
  if (!sent.ok())
    logger().warn("the dump for client {} was interrupted: {}", call.client.address,
                  sent.message());
  if (!sent.ok() || transfer == Transfer::kDumpOnly || call.client.dump_options.dump_only)
    return call.client.request_close();
  logger().info("replica {} has its dump", call.client.address);
  call.server.feed->dump_sent(call.client);
}

void sync_command(Call& call) {
  // redis-cli --cluster backup says nothing beforehand.
  const Client::DumpOptions& wanted = call.client.dump_options;
  if (!wanted.follows || wanted.dump_only) return transfer_dump(call, Transfer::kDumpOnly);
  if (may_follow(call)) transfer_dump(call, Transfer::kSync);
}

void psync_command(Call& call) {
  if (call.argc() > 3)
    return call.reply.error(
        "ERR PSYNC FAILOVER is not supported: use REPLICAOF NO ONE on this node");
  const std::optional<int64_t> next_byte = int64_argument(call, 2);
  const std::shared_ptr<Client> client = call.server.clients.find(call.client.id);
  if (!next_byte || !may_follow(call) || !client) return;
  if (call.server.feed->resume(client,
                               {std::string(call.args[1]), static_cast<uint64_t>(*next_byte) - 1}))
    return;
  const uint64_t pause_ms = call.server.feed->pause_before_dump_ms(call.client);
  if (pause_ms == 0) return transfer_dump(call, Transfer::kPsync);
  // A redis-server logs this error, and asks again.
  call.reply.error(fmt::format(
      "LOADING this replica has failed to load its last dumps: it gets the next one in {} s",
      (pause_ms + 999) / 1000));
}

void note_dialect(Call& call, RdbDialect dialect) {
  const std::shared_ptr<Client> client = call.server.clients.find(call.client.id);
  if (client && call.server.feed != nullptr) call.server.feed->set_dialect(client, dialect);
}

void note_capability(Call& call, std::string_view name) {
  if (equals_ignoring_case(name, "eof")) call.client.dump_options.marked = true;
  if (equals_ignoring_case(name, "psync2")) call.client.dump_options.follows = true;
  // Only Redis 8 says this.
  if (equals_ignoring_case(name, "rdb-channel-repl")) note_dialect(call, RdbDialect::kRedis74);
}

// It has no reply.
void note_acknowledgement(Call& call, std::string_view text) {
  const int64_t offset = parse_int64(text).value_or(-1);
  if (call.client.shared.replica && offset >= 0)
    call.server.feed->acknowledge(call.client.id, static_cast<uint64_t>(offset));
}

void replconf_command(Call& call) {
  if (call.argc() % 2 == 0) return reply_syntax_error(call);
  for (size_t i = 1; i < call.argc(); i += 2) {
    const std::string_view name = call.args[i];
    const std::string_view value = call.args[i + 1];
    if (equals_ignoring_case(name, "ack") && !call.client.in_transaction)
      return note_acknowledgement(call, value);
    if (equals_ignoring_case(name, "capa")) {
      note_capability(call, value);
    } else if (equals_ignoring_case(name, "version")) {  // of Valkey
      const std::optional<int64_t> major = parse_int64(value.substr(0, value.find('.')));
      if (!major) return call.reply.error("ERR Unrecognized version format: " + std::string(value));
      if (*major >= 9) note_dialect(call, RdbDialect::kValkey9);
    } else if (equals_ignoring_case(name, "rdb-only")) {
      const std::optional<int64_t> only = int64_argument(call, i + 1);
      if (!only) return;
      call.client.dump_options.dump_only = *only == 1;
    } else if (equals_ignoring_case(name, "rdb-filter-only")) {
      if (!value.empty() && !equals_ignoring_case(value, "functions")) {
        return call.reply.error("ERR Unsupported rdb-filter-only option: " + std::string(value));
      }
      call.client.dump_options.without_keys = true;
      // redis-cli --replica wants nothing but the stream.
      call.client.dump_options.without_functions = value.empty();
      call.client.dump_options.follows |= value.empty();
    } else if (equals_ignoring_case(name, "listening-port")) {
      const std::optional<int64_t> port = int64_argument(call, i + 1);
      if (!port) return;
      call.client.dump_options.port = static_cast<uint16_t>(*port);
      call.client.dump_options.follows = true;
    } else if (equals_ignoring_case(name, "ip-address")) {
      // It becomes part of a line of INFO.
      constexpr size_t kLongestHost = 255;
      if (value.size() > kLongestHost ||
          std::ranges::any_of(value, [](char c) { return c <= ' ' || c > '~' || c == ','; })) {
        return call.reply.error("ERR REPLCONF ip-address is not a host name or address");
      }
      call.client.dump_options.host = value;
      call.client.dump_options.follows = true;
    } else {
      return call.reply.error("ERR Unrecognized REPLCONF option: " + std::string(name));
    }
  }
  call.reply.ok();
}

constexpr uint32_t kDumpFlags = kAdmin | kNoScript | kNoAsyncLoading | kNoMulti | kNoRows;

constexpr CommandSpec kSyncSpecs[] = {
    placed(kRunsAtMember, using_databases(DatabaseUse::kAll, keyless_spec("psync", -3, kDumpFlags | kWorker, psync_command, "2.8.0",
                        "Sends a replica what it has missed, or a dump, and then all writes.",
                        "O(N) where N is the number of keys", "replicationid offset"))),
    placed(
        kRunsAtMember,
        keyless_spec("replconf", -1, kAdmin | kNoScript | kLoading | kStale | kAllowBusy | kNoRows,
                     replconf_command, "3.0.0",
                     "Sets replication options, or reports a replica's offset.", "O(1)",
                     "[option value [option value ...]]")),
    placed(kRunsAtMember, using_databases(DatabaseUse::kAll, keyless_spec("sync", 1, kDumpFlags | kWorker, sync_command, "1.0.0",
                        "Sends a dump of all keys, and to a replica all later writes.",
                        "O(N) where N is the number of keys", ""))),
};

}  // namespace

std::span<const CommandSpec> sync_commands() { return kSyncSpecs; }

}  // namespace syntropy
