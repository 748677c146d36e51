// Walking a database: SCAN, CLUSTERSCAN, KEYS, RANDOMKEY, and its exact size.
//
// These read the disk as far as they must, so they run on a worker thread with a tick of its own.
// Within a transaction they run where EXEC runs.

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/cluster.h"
#include "server/commands/cluster/cluster_commands.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/counting.h"
#include "server/commands/common/scan_arguments.h"
#include "server/config/glob.h"
#include "storage/base/random.h"
#include "storage/base/slot.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

constexpr ScanPosition kStart;
constexpr uint64_t kWholeDatabase = std::numeric_limits<uint64_t>::max();

/// Storage errors are the dispatcher's; this says it even when the tick didn't notice.
void reply_scan_error(Call& call, const Status& status) {
  call.reply.error("ERR reading the database failed: " + std::string(status.message()));
}

/// True when nothing can be found, without a walk. Expired keys may still count.
bool is_empty(Call& call) { return call.tick.key_count(call.db()) == 0; }

// --- SCAN ----------------------------------------------------------------------------------------

// A cursor is the position to go on at: slot * 2^32 + hash. It is 0 at the start alone, because
// every later position is above it.
constexpr int kSlotShift = 32;

uint64_t encode_cursor(ScanPosition position) {
  return uint64_t{position.slot} << kSlotShift | position.hash;
}

/// Nothing for a number that SCAN never gave out: it is above all positions.
std::optional<ScanPosition> decode_cursor(uint64_t cursor) {
  const uint64_t slot = cursor >> kSlotShift;
  if (slot >= kSlotCount) return std::nullopt;
  return ScanPosition{static_cast<uint16_t>(slot), static_cast<uint32_t>(cursor)};
}

bool accepts(const ScanArguments& arguments, std::string_view key, const RowView& row) {
  return arguments.matches(key) &&
         (!arguments.type || equals_ignoring_case(*arguments.type, type_name(row.kind)));
}

// Replies with a page of keys from `next` on, before `end_slot`. `cursor_of` makes the cursor of where
// the page ends: a position, or nullopt at the end.
template <class CursorOf>
void reply_page(Call& call, const ScanArguments& arguments, std::optional<ScanPosition> next,
                uint16_t end_slot, const CursorOf& cursor_of) {
  if (is_empty(call)) next.reset();
  std::string keys;
  size_t found = 0;
  if (next) {
    ReplyWriter writer(&keys, call.reply.protocol(), call.reply.budget());
    const auto visit = [&](std::string_view key, const RowView& row) {
      if (accepts(arguments, key, row)) {
        writer.bulk(key);
        ++found;
      }
      return true;
    };
    auto scanned = call.tick.scan(call.db(), *next, arguments.count, visit, end_slot);
    if (!scanned.ok()) return reply_scan_error(call, scanned.status());
    next = *scanned;
  }
  call.reply.array(2);
  call.reply.bulk(cursor_of(next));
  call.reply.array(found);
  call.reply.raw(keys);
}

void scan_command(Call& call) {
  const std::optional<uint64_t> cursor = parse_cursor(call.args[1]);
  if (!cursor) return call.reply.error("ERR invalid cursor");
  ScanArguments arguments;
  if (!parse_scan_arguments(call, 2, RowKind::kTombstone, &arguments)) return;
  reply_page(call, arguments, decode_cursor(*cursor), kSlotCount,
             [](std::optional<ScanPosition> next) {
               return std::to_string(next ? encode_cursor(*next) : 0);
             });
}

// --- CLUSTERSCAN ---------------------------------------------------------------------------------

// A cursor is "0-{tag}-hash". Clients route it as a key, so it reaches the owner of its slot. It is
// valid at any node, so a failover or a slot move repeats no key.
std::string cluster_cursor(ScanPosition position) {
  static const std::vector<uint32_t> kTags = [] {
    std::vector<uint32_t> tags(kSlotCount);
    for (uint32_t tag = 1, missing = kSlotCount; missing != 0; ++tag) {
      uint32_t& of_slot = tags[slot_of(std::to_string(tag))];
      if (of_slot != 0) continue;
      of_slot = tag;
      --missing;
    }
    return tags;
  }();
  return "0-{" + std::to_string(kTags[position.slot]) + "}-" + std::to_string(position.hash);
}

std::optional<ScanPosition> parse_cluster_cursor(std::string_view text) {
  const size_t end = text.find("}-");
  if (end == text.npos || text.find("-{") >= end) return std::nullopt;
  const std::optional<uint32_t> hash = parse_number<uint32_t>(text.substr(end + 2));
  return hash ? std::optional(ScanPosition{slot_of(text), *hash}) : std::nullopt;
}

bool find_cursor(std::span<const std::string_view> args, std::vector<size_t>* indexes) {
  if (args.size() > 1 && parse_cluster_cursor(args[1])) indexes->push_back(1);
  return true;
}

// The end of the run of slots from `slot` on that have one owner.
uint16_t end_of_owner(const Call& call, uint16_t slot) {
  const std::shared_ptr<const Routing> routing = call.server.cluster->gate().routing();
  uint16_t end = slot + 1;
  while (end < kSlotCount && routing->owner[end] == routing->owner[slot]) ++end;
  return end;
}

void clusterscan_command(Call& call) {
  if (!call.server.has_slots()) return call.reply.error(kClusterDisabled);
  std::optional<uint16_t> only_slot;
  std::vector<std::string_view> others(call.args.begin(), call.args.begin() + 2);
  for (size_t i = 2; i < call.argc(); i += 2) {
    const auto option = call.args.subspan(i, std::min<size_t>(2, call.argc() - i));
    if (option.size() == 1 || !equals_ignoring_case(option[0], "slot")) {
      others.insert(others.end(), option.begin(), option.end());
      continue;
    }
    if (only_slot) return call.reply.error("ERR SLOT option can only be specified once");
    only_slot = slot_argument(call, option[1]);
    if (!only_slot) return;
  }
  Call as_scan = call;
  as_scan.args = others;
  ScanArguments arguments;
  if (!parse_scan_arguments(as_scan, 2, RowKind::kTombstone, &arguments)) return;
  const bool begins = call.args[1] == "0";
  const std::optional<ScanPosition> from = parse_cluster_cursor(call.args[1]);
  if (!from && !begins) return call.reply.error("ERR Invalid cursor");
  if (from && only_slot && from->slot != *only_slot)
    return call.reply.error("ERR Cursor slot mismatch with SLOT argument");
  // The first page is empty, because any node may get that request.
  uint16_t end = only_slot.value_or(0);
  if (from) end = only_slot ? from->slot + 1 : end_of_owner(call, from->slot);
  reply_page(call, arguments, from, end, [&](std::optional<ScanPosition> next) {
    const bool is_last = from && (only_slot || end == kSlotCount);
    return next || !is_last ? cluster_cursor(next.value_or(ScanPosition{end, 0})) : "0";
  });
}

// --- KEYS ----------------------------------------------------------------------------------------

/// One pass over one view of the store: all keys as of the same moment, as in Redis.
void keys_command(Call& call) {
  if (is_empty(call)) return call.reply.array(0);
  const std::string_view pattern = call.args[1];
  const bool all = pattern == "*";
  const size_t mark = call.reply.size();
  size_t found = 0;
  const auto scanned =
      call.tick.scan(call.db(), kStart, kWholeDatabase, [&](std::string_view key, const RowView&) {
        if (all || glob_match(pattern, key)) {
          call.reply.bulk(key);
          ++found;
        }
        return true;
      });
  if (!scanned.ok()) {
    call.reply.truncate(mark);
    return reply_scan_error(call, scanned.status());
  }
  call.reply.insert_array_header(mark, found);
}

// --- RANDOMKEY -----------------------------------------------------------------------------------

/// The first live key from the position on; nothing at the end of the database.
Result<std::optional<std::string>> first_key(Call& call, ScanPosition from) {
  std::optional<std::string> found;
  const auto scanned =
      call.tick.scan(call.db(), from, kWholeDatabase, [&](std::string_view key, const RowView&) {
        if (!found) found = std::string(key);
        return false;
      });
  if (!scanned.ok()) return scanned.status();
  return found;
}

/// One of the next few live keys from the position on, each with the same chance.
Result<std::optional<std::string>> any_key_near(Call& call, ScanPosition from, Random& random) {
  constexpr uint64_t kNeighbours = 16;
  std::optional<std::string> chosen;
  uint64_t seen = 0;
  const auto scanned =
      call.tick.scan(call.db(), from, kNeighbours, [&](std::string_view key, const RowView&) {
        if (random.one_in(++seen)) chosen = std::string(key);
        return true;
      });
  if (!scanned.ok()) return scanned.status();
  return chosen;
}

/// A random slot, then a random place in the first slot from there on that has a key: keys are
/// found alike whether they fill all slots or share one.
Result<std::optional<std::string>> random_key(Call& call, Random& random) {
  const auto slot = static_cast<uint16_t>(random.below(kSlotCount));
  auto first = first_key(call, ScanPosition{slot, 0});
  if (first.ok() && !*first) first = first_key(call, kStart);
  if (!first.ok() || !*first) return first;
  const ScanPosition near{slot_of(**first), static_cast<uint32_t>(random.next())};
  auto chosen = any_key_near(call, near, random);
  // Only dead rows there, or the end: the key found first will do.
  if (chosen.ok() && !*chosen) return first;
  return chosen;
}

void randomkey_command(Call& call) {
  thread_local SeededRandom random(system_seed());
  if (is_empty(call)) return call.reply.null();
  const auto key = random_key(call, random);
  if (!key.ok()) return reply_scan_error(call, key.status());
  if (!*key) return call.reply.null();
  call.reply.bulk(**key);
}

// --- DBSIZE --------------------------------------------------------------------------------------

/// Keys that have expired and are still counted are taken out first, in batches, so that writers
/// wait for one batch only. The count is read under the lock under which nothing more was due.
void dbsize_command(Call& call) {
  drain_expired(call);
  call.reply.integer(static_cast<int64_t>(call.tick.key_count(call.db())));
  // Nothing but the end of the lock.
  if (!call.client.in_transaction) (void)call.tick.commit();
}

const CommandSpec kScanSpecs[] = {
    {.name = "clusterscan",
     .arity = -2,
     .flags = kReadOnly | kWorker,
     .keys = {1, 1, 1, "not_key"},
     .handler = clusterscan_command,
     .group = "cluster",
     .since = "9.1.0",
     .summary = "Iterates over the keys of a whole cluster with a cursor.",
     .complexity = "O(COUNT) for a step, O(N) for all N keys of the database",
     .syntax = "cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]",
     .categories = "@keyspace @read @slow",
     .tips = "nondeterministic_output request_policy:special response_policy:special",
     .find_keys = find_cursor},
    {.name = "dbsize",
     .arity = 1,
     .flags = kReadOnly | kFast | kWorker,
     .handler = dbsize_command,
     .group = "server",
     .since = "1.0.0",
     .summary = "Counts the keys of the selected database.",
     .complexity = "O(1), and O(N) for N keys that have expired since the last count",
     .categories = "@keyspace @read @fast",
     .tips = "request_policy:all_shards response_policy:agg_sum",
     .join = ReplyJoin::kSum},
    {.name = "keys",
     .arity = 2,
     .flags = kReadOnly | kWorker,
     .handler = keys_command,
     .since = "1.0.0",
     .summary = "Lists all keys whose names match a pattern.",
     .complexity = "O(N) where N is the number of keys in the database",
     .syntax = "pattern",
     .categories = "@keyspace @read @slow @dangerous",
     .tips = "request_policy:all_shards nondeterministic_output_order",
     .join = ReplyJoin::kConcat},
    {.name = "randomkey",
     .arity = 1,
     .flags = kReadOnly | kWorker,
     .handler = randomkey_command,
     .since = "1.0.0",
     .summary = "Returns a random key of the selected database.",
     .complexity = "O(1)",
     .tips = "request_policy:all_shards response_policy:special nondeterministic_output",
     .join = ReplyJoin::kAny},
    {.name = "scan",
     .arity = -2,
     .flags = kReadOnly | kWorker,
     .handler = scan_command,
     .since = "2.8.0",
     .summary = "Iterates over the keys of the selected database with a cursor.",
     .complexity = "O(COUNT) for a step, O(N) for all N keys of the database",
     .syntax = "cursor [MATCH pattern] [COUNT count] [TYPE type]",
     .tips = "nondeterministic_output request_policy:special response_policy:special",
     .join = ReplyJoin::kScan},
};

}  // namespace

std::span<const CommandSpec> scan_commands() { return kScanSpecs; }

}  // namespace syntropy
