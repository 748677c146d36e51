#include "tools/cli/feed/feed_tail.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <iostream>
#include <ranges>
#include <thread>

#include "server/protocol/resp/quoting.h"
#include "storage/base/slot.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr size_t kEntriesPerRead = 1000;
constexpr uint64_t kIdleRoundMs = 200;  // for all shards together
constexpr std::chrono::milliseconds kTailRetryPause{100};
constexpr std::chrono::seconds kTopologyInterval{2};
constexpr std::chrono::seconds kHeldUpSnapshotTimeout{10};
constexpr char kFeedIdSeparator = ',';  // between those of the shards

Status shards_have_changed() { return {StatusCode::kIncomplete, "the shards have changed"}; }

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

// Of a map in RESP2. Nil: it has no such field.
RespReply field_of_map(const RespReply& map, std::string_view name) {
  for (size_t i = 0; i + 1 < map.elements.size(); i += 2) {
    if (map.elements[i].text == name) return map.elements[i + 1];
  }
  return {};
}

std::optional<EntryId> place_of_group(const RespReply& group) {
  return parse_full_entry_id(field_of_map(group, "last-delivered-id").text);
}

Status closed_output() { return Status::io_error("the output is closed"); }

Status write_lines(std::string_view lines) {
  const bool is_written = std::fwrite(lines.data(), 1, lines.size(), stdout) == lines.size();
  return is_written ? Status() : closed_output();
}

Status flush_lines() { return std::fflush(stdout) == 0 ? Status() : closed_output(); }

}  // namespace

FeedTail::FeedTail(FeedTailOptions options)
    : options_(std::move(options)), finder_(options_.address, {.lists_slotless = true}) {
  for (const auto id : std::views::split(options_.feed_id, kFeedIdSeparator))
    known_.push_back({std::string(id.begin(), id.end())});
}

Status FeedTail::run() {
  while (!has_stop_signal()) {
    Status ended = follow();
    if (ended.is(StatusCode::kIncomplete)) continue;  // the shards have changed
    if (!ended.is(StatusCode::kUnavailable) || !finder_.was_reached()) return ended;
    if (std::exchange(last_error_, std::string(ended.message())) != ended.message())
      fmt::print(stderr, "syntropy: {}; trying again\n", ended.message());
    std::this_thread::sleep_for(kTailRetryPause);
  }
  if (!options_.once) return {};
  return {StatusCode::kIncomplete, "stopped before the end of the feed: run it again to go on"};
}

// Until the shards change or one fails. kIncomplete also at a stop signal.
Status FeedTail::follow() {
  const Result<Topology> topology = finder_.find();
  if (!topology.ok()) return topology.status();
  std::vector<FeedOrder::Position> positions;
  if (Status opened = open_shards(*topology, &positions); !opened.ok()) return opened;
  FeedOrder order(positions);
  Clock::time_point checked = Clock::now();
  while (!has_stop_signal()) {
    const uint64_t block_ms = std::max<uint64_t>(kIdleRoundMs / shards_.size(), 1);
    bool needs_check = Clock::now() - checked >= kTopologyInterval;
    for (size_t shard = 0; shard < shards_.size(); ++shard) {
      const Result<bool> is_suspect = read(shard, order, order.is_at_end() ? block_ms : 0);
      if (!is_suspect.ok()) return is_suspect.status();
      needs_check = needs_check || *is_suspect;
    }
    if (needs_check) {
      if (Status same = check_topology(*topology); !same.ok()) return same;
      checked = Clock::now();
    }
    while (const std::optional<FeedOrder::Run> run = order.take_run()) {
      if (Status printed = print(*run); !printed.ok()) return printed;
    }
    last_error_.clear();
    if (!options_.once || !order.is_at_end()) continue;
    if (const Result<bool> ends = is_complete(order); !ends.ok() || *ends) return ends.status();
  }
  return {StatusCode::kIncomplete, "stopped"};
}

// All streams are read to their ends. False: one of them has more to come, or has to be read once more.
Result<bool> FeedTail::is_complete(const FeedOrder& order) {
  bool are_all_complete = true;
  for (size_t i = 0; i < shards_.size(); ++i) {
    Shard& shard = shards_[i];
    if (!shard.state.is_complete) {
      if (Status asked = refresh_state(shard); !asked.ok()) return asked;
    }
    const bool is_read = order.next_read(i) >= shard.state.last_id;
    if (is_read && shard.state.waits_for_readers &&
        Clock::now() - shard.moved_at >= kHeldUpSnapshotTimeout)
      return held_up_snapshot(shard);
    are_all_complete = are_all_complete && is_read && shard.state.is_complete;
  }
  return are_all_complete;
}

// The error that names the groups for which the shard's snapshot waits. kIncomplete: they have caught up.
Status FeedTail::held_up_snapshot(Shard& shard) {
  const Result<RespReply> groups = ask_shard(shard.connection, {"XINFO", "GROUPS", options_.feed});
  if (!groups.ok()) return groups.status();
  std::string names;
  for (const RespReply& group : groups->elements) {
    if (place_of_group(group) < shard.state.last_id || field_of_map(group, "pending").integer != 0)
      names += (names.empty() ? "" : ", ") + quote_arg(field_of_map(group, "name").text);
  }
  if (names.empty()) return shards_have_changed();
  return Status::invalid_argument(fmt::format(
      "the snapshot of the feed {} at {} is not complete. For {} s it has waited for these "
      "consumer groups: {}. Let their readers catch up, or remove the groups with XGROUP DESTROY",
      quote_arg(options_.feed), shard.primary.text(), kHeldUpSnapshotTimeout.count(), names));
}

Result<FeedTail::StreamState> FeedTail::ask_state(NodeConnection& connection) const {
  const Result<RespReply> info = ask_shard(connection, {"FEED", "INFO", options_.feed});
  if (!info.ok()) return info.status();
  const std::string snapshot = field_of_map(*info, "snapshot").text;
  const bool is_listed = snapshot == "none" || snapshot == "done";
  return StreamState{
      .feed_id = field_of_map(*info, "feed-id").text,
      .last_id = parse_full_entry_id(field_of_map(*info, "last-id").text).value_or(EntryId{}),
      .has_values = field_of_map(*info, "withvalues").integer != 0,
      .is_complete = is_listed && field_of_map(*info, "long-writes").integer == 0,
      .waits_for_readers = snapshot == "waiting-for-readers"};
}

// kIncomplete: the feed was dropped, or made anew.
Status FeedTail::refresh_state(Shard& shard) {
  Result<StreamState> state = ask_state(shard.connection);
  if (state.status().is(StatusCode::kNotFound)) return shards_have_changed();
  if (!state.ok()) return state.status();
  if (state->feed_id != shard.state.feed_id) return shards_have_changed();
  shard.state = *std::move(state);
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
  if (!done.ok()) return done;
  Result<StreamState> state = ask_state(*connection);
  if (state.ok() && options_.reads_long_values && !state->has_values) {
    return Status::invalid_argument(fmt::format(
        "the feed {} has no values: make it anew with WITHVALUES", quote_arg(options_.feed)));
  }
  if (state.ok()) return std::optional(Shard{primary, *std::move(connection), *std::move(state)});
  if (!state.status().is(StatusCode::kNotFound)) return state.status();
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
    const bool has_slots = i < topology.shards.size();
    Result<std::optional<Shard>> shard = connect(primaries[i], has_slots);
    if (!shard.ok()) return shard.status();
    if (!shard->has_value()) {
      without_feed_.push_back(primaries[i]);
      continue;
    }
    Shard& opened = shards_.emplace_back(**std::move(shard));
    if (has_slots) opened.slots = topology.shards[i].slots;
    const Result<std::optional<EntryId>> place = stored_place(opened);
    if (!place.ok()) return place.status();
    places.push_back(*place);
  }
  // Only a new reader skips entries. For any other, all entries of a shard without the group are news.
  const bool begins_at_end = options_.from_end && known_.empty() &&
                             std::ranges::none_of(places, &std::optional<EntryId>::has_value);
  std::vector<KnownStream> streams;
  for (size_t i = 0; i < shards_.size(); ++i) {
    Shard& shard = shards_[i];
    const Result<EntryId> stored = places[i] ? *places[i] : create_group(shard, begins_at_end);
    if (!stored.ok()) return stored.status();
    // Another reader of the group may have moved it past entries that this one has not printed.
    const EntryId place = std::min(*stored, own_place(shard).value_or(*stored));
    const Result<FeedOrder::Position> position = position_at(shard, place);
    if (!position.ok()) return position.status();
    positions->push_back(*position);
    streams.push_back({shard.state.feed_id, shard.primary.text(), place});
  }
  if (Status reported = report_replaced_feed(); !reported.ok()) return reported;
  known_ = std::move(streams);
  return {};
}

// Unset: the stream has no such group.
Result<std::optional<EntryId>> FeedTail::stored_place(Shard& shard) {
  const Result<RespReply> groups = ask_shard(shard.connection, {"XINFO", "GROUPS", options_.feed});
  // A restore may leave a feed without its stream.
  if (groups.status().message() == "ERR no such key") return std::optional<EntryId>();
  if (!groups.ok()) return groups.status();
  for (const RespReply& group : groups->elements) {
    if (field_of_map(group, "name").text == options_.group) return place_of_group(group);
  }
  return std::optional<EntryId>();
}

// Where this run has come to in the shard's stream. Unset: it has not read that stream.
std::optional<EntryId> FeedTail::own_place(const Shard& shard) const {
  // The streams of two shards may have one id, if they were made in the same millisecond.
  const bool is_unique =
      std::ranges::count(known_, shard.state.feed_id, &KnownStream::feed_id) == 1;
  const auto found = std::ranges::find_if(known_, [&](const KnownStream& stream) {
    return stream.feed_id == shard.state.feed_id &&
           (is_unique || stream.primary == shard.primary.text());
  });
  return found == known_.end() ? std::nullopt : found->place;
}

// Returns the group's place. A group that was lost under this run comes back where it was.
Result<EntryId> FeedTail::create_group(Shard& shard, bool begins_at_end) {
  const std::optional<EntryId> own = own_place(shard);
  const EntryId place = own.value_or(begins_at_end ? shard.state.last_id : EntryId{});
  const Result<RespReply> created =
      ask_shard(shard.connection,
                {"XGROUP", "CREATE", options_.feed, options_.group, place.text(), "MKSTREAM"});
  if (!created.ok()) return created.status();
  const std::string_view start = begins_at_end ? "at the end" : "at the beginning";
  fmt::print(stderr, "syntropy: {} had no consumer group {}, so this reader starts {}\n",
             shard.primary.text(), quote_arg(options_.group), own ? "where it was" : start);
  return place;
}

// A shard that joins adds a stream, and one that leaves takes its stream along. If a stream has gone and
// another has come, the feed was made anew or restored, and the changes in between are in neither.
Status FeedTail::report_replaced_feed() {
  std::multiset<std::string_view> gone;
  for (const KnownStream& stream : known_) gone.insert(stream.feed_id);
  std::string lines;
  for (const Shard& shard : shards_) {
    if (gone.extract(shard.state.feed_id).empty())
      lines += replaced_feed_line(shard.primary.text());
  }
  if (gone.empty()) return {};
  const Status written = write_lines(lines);
  return written.ok() ? flush_lines() : written;
}

Result<FeedOrder::Position> FeedTail::position_at(Shard& shard, EntryId place) {
  const Result<RespReply> entries =
      ask_shard(shard.connection, {"XRANGE", options_.feed, place.text(), place.text()});
  if (!entries.ok()) return entries.status();
  const std::optional<FeedItem> entry =
      entries->elements.empty() ? std::nullopt : parse_feed_item(entries->elements.front());
  return FeedOrder::Position{place, entry ? entry->version : std::string()};
}

// True: the shards must be checked before the entries are printed. A shard with a new epoch may have gained
// slots from one that is not read yet, and an entry that doesn't follow the last one may be of a new feed.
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
  Shard& at = shards_[shard];
  const bool is_at_end = items.size() < kEntriesPerRead;
  bool is_suspect = false;
  if (!items.empty()) {
    const std::string epoch = items.back().version.substr(0, items.back().version.find('-'));
    is_suspect = std::exchange(at.epoch, epoch) != epoch || items.front().previous != *after;
    // A listing may have begun since FEED INFO was asked.
    const auto may_begin_listing = [&](const FeedItem& item) {
      return item.id > at.state.last_id &&
             (item.field("event") == "flush" || item.field("cause") == "snapshot");
    };
    if (std::ranges::any_of(items, may_begin_listing)) at.state.is_complete = false;
  } else if (*after < at.state.last_id) {
    items.push_back(FeedItem::removed_up_to(at.state.last_id));
    is_suspect = true;
  }
  order.add(shard, std::move(items), is_at_end);
  return is_suspect;
}

// kIncomplete: other shards have to be read.
Status FeedTail::check_topology(const Topology& known) {
  const Status changed = shards_have_changed();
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
    if (Status same = refresh_state(shard); !same.ok()) return same;
    const Result<std::optional<EntryId>> place = stored_place(shard);
    if (!place.ok() || !place->has_value()) return place.ok() ? changed : place.status();
  }
  return {};
}

// As a KeyReader. A key whose slot has moved meanwhile gives kUnavailable, so its entry is read again.
Result<RespReply> FeedTail::read_key(const RespCommand& command) {
  const uint16_t slot = slot_of(command.at(1));
  const auto owner =
      std::ranges::find_if(shards_, [&](const Shard& shard) { return shard.slots.contains(slot); });
  if (owner == shards_.end()) return Status::unavailable("no shard serves the slot of a key");
  Result<RespReply> reply = ask_shard(owner->connection, command);
  if (reply.status().message().starts_with("WRONGTYPE")) return RespReply();
  return reply;
}

Status FeedTail::print_item(const Shard& shard, FeedOrder::Run::Item item) {
  FeedItem& entry = item.entry;
  if (unstored_.contains({entry.id, entry.version})) return {};
  if (options_.reads_long_values) {
    const KeyReader reader = [this](const RespCommand& command) { return read_key(command); };
    if (Status filled = fill_long_values(reader, &entry); !filled.ok()) return filled;
  }
  unstored_.emplace(entry.id, entry.version);
  std::string lines;
  if (item.gap_after) lines = gap_line(*item.gap_after, entry, shard.primary.text());
  if (!entry.fields.empty()) lines += feed_line(entry);
  return write_lines(lines);
}

Status FeedTail::print(const FeedOrder::Run& run) {
  Shard& shard = shards_[run.shard];
  for (const FeedOrder::Run::Item& item : run.items) {
    if (Status printed = print_item(shard, item); !printed.ok()) return printed;
  }
  if (options_.confirms) {
    const std::string ids = known_ | std::views::transform(&KnownStream::feed_id) |
                            std::views::join_with(kFeedIdSeparator) |
                            std::ranges::to<std::string>();
    if (Status written = write_lines(checkpoint_line(ids)); !written.ok()) return written;
  }
  if (Status flushed = flush_lines(); !flushed.ok()) return flushed;
  if (std::string answer; options_.confirms && !std::getline(std::cin, answer))
    return Status::io_error("the input is closed");
  const Result<RespReply> stored = ask_shard(
      shard.connection, {"XGROUP", "SETID", options_.feed, options_.group, run.end.text()});
  if (!stored.ok()) return stored.status();
  known_.at(run.shard).place = run.end;
  shard.moved_at = Clock::now();
  for (const auto& [entry, gap_after] : run.items) unstored_.erase({entry.id, entry.version});
  return {};
}

}  // namespace syntropy
