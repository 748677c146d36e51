#include "tools/cli/feed/feed_tail.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <iostream>
#include <thread>

#include "server/protocol/resp/quoting.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

using TailClock = std::chrono::steady_clock;

constexpr size_t kEntriesPerRead = 1000;
constexpr uint64_t kIdleRoundMs = 200;  // for all shards together
constexpr std::chrono::milliseconds kTailRetryPause{100};
constexpr std::chrono::seconds kTopologyInterval{2};

// kUnavailable for all errors that a failover or a slot move can cause.
Result<RespReply> ask_shard(NodeConnection& connection, const RespCommand& command) {
  Result<std::vector<RespReply>> replies = connection.pipeline({command});
  if (!replies.ok()) return replies.status();
  RespReply& reply = replies->front();
  if (!reply.is_error()) return std::move(reply);
  if (reply.is_error("ERR no such feed")) return Status::not_found(reply.text);
  const bool is_final = reply.is_error("NOPERM") || reply.is_error("NOAUTH") ||
                        reply.is_error("ERR unknown command") || reply.is_error("ERR DB index") ||
                        reply.is_error("ERR SELECT");
  return is_final ? Status::invalid_argument(reply.text) : Status::unavailable(reply.text);
}

// Of a map in RESP2. Empty: it has no such field.
std::string text_of_field(const RespReply& map, std::string_view name) {
  for (size_t i = 0; i + 1 < map.elements.size(); i += 2) {
    if (map.elements[i].text == name) return map.elements[i + 1].text;
  }
  return {};
}

Status write_lines(std::string_view lines) {
  const bool is_written = std::fwrite(lines.data(), 1, lines.size(), stdout) == lines.size() &&
                          std::fflush(stdout) == 0;
  return is_written ? Status() : Status::io_error("the output is closed");
}

}  // namespace

FeedTail::FeedTail(FeedTailOptions options)
    : options_(std::move(options)), finder_(options_.address, {.lists_slotless = true}) {}

Status FeedTail::run() {
  while (!has_stop_signal()) {
    Status ended = follow();
    if (ended.is(StatusCode::kIncomplete)) continue;  // the shards have changed
    if (!ended.is(StatusCode::kUnavailable) || !finder_.was_reached()) return ended;
    if (std::exchange(last_error_, std::string(ended.message())) != ended.message())
      fmt::print(stderr, "syntropy: {}; trying again\n", ended.message());
    std::this_thread::sleep_for(kTailRetryPause);
  }
  return {};
}

// Until the shards change or one fails.
Status FeedTail::follow() {
  const Result<Topology> topology = finder_.find();
  if (!topology.ok()) return topology.status();
  std::vector<FeedOrder::Position> positions;
  if (Status opened = open_shards(*topology, &positions); !opened.ok()) return opened;
  FeedOrder order(positions);
  TailClock::time_point checked = TailClock::now();
  while (!has_stop_signal()) {
    const uint64_t block_ms = std::max<uint64_t>(kIdleRoundMs / shards_.size(), 1);
    bool needs_check = TailClock::now() - checked >= kTopologyInterval;
    for (size_t shard = 0; shard < shards_.size(); ++shard) {
      const Result<bool> has_new_epoch = read(shard, order, order.is_at_end() ? block_ms : 0);
      if (!has_new_epoch.ok()) return has_new_epoch.status();
      needs_check = needs_check || *has_new_epoch;
    }
    // A shard with a new epoch may have gained slots from one that is not read yet.
    if (needs_check) {
      if (Status same = check_topology(*topology); !same.ok()) return same;
      checked = TailClock::now();
    }
    while (const std::optional<FeedOrder::Run> run = order.take_run()) {
      if (Status printed = print(*run); !printed.ok()) return printed;
    }
    last_error_.clear();
    if (options_.once && order.is_at_end()) break;
  }
  return {};
}

// Unset: the primary has neither slots nor the feed.
Result<std::optional<FeedTail::Shard>> FeedTail::connect(const NodeAddress& primary,
                                                         bool has_slots) {
  Result<NodeConnection> connection = NodeConnection::open(primary);
  if (!connection.ok()) return connection.status();
  // A node that is in no cluster refuses this, and then doesn't need it.
  Status done = connection->pipeline({{"CLIENT", "ROUTING", "REDIRECT"}}).status();
  if (done.ok() && options_.db != 0)
    done = ask_shard(*connection, {"SELECT", std::to_string(options_.db)}).status();
  if (done.ok()) done = ask_shard(*connection, {"FEED", "INFO", options_.feed}).status();
  if (done.ok()) return std::optional(Shard{primary, *std::move(connection)});
  if (!done.is(StatusCode::kNotFound)) return done;
  if (!has_slots) return std::optional<Shard>();
  return Status::not_found(fmt::format("{} has no feed {}: send FEED CREATE to each primary",
                                       primary.text(), quote_arg(options_.feed)));
}

Status FeedTail::open_shards(const Topology& topology,
                             std::vector<FeedOrder::Position>* positions) {
  shards_.clear();
  without_feed_.clear();
  std::vector<NodeAddress> primaries;
  primaries.reserve(topology.shards.size() + topology.slotless.size());
  for (const ShardNodes& shard : topology.shards) primaries.push_back(shard.primary);
  primaries.insert(primaries.end(), topology.slotless.begin(), topology.slotless.end());
  std::vector<std::optional<EntryId>> places;
  for (size_t i = 0; i < primaries.size(); ++i) {
    Result<std::optional<Shard>> shard = connect(primaries[i], i < topology.shards.size());
    if (!shard.ok()) return shard.status();
    if (!shard->has_value()) {
      without_feed_.push_back(primaries[i]);
      continue;
    }
    const Result<std::optional<EntryId>> place =
        stored_place(shards_.emplace_back(**std::move(shard)));
    if (!place.ok()) return place.status();
    places.push_back(*place);
  }
  // Otherwise a shard without the group is a new one, and all its entries are news.
  const bool begins_at_end =
      options_.from_end && std::ranges::none_of(places, &std::optional<EntryId>::has_value);
  for (size_t i = 0; i < shards_.size(); ++i) {
    if (!places[i]) {
      const Result<RespReply> created =
          ask_shard(shards_[i].connection, {"XGROUP", "CREATE", options_.feed, options_.group,
                                            begins_at_end ? "$" : "0", "MKSTREAM"});
      const auto place = created.ok() ? stored_place(shards_[i]) : created.status();
      if (!place.ok()) return place.status();
      places[i] = *place;
    }
    const Result<FeedOrder::Position> position =
        position_at(shards_[i], places[i].value_or(EntryId{}));
    if (!position.ok()) return position.status();
    positions->push_back(*position);
  }
  return {};
}

// Unset: the stream has no such group.
Result<std::optional<EntryId>> FeedTail::stored_place(Shard& shard) {
  const Result<RespReply> groups = ask_shard(shard.connection, {"XINFO", "GROUPS", options_.feed});
  // A restore may leave a feed without its stream.
  if (groups.status().message() == "ERR no such key") return std::optional<EntryId>();
  if (!groups.ok()) return groups.status();
  for (const RespReply& group : groups->elements) {
    if (text_of_field(group, "name") == options_.group)
      return parse_full_entry_id(text_of_field(group, "last-delivered-id"));
  }
  return std::optional<EntryId>();
}

Result<FeedOrder::Position> FeedTail::position_at(Shard& shard, EntryId place) {
  const Result<RespReply> entries =
      ask_shard(shard.connection, {"XRANGE", options_.feed, place.text(), place.text()});
  if (!entries.ok()) return entries.status();
  const std::optional<FeedItem> entry =
      entries->elements.empty() ? std::nullopt : parse_feed_item(entries->elements.front());
  return FeedOrder::Position{place, entry ? entry->version : std::string()};
}

// Returns whether an entry has another epoch than the one before.
Result<bool> FeedTail::read(size_t shard, FeedOrder& order, uint64_t block_ms) {
  const std::optional<EntryId> after = order.next_read(shard);
  if (!after) return false;
  RespCommand command = {"XREAD", "COUNT", std::to_string(kEntriesPerRead)};
  if (block_ms != 0) command.insert(command.end(), {"BLOCK", std::to_string(block_ms)});
  command.insert(command.end(), {"STREAMS", options_.feed, after->text()});
  const Result<RespReply> streams = ask_shard(shards_[shard].connection, command);
  if (!streams.ok()) return streams.status();
  std::vector<FeedItem> items;
  for (const RespReply& stream : streams->elements) {
    for (size_t i = 0; stream.elements.size() == 2 && i < stream.elements[1].elements.size(); ++i) {
      std::optional<FeedItem> item = parse_feed_item(stream.elements[1].elements[i]);
      if (!item) return Status::unavailable("the stream is no longer that of a feed");
      items.push_back(*std::move(item));
    }
  }
  std::string& epoch = shards_[shard].epoch;
  const std::string known_epoch = epoch;
  if (!items.empty()) epoch = items.back().version.substr(0, items.back().version.find('-'));
  const bool is_at_end = items.size() < kEntriesPerRead;
  order.add(shard, std::move(items), is_at_end);
  return epoch != known_epoch;
}

// kIncomplete: other shards have to be read.
Status FeedTail::check_topology(const Topology& known) {
  const Status changed(StatusCode::kIncomplete, "the shards have changed");
  const Result<Topology> present = finder_.find();
  if (!present.ok()) return present.status();
  if (!present->has_same_owners(known) ||
      !std::ranges::is_permutation(present->slotless, known.slotless, {}, &NodeAddress::text,
                                   &NodeAddress::text))
    return changed;
  for (const NodeAddress& primary : without_feed_) {
    const Result<std::optional<Shard>> shard = connect(primary, /*has_slots=*/false);
    if (!shard.ok() || shard->has_value()) return shard.ok() ? changed : shard.status();
  }
  // XREAD would wait for a feed that was dropped.
  for (Shard& shard : shards_) {
    const Result<std::optional<EntryId>> place = stored_place(shard);
    if (!place.ok() || !place->has_value()) return place.ok() ? changed : place.status();
  }
  return {};
}

Status FeedTail::print(const FeedOrder::Run& run) {
  Shard& shard = shards_[run.shard];
  std::string lines;
  for (const auto& [entry, gap_after] : run.items) {
    if (!unstored_.emplace(entry.id, entry.version).second) continue;
    if (gap_after) lines += gap_line(*gap_after, entry, shard.primary.text());
    lines += feed_line(entry);
  }
  if (options_.confirms) lines += "{\"event\":\"checkpoint\"}\n";
  if (Status written = write_lines(lines); !written.ok()) return written;
  if (std::string answer; options_.confirms && !std::getline(std::cin, answer))
    return Status::io_error("the input is closed");
  const Result<RespReply> stored = ask_shard(
      shard.connection, {"XGROUP", "SETID", options_.feed, options_.group, run.end.text()});
  if (!stored.ok()) return stored.status();
  for (const auto& [entry, gap_after] : run.items) unstored_.erase({entry.id, entry.version});
  return {};
}

}  // namespace syntropy
