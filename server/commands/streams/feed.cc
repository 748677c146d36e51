// FEED: makes, shows and removes feeds of changes (docs/feed.md). Clients read a feed as a stream.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "server/cluster/cluster.h"
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/config/config_store.h"
#include "server/execution/access_checks.h"
#include "server/execution/execution.h"
#include "storage/feed/feed_catalog.h"
#include "storage/feed/feed_listing.h"
#include "storage/types/streams/stream_reader.h"

namespace syntropy {
namespace {

constexpr std::string_view kNoSuchFeed = "ERR no such feed";

// 0: the word names no event.
uint32_t feed_event_bit(std::string_view word) {
  for (size_t event = 0; event < kFeedEventNames.size(); ++event) {
    if (equals_ignoring_case(word, kFeedEventNames.at(event))) return 1U << event;
  }
  return 0;
}

// Reads the option at `*at`, and moves on to the next one. Returns the error; empty if there is none.
std::string parse_feed_option(std::span<const std::string_view> args, size_t* at, Feed* feed) {
  const std::string_view option = args[(*at)++];
  const bool has_argument = *at < args.size();
  if (equals_ignoring_case(option, "withvalues")) {
    feed->has_values = true;
  } else if (equals_ignoring_case(option, "snapshot")) {
    feed->has_snapshot = true;
  } else if (equals_ignoring_case(option, "prefix") && has_argument) {
    feed->prefixes.emplace_back(args[(*at)++]);
  } else if (equals_ignoring_case(option, "maxlen") && has_argument) {
    const std::optional<int64_t> length = parse_int64(args[(*at)++]);
    if (!length || *length <= 0) return "ERR MAXLEN must be a positive integer";
    feed->max_length = static_cast<uint64_t>(*length);
  } else if (equals_ignoring_case(option, "events")) {
    feed->events = 0;
    for (; *at < args.size() && feed_event_bit(args[*at]) != 0; ++*at)
      feed->events |= feed_event_bit(args[*at]);
    if (feed->events == 0)
      return fmt::format("ERR EVENTS takes one or more of: {}", fmt::join(kFeedEventNames, " "));
  } else {
    return std::string(kSyntaxError);
  }
  return {};
}

// Unset after an error reply.
std::optional<Feed> parse_feed(Call& call) {
  Feed feed{.db = call.db(), .name = std::string(call.args[2])};
  for (size_t at = 3; at < call.argc();) {
    const std::string error = parse_feed_option(call.args, &at, &feed);
    if (!error.empty()) return refuse(call, error);
  }
  if (feed.prefixes.empty())
    return refuse(call, "ERR a feed needs a PREFIX; an empty one matches all keys");
  if (feed.max_length == 0) return refuse(call, "ERR a feed needs a MAXLEN");
  if (feed.prefixes.size() > kMaxFeedPrefixes)
    return refuse(call, fmt::format("ERR a feed can have {} prefixes", kMaxFeedPrefixes));
  const auto is_too_long = [](const std::string& text) { return text.size() > kMaxFeedTextBytes; };
  if (is_too_long(feed.name) || std::ranges::any_of(feed.prefixes, is_too_long)) {
    return refuse(call, fmt::format("ERR the name and each prefix of a feed can have {} bytes",
                                    kMaxFeedTextBytes));
  }
  return feed;
}

// The name is no key argument, because each shard has the feed. False after an error reply.
bool check_feed_access(Call& call, std::string_view name, uint8_t access,
                       std::span<const std::string> read_prefixes = {}) {
  const User* const user = restricted_user(call.server, call.client);
  if (user == nullptr) return true;
  AccessRequest request;
  request.command = command_index(call.spec);
  request.first_argument = call.args[1];
  request.databases.push_back({call.db(), {}});
  request.keys.push_back({name, access});
  for (const std::string& prefix : read_prefixes)
    request.keys.push_back({prefix, kReadsKey, /*is_prefix=*/true});
  const Denial denial = user->check(request);
  if (!denial) return true;
  log_denial(call.server, call.client, denial);
  call.reply.error(
      denial_error(denial.reason, user->name(), full_name(call.spec), AccessPath::kRequest));
  return false;
}

void reply_created(Call& call, const Status& created) {
  if (!created.ok()) return call.reply.error("ERR " + std::string(created.message()));
  call.reply.ok();
}

// A successor without the feed would record nothing. So for a client that gets early replies, this
// commits the tick and waits for a majority. The replies to other clients wait for that anyway.
void reply_when_copied(Call& call) {
  const std::shared_ptr<const Routing> routing =
      call.server.cluster != nullptr ? call.server.cluster->gate().routing() : nullptr;
  const WriteAcks acks =
      call.client.write_acks.value_or(call.server.config.current()->cluster.write_acks);
  if (routing == nullptr || acks != WriteAcks::kOne || !call.tick.error().ok())
    return call.reply.ok();
  const Commit commit = commit_tick(call.tick, call.server.durability);
  const ReplyGate gate =
      wait_for_gate(commit, call.server, {WriteAcks::kMajority, routing->quorum.term});
  if (!gate.is_open()) return call.reply.error(gate.error());
  call.reply.ok();
}

void feed_create_command(Call& call) {
  const std::optional<Feed> feed = parse_feed(call);
  if (!feed || !check_feed_access(call, feed->name, kWritesKey, feed->prefixes)) return;
  const Status created = create_feeds(call.tick, {&*feed, 1});
  if (!created.ok()) return reply_created(call, created);
  reply_when_copied(call);
}

void feed_drop_command(Call& call) {
  if (check_feed_access(call, call.args[2], kWritesKey))
    call.reply.integer(drop_feed(call.tick, call.db(), call.args[2]) ? 1 : 0);
}

void feed_list_command(Call& call) {
  std::vector<std::string_view> names;
  for (const FeedTable::Entry& entry : call.tick.feeds().table().entries) {
    if (entry.feed.db == call.db()) names.push_back(entry.feed.name);
  }
  call.reply.bulk_array(names);
}

std::string_view listing_state_name(ListingProgress::State state) {
  switch (state) {
    case ListingProgress::State::kRunning:
      return "running";
    case ListingProgress::State::kWaiting:
      return "waiting-for-readers";
    case ListingProgress::State::kDone:
      return "done";
    case ListingProgress::State::kNone:
      break;
  }
  return "none";
}

void feed_info_command(Call& call) {
  constexpr size_t kFields = 14;
  const FeedTable::Entry* const entry = call.tick.feeds().named(call.db(), call.args[2]);
  if (entry == nullptr) {
    if (check_feed_access(call, call.args[2], kReadsKey)) call.reply.error(kNoSuchFeed);
    return;
  }
  const Feed& feed = entry->feed;
  if (!check_feed_access(call, feed.name, kReadsKey, feed.prefixes)) return;
  const StreamReader stream(call.tick, call.db(), feed.name);
  const StreamCounts counts = stream.counts();
  const ListingProgress listing = feed_listing_progress(call.tick, *entry);
  std::vector<std::string_view> events;
  for (size_t event = 0; event < kFeedEventNames.size(); ++event) {
    if (feed.wants(static_cast<FeedEvent>(event))) events.push_back(kFeedEventNames.at(event));
  }
  ReplyWriter& reply = call.reply;
  reply.map(kFields);
  reply.field("name", feed.name);
  reply.bulk("prefixes");
  reply.bulk_array(feed.prefixes);
  reply.bulk("events");
  reply.bulk_array(events);
  reply.field("withvalues", feed.has_values ? 1 : 0);
  reply.field("maxlen", feed.max_length);
  reply.field("length", counts.length);
  reply.field("entries-added", counts.added);
  reply.field("first-id", counts.first_id.text());
  reply.field("last-id", counts.last_id.text());
  reply.field("max-unread", max_unread_entries(call.tick, *entry).value_or(0));
  reply.field("snapshot", listing_state_name(listing.state));
  reply.field("snapshot-slots-left", listing.slots_left);
  reply.field("long-writes", count_unrecorded_writes(call.tick, feed));
  reply.field("feed-id", fmt::format("{:x}", stream.meta().base));
}

void feed_dump_command(Call& call) {
  std::string definitions;
  for (const FeedTable::Entry& entry : call.tick.feeds().table().entries)
    encode_feed(entry.feed, &definitions);
  call.reply.bulk(definitions);
}

void feed_restore_command(Call& call) {
  const bool adopts = call.argc() == 4 && equals_ignoring_case(call.args[3], "adopt");
  if (call.argc() != 3 && !adopts) return reply_syntax_error(call);
  std::vector<Feed> feeds;
  for (ByteReader reader(call.args[2]); !reader.at_end();) {
    Result<Feed> feed = decode_feed(&reader);
    if (!feed.ok() || feeds.size() == kMaxFeeds)
      return call.reply.error("ERR the payload is not from FEED DUMP");
    if (!check_feed_access(call, feed->name, kReadsAndWritesKey, feed->prefixes)) return;
    feeds.push_back(*std::move(feed));
  }
  reply_created(call, create_feeds(call.tick, feeds, adopts));
}

constexpr std::string_view kFeedSince = "8.0.0";
// A tick of its own, because the other commands of a tick would go by the former feeds.
constexpr uint32_t kChangesFeeds = kWrite | kWorker | kNoMulti | kNoScript;

constexpr CommandSpec on_all_shards(ReplyJoin join, CommandSpec spec) {
  spec.join = join;
  return tipped(spec, "request_policy:all_shards response_policy:all_succeeded");
}

// The front of a machine has no feeds itself.
constexpr CommandSpec from_any_shard(CommandSpec spec) {
  spec.join = ReplyJoin::kAny;
  return spec;
}

constexpr auto kFeedSubcommands = std::to_array<CommandSpec>({
    on_all_shards(
        ReplyJoin::kAllOk,
        keyless_spec("create", -3, kChangesFeeds | kDenyOom, feed_create_command, kFeedSince,
                     "Makes a stream of the changes of keys with a prefix.", "O(1)",
                     "name PREFIX prefix [PREFIX prefix ...] [EVENTS event [event ...]] "
                     "[WITHVALUES] [SNAPSHOT] MAXLEN count")),
    on_all_shards(ReplyJoin::kSum,
                  keyless_spec("drop", 3, kChangesFeeds, feed_drop_command, kFeedSince,
                               "Removes a feed with its stream.", "O(1)", "name")),
    using_databases(DatabaseUse::kAll, from_any_shard(keyless_spec(
                                           "dump", 2, kReadOnly | kAdmin, feed_dump_command,
                                           kFeedSince, "Serializes the definitions of all feeds.",
                                           "O(N) where N is the number of feeds"))),
    help_spec(kFeedSince),
    from_any_shard(keyless_spec("info", 3, kReadOnly | kManyRows, feed_info_command, kFeedSince,
                                "Shows the options and the state of a feed.",
                                "O(N) where N is the number of its consumer groups", "name")),
    from_any_shard(keyless_spec("list", 2, kReadOnly, feed_list_command, kFeedSince,
                                "Lists the feeds of the database.",
                                "O(N) where N is the number of feeds")),
    using_databases(
        DatabaseUse::kAll,
        on_all_shards(
            ReplyJoin::kAllOk,
            keyless_spec("restore", -3, kChangesFeeds | kDenyOom | kAdmin, feed_restore_command,
                         kFeedSince, "Makes the feeds that FEED DUMP has serialized.",
                         "O(N) where N is the number of feeds and adopted entries",
                         "serialized-value [ADOPT]"))),
});

constexpr std::array kFeedSpecs{
    container_spec("feed", kFeedSince, "Manages feeds of changes.", kFeedSubcommands)};

}  // namespace

std::span<const CommandSpec> feed_commands() { return kFeedSpecs; }

}  // namespace syntropy
