// SYNC and PSYNC: a dump of all keys, and for replicas the stream of writes behind it
// (server/services/replica_feed.h). REPLCONF says how they are wanted.
//
//   reply := *LF ("$" length CRLF dump / "$EOF:" mark CRLF dump mark)
//   dump: server/resp/rdb_reader.h; mark: 40 bytes, for those who said REPLCONF capa eof
//
// The dump is of one moment. It is read from the store and sent as the client takes it, so it costs
// a worker's time, no memory and no space on the disk. Where its length has to be said first, it is
// made twice from the same snapshot, the first time to be measured.
#include <spdlog/spdlog.h>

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
#include "server/commands/arguments.h"
#include "server/commands/object.h"
#include "server/commands/values.h"
#include "server/config/config_store.h"
#include "server/execution/execution.h"
#include "server/resp/rdb_writer.h"
#include "server/services/context.h"
#include "server/services/replica_feed.h"
#include "storage/keyspace/keyspace.h"
#include "storage/keyspace/libraries.h"
#include "storage/row/collection.h"
#include "storage/row/local_keys.h"
#include "storage/row/row.h"
#include "storage/types/string_reader.h"

namespace syntropy {
namespace {

constexpr size_t kChunkBytes = size_t{64} << 10;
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

struct Source {
  FrozenRows rows;
  std::vector<uint16_t> logical;  // by physical database
  ReplicaFeed::Position position;
  uint64_t now_ms = 0;
};

Source freeze(Call& call, Transfer transfer) {
  // A clock that was ahead and is right again is taken note of by who writes.
  call.tick.begin_write();
  (void)call.tick.commit();  // on a failed disk the dump is as readers see the rows until then
  Keyspace& keyspace = call.server.keyspace;
  Source source;
  source.logical.resize(keyspace.databases());
  source.rows = keyspace.freeze([&](uint64_t) {
    const std::shared_ptr<Client> client = call.server.clients.find(call.client.id);
    if (transfer != Transfer::kDumpOnly && client)
      source.position = call.server.feed->attach(client, transfer == Transfer::kPsync);
    for (uint32_t db = 0; db < keyspace.databases(); ++db) {
      source.logical[keyspace.physical_database(static_cast<uint16_t>(db))] =
          static_cast<uint16_t>(db);
    }
  });
  // A replica is told when a key expires. Until then a write may still give it more time.
  source.now_ms = transfer == Transfer::kDumpOnly ? call.now_ms : 0;
  // What expired before its time is alive on a node whose primary hasn't said that it is dead.
  const ReplicationLog* const log = keyspace.replication_log();
  if (log != nullptr && !log->writer()) source.rows.coverage.overrun.returns = true;
  return source;
}

/// Takes the next bytes of the dump; false: no more are wanted.
using DumpSink = std::function<bool(std::string bytes)>;

/// Makes the dump, the same each time. False: it came to nothing.
bool make_dump(const Call& call, const Source& source, const DumpSink& sink) {
  RdbWriter dump(call.now_ms / 1000);
  const auto row =
      call.server.engine.iterate({}, std::string(kRowKeysEnd), source.rows.snapshot.get());
  Tick tick(call.server.keyspace);
  tick.read_from(*source.rows.snapshot, source.now_ms);
  if (!call.client.dump_options.without_functions) {
    for (const auto& library : read_libraries(tick.store().rows())) dump.put_library(library.code);
  }
  if (!tick.error().ok()) {
    spdlog::error("SYNC: the functions can't be read: {}", tick.error().message());
    return false;
  }
  for (row->seek({}); row->valid() && !call.client.dump_options.without_keys; row->next()) {
    const Result<RowKeyView> key = decode_row_key(row->key());
    const Result<RowView> value = decode_row(row->value());
    if (!key.ok() || !value.ok()) {
      spdlog::error("SYNC: a row can't be read: 'syntropy verify' tells which");
      return false;
    }
    if (!source.rows.coverage.is_live(*key, *value, row->key(), source.now_ms)) continue;
    const uint64_t expires_at_ms = key_expiry(*value);
    const std::optional<uint64_t> expiry =
        expires_at_ms == 0 ? std::nullopt : std::optional(expires_at_ms);
    const StoredValue stored{key->db, key->key, *value};
    Status read = check_row(*key, *value);
    if (read.ok() && is_string(*value)) {
      dump.put(source.logical[key->db], key->key, StringReader(tick, stored).all(), expiry);
    } else if (read.ok()) {
      const RdbValue collection = rdb_value(tick, stored);
      if (!collection.is_empty()) dump.put(source.logical[key->db], key->key, collection, expiry);
    }
    if (read.ok()) read = tick.error();
    if (!read.ok()) {
      spdlog::error("SYNC: a {} can't be read: {}", type_name(value->kind), read.message());
      return false;
    }
    if (dump.size() >= kChunkBytes && !sink(dump.take())) return false;
  }
  if (!row->status().ok()) {
    spdlog::error("SYNC: {}", row->status().message());
    return false;
  }
  dump.finish();
  return sink(dump.take());
}

std::optional<uint64_t> measure_dump(const Call& call, const Source& source, SlowSender& sender) {
  uint64_t length = 0;
  const bool made = make_dump(call, source, [&](const std::string& bytes) {
    length += bytes.size();
    return sender.show_life();
  });
  return made ? std::optional(length) : std::nullopt;
}

/// False: sending it came to nothing. An error of the store ends the connection as well: a dump
/// that breaks off is told from a whole one.
bool send_dump(Call& call, Transfer transfer) {
  const Source source = freeze(call, transfer);
  SlowSender sender(call);
  if (transfer == Transfer::kPsync &&
      !sender.send(
          fmt::format("+FULLRESYNC {} {}\r\n", source.position.id, source.position.offset)))
    return false;
  const bool marked = call.client.dump_options.marked;
  std::string mark = marked ? secure_random_hex(40) : std::string();
  if (marked) {
    if (!sender.send("$EOF:" + mark + "\r\n")) return false;
  } else {
    const std::optional<uint64_t> length = measure_dump(call, source, sender);
    if (!length || !sender.send("$" + std::to_string(*length) + "\r\n")) return false;
  }
  const bool sent = make_dump(
      call, source, [&sender](std::string bytes) { return sender.send(std::move(bytes)); });
  // The connection may be closed next, and what is pushed isn't sent at once.
  return sent && (mark.empty() || sender.send(std::move(mark))) && sender.wait(0);
}

// False if this node can't be followed now. The errors are those after which a redis-server asks again.
bool may_follow(Call& call) {
  if (call.client.shared.replica) return false;
  if (call.server.feed != nullptr &&
      follower_refusal(call.server, /*reads=*/true, /*writes=*/false).empty())
    return true;
  call.reply.error("NOMASTERLINK Can't SYNC while not connected with my master");
  return false;
}

void transfer_dump(Call& call, Transfer transfer) {
  // Each holds a worker as long as its client reads.
  static std::atomic<bool> sending{false};
  if (sending.exchange(true)) {
    return call.reply.error(fmt::format("{} another dump is being sent: try again later",
                                        transfer == Transfer::kPsync ? "LOADING" : "ERR"));
  }
  const bool sent = send_dump(call, transfer);
  sending = false;
  if (!sent) spdlog::warn("the dump for client {} was interrupted", call.client.address);
  if (!sent || transfer == Transfer::kDumpOnly || call.client.dump_options.dump_only)
    return call.client.request_close();
  spdlog::info("replica {} has its dump", call.client.address);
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
  if (!call.server.feed->resume(client,
                                {std::string(call.args[1]), static_cast<uint64_t>(*next_byte) - 1}))
    transfer_dump(call, Transfer::kPsync);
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
      if (equals_ignoring_case(value, "eof")) call.client.dump_options.marked = true;
      if (equals_ignoring_case(value, "psync2")) call.client.dump_options.follows = true;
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

constexpr CommandSpec command(std::string_view name, int arity, uint32_t flags,
                              CommandHandler handler, std::string_view since,
                              std::string_view summary, std::string_view complexity,
                              std::string_view syntax) {
  CommandSpec spec{};
  spec.name = name;
  spec.arity = arity;
  spec.flags = flags;
  spec.handler = handler;
  spec.group = "server";
  spec.since = since;
  spec.summary = summary;
  spec.complexity = complexity;
  spec.syntax = syntax;
  spec.categories = "@admin @slow @dangerous";
  return spec;
}

constexpr CommandSpec kSyncSpecs[] = {
    command("psync", -3, kDumpFlags | kWorker, psync_command, "2.8.0",
            "Sends a replica what it has missed, or a dump, and then all writes.",
            "O(N) where N is the number of keys", "replicationid offset"),
    command("replconf", -1, kAdmin | kNoScript | kLoading | kStale | kAllowBusy | kNoRows,
            replconf_command, "3.0.0", "Sets replication options, or reports a replica's offset.",
            "O(1)", "[option value [option value ...]]"),
    command("sync", 1, kDumpFlags | kWorker, sync_command, "1.0.0",
            "Sends a dump of all keys, and to a replica all later writes.",
            "O(N) where N is the number of keys", ""),
};

}  // namespace

std::span<const CommandSpec> sync_commands() { return kSyncSpecs; }

}  // namespace syntropy
