// Commands: what a handler is given, and how a command describes itself.
//
// A handler reads its arguments, works on the rows through call.tick and writes exactly one reply.
// It never blocks, never sends, and holds no state between calls. It may be run again for the same
// request when a row wasn't in memory (storage/keyspace/tick.h): until the tick commits nothing of it is
// kept, so a handler must not have effects outside the tick, unless its command carries kNoRows.
// A handler needn't handle storage errors: the dispatcher replaces the reply.
//
// Thread safety: handlers run on any I/O thread or worker; `call` belongs to the current thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "server/protocol/resp/reply.h"
#include "server/services/clients/client.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

class Series;
struct CommandSpec;
struct ServerContext;

struct Call {
  std::span<const std::string_view> args;  // args[0]: the name as it was sent
  const CommandSpec& spec;
  Client& client;
  Tick& tick;
  ReplyWriter& reply;
  ServerContext& server;
  uint64_t now_ms;  // the time of the command; the same for all commands of a transaction

  uint16_t db() const { return client.db; }
  size_t argc() const { return args.size(); }
};

using CommandHandler = void (*)(Call&);

enum CommandFlag : uint32_t {
  // Redis' flags, reported by COMMAND INFO.
  kWrite = 1u << 0,
  kReadOnly = 1u << 1,
  kDenyOom = 1u << 2,
  kAdmin = 1u << 3,
  kNoScript = 1u << 4,
  kLoading = 1u << 5,
  kStale = 1u << 6,
  kFast = 1u << 7,
  kNoAuth = 1u << 8,
  kSkipMonitor = 1u << 9,
  kSkipSlowlog = 1u << 10,
  kMayReplicate = 1u << 11,
  kNoAsyncLoading = 1u << 12,
  kNoMulti = 1u << 13,
  kMovableKeys = 1u << 14,
  kAllowBusy = 1u << 15,
  kBlocking = 1u << 19,
  kSentinelOnly = 1u << 16,
  kPubSub = 1u << 17,
  kAsking = 1u << 18,
  kNoMandatoryKeys = 1u << 23,
  // Ours, not reported.
  kExec = 1u << 20,           // EXEC, which the dispatcher executes itself
  kNotQueued = 1u << 21,      // runs at once between MULTI and EXEC
  kCountsAsWrite = 1u << 22,  // like kWrite: held by a pause of writes, refused in a read-only script
  kRunsScript = 1u << 31,  // calls other commands (server/services/scripts/script_attempt.h)
  kManyRows = 1u << 24,    // a read that must see several rows as of one moment
  kWorker = 1u << 25,      // may take long or touch the disk: runs on a worker thread
  kNoRows = 1u << 26,      // touches no rows: may have effects outside the tick
  kAsksLoop = 1u << 27,    // waits for the cluster's loop: kWorker as well, and not in transactions
  kAsksPeer = 1u << 28,    // waits for another server, between short ticks of its own (MIGRATE)
  /// If it is long, it runs on a snapshot, and its writes go to a spool (server/dispatch/spool_runner.h).
  /// Its handler names all keys that its writes depend on, changes one collection, and never reads what
  /// it has written.
  kSpools = 1u << 30,
};

/// The flags of most commands for administrators.
inline constexpr uint32_t kAdminFlags = kAdmin | kNoScript | kLoading | kStale | kNoRows;

/// Where a command's keys are, as COMMAND INFO reports it. first 0: no keys, or count_at says.
struct KeySpec {
  int first = 0;
  int last = 0;  // negative: counted from the end of the arguments
  int step = 0;
  /// Redis' key-spec flags for COMMAND INFO/DOCS, blank-separated, such as "RO ACCESS".
  std::string_view flags = {};
  /// The argument that says how many keys follow it; 0: none does.
  int count_at = 0;
  /// From this argument on comes the word STREAMS, and half of what follows it are keys; 0: it doesn't.
  int streams_from = 0;
  int count_step = 1;  // from one of those keys to the next
};

/// How a node that forwards a request to several others makes one reply of theirs (server/proxy).
enum class ReplyJoin : uint8_t {
  kOne,      // it goes to one node: keys of several slots are refused
  kSum,      // of integers
  kAllOk,    // OK, or the first error
  kPlaces,   // an element for each key
  kConcat,   // of arrays
  kAny,      // one that isn't nil
  kAllTrue,  // arrays of 0 and 1: 1 where all have it
  kScan,     // the cursor leads from one node to the next
};

/// What a request is likely to use of its key's value, so that this memory is fetched ahead. A wrong
/// choice costs only time.
enum class Prefetch : uint8_t {
  kKey,          // only the beginning of the key's first row
  kFirstNamed,   // the element whose name follows the key
  kLastNamed,    // the element that the last argument names
  kFront,        // the first element of a list or stream
  kEnds,         // its first and its last element
  kBitAtOffset,  // the bit whose offset follows the key
};

/// The databases that a user must be allowed for a command (the rule `db=`).
enum class DatabaseUse : uint8_t {
  kByKind,     // the selected one if it takes keys or is in @keyspace, @read or @write; else none
  kSelected,   // though it is of no such kind
  kArguments,  // those that its arguments name, and not the selected one
  kTarget,     // the selected one, and the one that the only argument behind the keys or DB names
  kAll,
};

/// Where a command runs in a replica set, for a client of a member that isn't the primary
/// (server/dispatch/relay.h). A subcommand without keys has its container's target and repeat, unless it
/// has its own.
struct CommandPlacement {
  enum class Target : uint8_t {
    kPrimary,
    kMember,  // it is about the node that the client has reached
    kEither,  // it changes only its connection: at the primary if that is in reach, or else at the member
    kHealthCheck,  // at the member, unless the client has passed other requests to the present primary
  };
  /// Whether it may run again at the next primary, if the log shows no write of it.
  enum class Repeat : uint8_t {
    kIfAboutRows,  // only with kReadOnly, kWrite or kRunsScript
    kBehindWrite,  // only behind a write of its transaction, which shows whether the command has run
    kAlways,
  };
  /// What the member has to follow of the state of the connection.
  enum class Effect : uint8_t {
    kNone,
    kBeginsTransaction,
    kEndsTransaction,
    kResets,
    kSubscribesToChannels,  // which are its arguments
    kSubscribesOtherwise,
    kUnsubscribes,
  };

  Target target = Target::kPrimary;
  Repeat repeat = Repeat::kIfAboutRows;
  Effect effect = Effect::kNone;
};

inline constexpr CommandPlacement kRunsAtMember{CommandPlacement::Target::kMember};
inline constexpr CommandPlacement kDescribesMember{CommandPlacement::Target::kMember,
                                                   CommandPlacement::Repeat::kAlways};
inline constexpr CommandPlacement kRunsAtEither{CommandPlacement::Target::kEither,
                                                CommandPlacement::Repeat::kAlways};
inline constexpr CommandPlacement kRepeatable{.repeat = CommandPlacement::Repeat::kAlways};

constexpr CommandPlacement with_effect(CommandPlacement placement,
                                       CommandPlacement::Effect effect) {
  placement.effect = effect;
  return placement;
}

struct CommandSpec {
  std::string_view name;  // lower case; of a subcommand its own name only, such as "list"
  int arity;              // Redis' convention: counts the name; negative: at least
  uint32_t flags;
  KeySpec keys = {};
  CommandHandler handler = nullptr;  // null for a container of subcommands
  Prefetch prefetch = Prefetch::kKey;
  CommandPlacement placement = {};

  // Documentation, for COMMAND DOCS. `syntax` lists the arguments in Redis' notation, such as
  // "key value [NX|XX] [GET] [EX seconds|PX milliseconds|KEEPTTL]"; COMMAND DOCS parses it.
  std::string_view group = {};    // empty: that of its list in the command table
  std::string_view since = {};    // the Redis version that introduced it
  std::string_view summary = {};  // one sentence of our own
  std::string_view complexity = {};
  std::string_view syntax = {};
  /// ACL categories, blank-separated, such as "@write @string @slow". Empty: the command table
  /// derives them from flags and group.
  std::string_view categories = {};
  /// Command tips for clients that spread requests over a cluster, blank-separated.
  std::string_view tips = {};
  std::string_view key_notes = {};         // beside the key specifications
  std::string_view deprecated_since = {};  // a Redis version
  std::string_view replaced_by = {};
  /// Other than kOne: a request that has keys is cut by their slots, one without goes to all primaries.
  ReplyJoin join = ReplyJoin::kOne;
  std::span<const CommandSpec> subcommands = {};
  /// For kMovableKeys: writes the indexes of the keys, or returns false when the arguments are bad.
  bool (*find_keys)(std::span<const std::string_view> args, std::vector<size_t>* indexes) = nullptr;
  /// For a command that finds further keys when it runs: whether `key` may be one of them. A script
  /// may use any key, and needs no such function.
  bool (*may_use_key)(std::span<const std::string_view> args, std::string_view key) = nullptr;
  /// For kWorker: whether a request costs so little that handing it to another thread would cost
  /// more. It then runs on the I/O thread, unless that holds the keyspace's lock.
  bool (*is_light)(std::span<const std::string_view> args, const Client& client,
                   const ServerContext& server) = nullptr;
  /// Whether a request replaces its keys by Tick::put() without reading them. Null: none does. A wrong
  /// answer costs only time.
  bool (*is_blind)(std::span<const std::string_view> args) = nullptr;
  /// For a write with one key: executes several requests together (server/execution/series.h).
  /// `call` has the arguments of the first.
  void (*series_handler)(Call& call, Series& series) = nullptr;

  DatabaseUse databases = DatabaseUse::kByKind;

  /// Filled in by the command table (server/commands/table.h).
  struct Derived {
    std::string_view full_name = {};
    size_t index = 0;
    /// What it does to each of its keys (kReadsKey, kWritesKey). Nullopt: that depends on the key or
    /// on the request.
    std::optional<uint8_t> key_access = std::nullopt;
  } derived = {};
};

/// "get", or "client|list" for a subcommand: the names before any renaming, as in Redis.
constexpr std::string_view full_name(const CommandSpec& spec) { return spec.derived.full_name; }
/// A dense number of the command or subcommand, for statistics and rights.
constexpr size_t command_index(const CommandSpec& spec) { return spec.derived.index; }

/// Whether the command takes that many arguments, its name counted (the container's as well).
constexpr bool arity_allows(const CommandSpec& spec, size_t argc) {
  const auto count = static_cast<int64_t>(argc);
  return spec.arity >= 0 ? count == spec.arity : count >= -spec.arity;
}

/// Whether requests of that command may name keys.
constexpr bool takes_keys(const CommandSpec& spec) {
  return spec.keys.first != 0 || spec.keys.count_at != 0 || spec.find_keys != nullptr;
}

constexpr CommandSpec tipped(CommandSpec spec, std::string_view tips) {
  spec.tips = tips;
  return spec;
}

constexpr CommandSpec using_databases(DatabaseUse use, CommandSpec spec) {
  spec.databases = use;
  return spec;
}

constexpr CommandSpec placed(CommandPlacement placement, CommandSpec spec) {
  spec.placement = placement;
  return spec;
}

constexpr CommandSpec deprecated(CommandSpec spec, std::string_view since,
                                 std::string_view replaced_by) {
  spec.deprecated_since = since;
  spec.replaced_by = replaced_by;
  return spec;
}

/// The reply texts that several commands share.
inline constexpr std::string_view kSyntaxError = "ERR syntax error";
inline constexpr std::string_view kNotInteger = "ERR value is not an integer or out of range";
inline constexpr std::string_view kNotFloat = "ERR value is not a valid float";
inline constexpr std::string_view kWrongType =
    "WRONGTYPE Operation against a key holding the wrong kind of value";
inline constexpr std::string_view kNoSuchKey = "ERR no such key";
inline constexpr std::string_view kOutOfRange = "ERR index out of range";
inline constexpr std::string_view kOverflow = "ERR increment or decrement would overflow";

// Each file of commands offers its table; server/commands/table.h joins them.
std::span<const CommandSpec> string_commands();  // whole values
std::span<const CommandSpec> string_part_commands();
std::span<const CommandSpec> number_commands();
std::span<const CommandSpec> increx_commands();
std::span<const CommandSpec> lcs_commands();
std::span<const CommandSpec> hash_commands();
std::span<const CommandSpec> hash_expiry_commands();
std::span<const CommandSpec> set_commands();
std::span<const CommandSpec> set_algebra_commands();
std::span<const CommandSpec> list_commands();
std::span<const CommandSpec> list_pop_commands();
std::span<const CommandSpec> sorted_set_commands();
std::span<const CommandSpec> sorted_set_range_commands();
std::span<const CommandSpec> sorted_set_algebra_commands();
std::span<const CommandSpec> geo_commands();
std::span<const CommandSpec> hyperloglog_commands();
std::span<const CommandSpec> sort_commands();
std::span<const CommandSpec> stream_commands();
std::span<const CommandSpec> stream_read_commands();
std::span<const CommandSpec> stream_group_commands();
std::span<const CommandSpec> stream_pending_commands();
std::span<const CommandSpec> stream_info_commands();
std::span<const CommandSpec> stream_removal_commands();
std::span<const CommandSpec> stream_producer_commands();
std::span<const CommandSpec> feed_commands();
std::span<const CommandSpec> json_read_commands();
std::span<const CommandSpec> json_write_commands();
std::span<const CommandSpec> json_scalar_commands();
std::span<const CommandSpec> json_array_commands();
std::span<const CommandSpec> bitmap_commands();
std::span<const CommandSpec> bitfield_commands();
std::span<const CommandSpec> key_commands();
std::span<const CommandSpec> expiry_commands();
std::span<const CommandSpec> scan_commands();
std::span<const CommandSpec> dump_commands();
std::span<const CommandSpec> connection_commands();
std::span<const CommandSpec> client_commands();
std::span<const CommandSpec> command_commands();
std::span<const CommandSpec> server_commands();
std::span<const CommandSpec> config_commands();
std::span<const CommandSpec> acl_commands();
std::span<const CommandSpec> about_commands();  // LOLWUT, MODULE
std::span<const CommandSpec>
diagnosis_commands();  // SLOWLOG, LATENCY, MONITOR, MEMORY, DEBUG, INFO
std::span<const CommandSpec> transaction_commands();
std::span<const CommandSpec> cluster_commands();
std::span<const CommandSpec> replication_commands();  // ROLE, WAIT, REPLICAOF
std::span<const CommandSpec> reconcile_commands();
std::span<const CommandSpec> pubsub_commands();
std::span<const CommandSpec> sentinel_commands();
std::span<const CommandSpec> site_commands();
std::span<const CommandSpec> sync_commands();
std::span<const CommandSpec> migrate_commands();
std::span<const CommandSpec> function_commands();
std::span<const CommandSpec> script_commands();

}  // namespace syntropy
