// Entries that were delivered and not acknowledged: XACK, XPENDING, XCLAIM, XAUTOCLAIM.
#include <algorithm>
#include <map>

#include "server/commands/common/arguments.h"
#include "server/commands/streams/stream_arguments.h"

namespace syntropy {
namespace {

// A negative one is 0.
std::optional<uint64_t> clamped_argument(Call& call, size_t index,
                                         std::string_view error = kNotInteger) {
  const std::optional<int64_t> number = int64_argument(call, index, error);
  if (!number) return std::nullopt;
  return std::max<int64_t>(*number, 0);
}

void xack_command(Call& call) {
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!check_type(call, stream)) return;
  if (!stream.group(call.args[2])) return reply_count(call, 0);
  if (const auto ids = id_arguments(call, call.args.subspan(3)))
    reply_count(call, stream.acknowledge(call.args[2], *ids));
}

void reply_pending_summary(Call& call) {
  const StreamReader stream(call.tick, call.db(), call.args[1]);
  if (!find_group(call, stream, call.args[1], call.args[2])) return;
  std::map<std::string, uint64_t> counts;
  IdRange ids;
  uint64_t pending = 0;
  stream.walk_pending(call.args[2], {}, [&](TaggedId entry, const StreamDelivery& delivery) {
    ids = {pending++ == 0 ? entry.id : ids.first, entry.id};
    if (delivery.released == 0) ++counts[delivery.consumer];
    return true;
  });
  call.reply.array(4);
  reply_count(call, pending);
  for (const EntryId id : {ids.first, ids.last})
    pending == 0 ? call.reply.null() : reply_id(call.reply, id);
  pending == 0 ? call.reply.null_array() : call.reply.array(counts.size());
  for (const auto& [consumer, count] : counts) {
    call.reply.array(2);
    call.reply.bulk(consumer);
    call.reply.bulk(std::to_string(count));
  }
}

void xpending_command(Call& call) {
  if (call.argc() == 3) return reply_pending_summary(call);
  if (call.argc() < 6 || call.argc() > 9) return reply_syntax_error(call);
  const bool has_idle = equals_ignoring_case(call.args[3], "idle");
  const std::optional<uint64_t> min_idle_ms = has_idle ? clamped_argument(call, 4) : 0;
  if (!min_idle_ms) return;
  const size_t at = has_idle ? 5 : 3;
  if (call.argc() < at + 3) return reply_syntax_error(call);
  const std::optional<uint64_t> count = clamped_argument(call, at + 2);
  if (!count) return;
  const std::optional<IdRange> ids = id_range_arguments(call, call.args[at], call.args[at + 1]);
  if (!ids) return;
  const StreamReader stream(call.tick, call.db(), call.args[1]);
  if (!find_group(call, stream, call.args[1], call.args[2])) return;
  const size_t mark = call.reply.size();
  uint64_t listed = 0;
  stream.walk_pending(call.args[2], *ids, [&](TaggedId entry, const StreamDelivery& delivery) {
    if (listed == *count) return false;
    const bool is_held = delivery.released == 0;
    if (call.argc() > at + 3 && (!is_held || delivery.consumer != call.args[at + 3])) return true;
    if (is_held && idle_ms(delivery.time_ms, call.now_ms) < *min_idle_ms) return true;
    call.reply.array(4);
    reply_id(call.reply, entry.id);
    call.reply.bulk(delivery.consumer);
    is_held ? reply_count(call, idle_ms(delivery.time_ms, call.now_ms)) : call.reply.integer(-1);
    reply_count(call, delivery.count);
    ++listed;
    return true;
  });
  call.reply.insert_array_header(mark, listed);
}

// Reads the option at `*at`, and moves that to its last word. False after an error.
bool parse_claim_option(Call& call, size_t* at, uint64_t now_ms, StreamClaim* claim,
                        EntryId* last_id) {
  const std::string_view word = call.args[*at];
  if (set_flag(word, {{"force", &claim->force}, {"justid", &claim->just_id}})) return true;
  const std::string_view option = ++*at < call.argc() ? word : "";
  if (equals_ignoring_case(option, "lastid")) {
    const std::optional<EntryId> id = id_argument(call, call.args[*at]);
    if (id) *last_id = *id;
    return id.has_value();
  }
  std::optional<int64_t> number;
  const auto read = [&](std::string_view error) {
    number = int64_argument(call, *at, error);
    return static_cast<uint64_t>(number.value_or(0));
  };
  // A time before 1970 wraps around. Like one that lies ahead, it means now.
  if (equals_ignoring_case(option, "idle")) {
    claim->time_ms = std::min(now_ms, now_ms - read("ERR Invalid IDLE option argument for XCLAIM"));
  } else if (equals_ignoring_case(option, "time")) {
    claim->time_ms = std::min(now_ms, read("ERR Invalid TIME option argument for XCLAIM"));
  } else if (equals_ignoring_case(option, "retrycount")) {
    claim->count = read("ERR Invalid RETRYCOUNT option argument for XCLAIM");
    if (number < 0) claim->count.reset();
  } else {
    call.reply.error("ERR Unrecognized XCLAIM option '" +
                     std::string(word.substr(0, word.find('\0'))) + "'");
  }
  return number.has_value();
}

// What a claim has found.
struct Claimed {
  void operator()(TaggedId entry, std::string_view fields) {
    if (fields.empty()) return deleted.push_back(entry.id);
    if (!just_id && !RequestBudget::current().take_bytes(fields.size())) return;
    ReplyWriter writer(&replies, protocol);
    just_id ? reply_id(writer, entry.id) : entry_replier(writer)(entry, fields);
    ++count;
  }

  void reply(Call& call, Stream& stream, const StreamConsumer& consumer) const {
    if (count != 0 || notes_attempts(call))
      touch_consumer(call, stream, call.args[1], consumer, /*is_active=*/count != 0);
    call.reply.array(count);
    call.reply.raw(replies);
  }

  int protocol = 2;
  bool just_id = false;
  size_t count = 0;
  std::string replies = {};
  std::vector<EntryId> deleted = {};
};

void xclaim_command(Call& call) {
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!find_group(call, stream, call.args[1], call.args[2])) return;
  const auto min_idle_ms =
      clamped_argument(call, 4, "ERR Invalid min-idle-time argument for XCLAIM");
  if (!min_idle_ms) return;
  std::vector<EntryId> ids;
  for (const std::string_view text : call.args.subspan(5)) {
    const std::optional<EntryId> id = parse_entry_id(text);
    if (!id) break;
    ids.push_back(*id);
  }
  const StreamConsumer consumer = consumer_of(call, call.args[2], call.args[3]);
  StreamClaim claim{*min_idle_ms, consumer.now_ms};
  EntryId last_id;
  for (size_t at = 5 + ids.size(); at < call.argc(); ++at) {
    if (!parse_claim_option(call, &at, consumer.now_ms, &claim, &last_id)) return;
  }
  // So a redis-server tells its replicas of each entry that a group reads.
  stream.advance_group(consumer.group, last_id,
                       call.client.is_upstream && ids == std::vector{last_id});
  Claimed claimed{call.reply.protocol(), claim.just_id};
  for (const EntryId id : ids) {
    stream.claim(consumer, id, claim, std::ref(claimed));
    if (call.reply.is_over_budget()) return;
  }
  claimed.reply(call, stream, consumer);
}

void xautoclaim_command(Call& call) {
  constexpr int64_t kMostCount = INT64_MAX / 16;  // as in Redis
  const auto min_idle_ms =
      clamped_argument(call, 4, "ERR Invalid min-idle-time argument for XAUTOCLAIM");
  if (!min_idle_ms) return;
  const std::optional<IdRange> ids = id_range_arguments(call, call.args[5], "+");
  if (!ids) return;
  const StreamConsumer consumer = consumer_of(call, call.args[2], call.args[3]);
  StreamClaim claim{*min_idle_ms, consumer.now_ms};
  int64_t count = 100;
  for (size_t i = 6; i < call.argc(); ++i) {
    if (set_flag(call.args[i], {{"justid", &claim.just_id}})) continue;
    if (i + 1 == call.argc() || !equals_ignoring_case(call.args[i], "count"))
      return reply_syntax_error(call);
    count = parse_int64(call.args[++i]).value_or(0);
    if (count < 1 || count > kMostCount) return call.reply.error("ERR COUNT must be > 0");
  }
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!find_group(call, stream, call.args[1], call.args[2])) return;
  Claimed claimed{call.reply.protocol(), claim.just_id};
  call.reply.array(3);
  reply_id(call.reply, stream.claim_some(consumer, ids->first, static_cast<uint64_t>(count), claim,
                                         std::ref(claimed)));
  claimed.reply(call, stream, consumer);
  call.reply.array(claimed.deleted.size());
  for (const EntryId id : claimed.deleted) reply_id(call.reply, id);
}

constexpr CommandSpec kPendingCommands[] = {
    {.name = "xack",
     .arity = -4,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = xack_command,
     .prefetch = Prefetch::kFront,
     .since = "5.0.0",
     .summary = "Acknowledges entries, so that they are no longer pending.",
     .complexity = "O(log N) for each entry.",
     .syntax = "key group id [id ...]"},
    {.name = "xautoclaim",
     .arity = -6,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW delete"},
     .handler = xautoclaim_command,
     .prefetch = Prefetch::kFront,
     .since = "6.2.0",
     .summary = "Gives a consumer the entries that have been pending for too long.",
     .complexity = "O(log N) for each entry.",
     .syntax = "key group consumer min-idle-time start-id [COUNT count] [JUSTID]",
     .tips = "nondeterministic_output"},
    {.name = "xclaim",
     .arity = -6,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = xclaim_command,
     .prefetch = Prefetch::kFront,
     .since = "5.0.0",
     .summary = "Gives pending entries to another consumer.",
     .complexity = "O(log N) for each entry.",
     .syntax = "key group consumer min-idle-time id [id ...] [IDLE milliseconds] [TIME "
               "unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID last-id]",
     .tips = "nondeterministic_output"},
    {.name = "xpending",
     .arity = -3,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = xpending_command,
     .prefetch = Prefetch::kFront,
     .since = "5.0.0",
     .summary = "Counts or lists the pending entries of a group.",
     .complexity = "O(N) where N is the number of pending entries.",
     .syntax = "key group [[IDLE milliseconds] start-id end-id count [consumer]]",
     .tips = "nondeterministic_output"},
};

}  // namespace

std::span<const CommandSpec> stream_pending_commands() { return kPendingCommands; }

}  // namespace syntropy
