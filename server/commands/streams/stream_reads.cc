// XREAD and XREADGROUP.
#include <fmt/format.h>

#include <algorithm>

#include "server/commands/common/arguments.h"
#include "server/commands/common/pops.h"
#include "server/commands/streams/stream_arguments.h"
#include "server/services/clients/waiters.h"

namespace syntropy {
namespace {

struct ReadRequest {
  std::optional<StreamConsumer> consumer;  // of XREADGROUP
  bool needs_ack = true;
  uint64_t count = UINT64_MAX;
  std::optional<uint64_t> timeout_ms;   // as in PopRequest
  std::optional<uint64_t> min_idle_ms;  // of CLAIM
  std::span<const std::string_view> keys;
  std::vector<EntryId> after;  // for each key; max() stands for ">"
};

// Where the word STREAMS is; args.size() if it isn't there.
size_t streams_word_at(std::span<const std::string_view> args) {
  size_t at = 1;
  while (at < args.size() && !equals_ignoring_case(args[at], "streams")) {
    if (equals_ignoring_case(args[at], "group")) {
      at += 3;
    } else {
      at += equals_ignoring_case(args[at], "noack") ? 1 : 2;
    }
  }
  return std::min(at, args.size());
}

bool find_stream_keys(std::span<const std::string_view> args, std::vector<size_t>* indexes) {
  const size_t first = streams_word_at(args) + 1;
  if (first >= args.size() || (args.size() - first) % 2 != 0) return false;
  for (size_t i = 0; i < (args.size() - first) / 2; ++i) indexes->push_back(first + i);
  return true;
}

std::optional<uint64_t> block_argument(Call& call, size_t index) {
  const std::optional<int64_t> ms =
      int64_argument(call, index, "ERR timeout is not an integer or out of range");
  if (!ms) return std::nullopt;
  if (*ms < 0) return refuse(call, "ERR timeout is negative");
  if (static_cast<uint64_t>(*ms) > INT64_MAX - call.now_ms)
    return refuse(call, "ERR timeout is out of range");
  return *ms;
}

std::optional<uint64_t> claim_argument(Call& call, size_t index) {
  const std::optional<int64_t> ms =
      int64_argument(call, index, "ERR min-idle-time is not an integer or out of range");
  if (!ms) return std::nullopt;
  if (*ms < 0) return refuse(call, "ERR min-idle-time must be a positive integer");
  return *ms;
}

std::string unbalanced_error(const Call& call, bool of_group) {
  return fmt::format(
      "ERR Unbalanced '{}' list of streams: for each stream key an ID or '{}' must be specified.",
      call.spec.name, of_group ? '>' : '$');
}

std::optional<ReadRequest> parse_read_options(Call& call, bool of_group) {
  ReadRequest request;
  for (size_t i = 1; i < call.argc(); ++i) {
    const size_t more = call.argc() - i - 1;
    const auto is = [&](std::string_view option, size_t values) {
      return more >= values && equals_ignoring_case(call.args[i], option);
    };
    if (!of_group && (is("group", 2) || is("noack", 0) || is("claim", 1))) {
      return refuse(call, "ERR The " + to_upper(call.args[i]) +
                              " option is only supported by XREADGROUP. You called XREAD instead.");
    }
    if (is("block", 1)) {
      request.timeout_ms = block_argument(call, ++i);
      if (!request.timeout_ms) return std::nullopt;
    } else if (is("claim", 1)) {
      request.min_idle_ms = claim_argument(call, ++i);
      if (!request.min_idle_ms) return std::nullopt;
    } else if (is("count", 1)) {
      const std::optional<int64_t> count = int64_argument(call, ++i);
      if (!count) return std::nullopt;
      request.count = *count > 0 ? static_cast<uint64_t>(*count) : UINT64_MAX;
    } else if (is("group", 2)) {
      request.consumer = consumer_of(call, call.args[i + 1], call.args[i + 2]);
      i += 2;
    } else if (is("noack", 0)) {
      request.needs_ack = false;
    } else if (is("streams", 1)) {
      if (more % 2 != 0) return refuse(call, unbalanced_error(call, of_group));
      if (of_group && !request.consumer)
        return refuse(call, "ERR Missing GROUP option for XREADGROUP");
      request.keys = call.args.subspan(i + 1, more / 2);
      return request;
    } else {
      break;
    }
  }
  return refuse(call, kSyntaxError);
}

// Checks the key, and says behind which id it is read.
std::optional<EntryId> read_position(Call& call, const ReadRequest& request, std::string_view key,
                                     std::string_view text) {
  const StreamReader stream(call.tick, call.db(), key);
  if (!request.consumer) {
    if (!check_type(call, stream)) return std::nullopt;
    if (text == ">")
      return refuse(call,
                    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP "
                    "<group> <consumer> option.");
    if (text == "+") return stream.top_id().previous().value_or(stream.last_id());
    return text == "$" ? stream.last_id() : id_argument(call, text);
  }
  if (!find_group(call, stream, key, request.consumer->group, " in XREADGROUP with GROUP option"))
    return std::nullopt;
  if (text == "$" || text == "+") {
    return refuse(call,
                  fmt::format("ERR The {0} ID is meaningless in the context of XREADGROUP: you "
                              "want to read the history of this consumer by specifying a "
                              "proper ID, or use the > ID to get new messages. The {0} ID "
                              "would just return an empty result set.",
                              text));
  }
  return text == ">" ? EntryId::max() : id_argument(call, text);
}

std::optional<ReadRequest> parse_read(Call& call) {
  std::optional<ReadRequest> request = parse_read_options(call, (call.spec.flags & kWrite) != 0);
  if (!request) return std::nullopt;
  const std::span<const std::string_view> ids = call.args.last(request->keys.size());
  for (size_t i = 0; i < ids.size(); ++i) {
    const std::optional<EntryId> after = read_position(call, *request, request->keys[i], ids[i]);
    if (!after) return std::nullopt;
    request->after.push_back(*after);
  }
  return request;
}

// Entries that were delivered at this time or before may be claimed. Those that are released have the
// time 0.
uint64_t claimable_until(uint64_t min_idle_ms, uint64_t now_ms) {
  return now_ms - std::min(now_ms, min_idle_ms);
}

// Replies with idle entries and then with new ones, each with its idle time and its earlier deliveries.
uint64_t claim_and_deliver(Call& call, Stream& stream, const ReadRequest& request,
                           const StreamConsumer& consumer, bool* is_active) {
  const auto reply = [&](TaggedId entry, std::string_view fields, const StreamDelivery& last) {
    call.reply.array(4);
    reply_id_and_fields(call.reply, entry.id, fields);
    reply_count(call, idle_ms(last.time_ms, consumer.now_ms));
    reply_count(call, last.count);
  };
  const uint64_t until_ms = claimable_until(request.min_idle_ms.value_or(0), consumer.now_ms);
  const uint64_t claimed = stream.reclaim(consumer, until_ms, request.count, reply);
  *is_active = claimed != 0;
  if (claimed == request.count) return claimed;
  return claimed + stream.deliver(consumer, request.count - claimed, request.needs_ack,
                                  [&](TaggedId entry, std::string_view fields) {
                                    reply(entry, fields, {{}, consumer.now_ms, 0});
                                  });
}

// Replies with the entries of one key, and returns how many. nullopt: the key has no place in the reply.
std::optional<uint64_t> read_stream(Call& call, const ReadRequest& request, std::string_view key,
                                    EntryId after) {
  const StreamReader::EntryVisitor reply = entry_replier(call.reply);
  uint64_t entries = 0;
  if (request.consumer) {
    const StreamConsumer& consumer = *request.consumer;
    Stream stream(call.tick, call.db(), key);
    if (after != EntryId::max()) {
      touch_consumer(call, stream, key, consumer);
      return stream.deliver_again(consumer, IdRange::after(after), request.count, reply);
    }
    bool is_active = false;
    entries = request.min_idle_ms
                  ? claim_and_deliver(call, stream, request, consumer, &is_active)
                  : stream.deliver(consumer, request.count, request.needs_ack, reply);
    is_active = is_active || (entries != 0 && request.needs_ack);
    if (entries != 0 || notes_attempts(call))
      touch_consumer(call, stream, key, consumer, is_active);
  } else {
    entries = StreamReader(call.tick, call.db(), key)
                  .walk(IdRange::after(after), request.count, false, reply);
  }
  return entries == 0 ? std::nullopt : std::optional(entries);
}

// False: there is nothing to reply.
bool read_streams(Call& call, const ReadRequest& request) {
  ReplyWriter& reply = call.reply;
  const size_t begin = reply.size();
  size_t streams = 0;
  for (size_t i = 0; i < request.keys.size(); ++i) {
    const size_t before_key = reply.size();
    if (!reply.is_resp3()) reply.array(2);
    reply.bulk(request.keys[i]);
    const size_t before_entries = reply.size();
    if (const auto entries = read_stream(call, request, request.keys[i], request.after[i])) {
      reply.insert_array_header(before_entries, *entries);
      ++streams;
    } else {
      reply.truncate(before_key);
    }
    if (reply.is_over_budget()) return true;
  }
  if (streams == 0) return false;
  reply.is_resp3() ? reply.insert_map_header(begin, streams)
                   : reply.insert_array_header(begin, streams);
  return true;
}

// A wish is an id, or for a group:   '>' [min_idle_ms] ' ' group
constexpr char kGroupWish = '>';

std::string group_wish(const ReadRequest& request, std::string_view group) {
  const std::string idle = request.min_idle_ms ? std::to_string(*request.min_idle_ms) : "";
  return fmt::format("{}{} {}", kGroupWish, idle, group);
}

bool has_stream_answer(Tick& tick, uint16_t db, std::string_view key, std::string_view wish) {
  const StreamReader stream(tick, db, key);
  if (!wish.starts_with(kGroupWish)) return stream.top_id() > parse_entry_id(wish);
  const size_t blank = wish.find(' ');
  const std::string_view name = wish.substr(blank + 1);
  const std::optional<StreamGroup> group = stream.group(name);
  if (!group || stream.has_unread(name, *group)) return true;
  const std::optional<uint64_t> min_idle_ms = parse_number<uint64_t>(wish.substr(1, blank - 1));
  return min_idle_ms && stream.has_idle(name, claimable_until(*min_idle_ms, tick.now_ms()));
}

void add_wishes(const ReadRequest& request, Waiter* waiter) {
  if (request.consumer) {
    waiter->ends_on_deletion = true;
    for (const std::string_view key : request.keys)
      waiter->wishes.emplace(key, group_wish(request, request.consumer->group));
    return;
  }
  const size_t ids_at = waiter->args.size() - request.keys.size();
  for (size_t i = 0; i < request.keys.size(); ++i) {
    const std::string after = request.after[i].text();
    // "$" means the last id of now, but "+" the last entry at the end of the wait.
    if (std::string& id = waiter->args[ids_at + i]; id == "$") id = after;
    // If a key is named twice, its lower id has an answer first.
    const auto [wish, is_new] = waiter->wishes.emplace(request.keys[i], after);
    const bool is_lower = !is_new && request.after[i] < parse_entry_id(wish->second);
    if (is_lower) wish->second = after;
  }
}

// A spool changes one stream, and CLAIM reads what it has written. A consumer that takes batches of a
// usual size would get only half as many through a spool.
bool suits_spool(const ReadRequest& request) {
  constexpr uint64_t kMaxUsualCount = 10'000;
  return request.keys.size() == 1 && !request.min_idle_ms && request.count > kMaxUsualCount;
}

void xread_command(Call& call) {
  const std::optional<ReadRequest> request = parse_read(call);
  if (!request) return;
  if (request->consumer && !suits_spool(*request) && !call.tick.long_command().allow_other_write())
    return;
  if (read_streams(call, *request)) return;
  if (!request->timeout_ms || call.client.in_transaction || call.client.has_waited)
    return call.reply.null_array();
  if (!request->consumer) {
    call.tick.begin_write();  // no entry may come between the last look and the wait
    if (read_streams(call, *request)) return;
  }
  Waiter& waiter = begin_waiting(call, *request->timeout_ms, has_stream_answer);
  add_wishes(*request, &waiter);
  // Entries become idle without a write.
  constexpr uint64_t kPollsPerIdleTime = 10;
  if (request->min_idle_ms) waiter.poll_ms = *request->min_idle_ms / kPollsPerIdleTime + 1;
}

constexpr CommandSpec kStreamReadCommands[] = {
    {.name = "xread",
     .arity = -4,
     .flags = kReadOnly | kBlocking | kMovableKeys | kManyRows,
     .keys = {.flags = "RO access", .streams_from = 1},
     .handler = xread_command,
     .prefetch = Prefetch::kEnds,
     .since = "5.0.0",
     .summary = "Reads streams after the given ids, or waits for entries.",
     .complexity = "O(log N + M) for M entries.",
     .syntax = "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
     .find_keys = find_stream_keys},
    {.name = "xreadgroup",
     .arity = -7,
     .flags = kWrite | kBlocking | kMovableKeys | kSpools,
     .keys = {.flags = "RO access", .streams_from = 4},
     .handler = xread_command,
     .prefetch = Prefetch::kEnds,
     .since = "5.0.0",
     .summary = "Delivers entries to a consumer of a group, or waits for some.",
     .complexity = "O(log N) for each entry.",
     .syntax = "<GROUP group consumer> [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] "
               "[NOACK] STREAMS key [key ...] id [id ...]",
     .find_keys = find_stream_keys},
};

}  // namespace

std::span<const CommandSpec> stream_read_commands() { return kStreamReadCommands; }

}  // namespace syntropy
