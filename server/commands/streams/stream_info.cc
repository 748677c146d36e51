// XINFO.
#include <algorithm>
#include <map>
#include <set>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/streams/stream_arguments.h"
#include "storage/types/streams/stream_nodes.h"
#include "storage/types/streams/stream_producers.h"

namespace syntropy {
namespace {

// Replies with what is known of the stream at the third argument.
class StreamInfo {
 public:
  explicit StreamInfo(Call& call) : call_(call) {}

  /// False after an error.
  bool exists() {
    if (!stream_.exists()) reply_.error(stream_.is_other_type() ? kWrongType : kNoSuchKey);
    return stream_.exists();
  }

  void summary() {
    begin_stream(3);
    number("groups", stream_.groups().size());
    for (const bool last : {false, true}) {
      reply_.bulk(last ? "last-entry" : "first-entry");
      bool found = false;
      stream_.walk({}, 1, last, [&](TaggedId entry, std::string_view fields) {
        if (!std::exchange(found, true)) entry_replier(reply_)(entry, fields);
      });
      if (!found) reply_.null();
    }
  }

  /// Lists at most `count` entries in each place.
  void full(uint64_t count) {
    begin_stream(2);
    reply_.bulk("entries");
    reply_entries(reply_, stream_, {}, count);
    const std::map<std::string, StreamGroup> groups = stream_.groups();
    reply_.bulk("groups");
    reply_.array(groups.size());
    for (const auto& [name, group] : groups) pending_and_consumers(name, group, count);
  }

  void groups() {
    const std::map<std::string, StreamGroup> groups = stream_.groups();
    reply_.array(groups.size());
    for (const auto& [name, group] : groups) {
      begin_named(6, name);
      number("consumers", stream_.consumer_count(name));
      number("pending", stream_.pending_count(name));
      progress(name, group);
    }
  }

  void consumers(std::string_view group) {
    if (!stream_.group(group)) return reply_no_group(call_);
    const std::map<std::string, StreamReader::Consumer> consumers = stream_.consumers(group);
    reply_.array(consumers.size());
    for (const auto& [name, consumer] : consumers) {
      const auto [seen_ms, active_ms] = consumer.times;
      begin_named(4, name);
      number("pending", consumer.pending);
      number("idle", idle_ms(seen_ms, call_.now_ms));
      number("inactive", active_ms == kNeverActive ? active_ms : idle_ms(active_ms, call_.now_ms));
    }
  }

 private:
  using Pending = std::vector<std::pair<EntryId, StreamDelivery>>;

  // kNeverActive reads as -1.
  void number(std::string_view name, uint64_t value) {
    reply_.bulk(name);
    reply_count(call_, value);
  }

  void id(std::string_view name, EntryId value) {
    reply_.bulk(name);
    reply_id(reply_, value);
  }

  void begin_named(size_t fields, std::string_view name) {
    reply_.map(fields);
    reply_.bulk("name");
    reply_.bulk(name);
  }

  void begin_stream(size_t more_fields) {
    const std::optional<Deduplication> deduplication = stream_.deduplication();
    reply_.map(7 + (deduplication ? 6 : 0) + more_fields);
    number("length", counts_.length);
    // About what Redis would need.
    const uint64_t nodes =
        (counts_.length + StreamNodes::kMaxEntries - 1) / StreamNodes::kMaxEntries;
    number("radix-tree-keys", nodes);
    number("radix-tree-nodes", nodes + 1);
    id("last-generated-id", counts_.last_id);
    id("max-deleted-entry-id", counts_.max_deleted_id);
    number("entries-added", counts_.added);
    id("recorded-first-entry-id", counts_.first_id);
    if (deduplication) producers(*deduplication);
  }

  // These fields and nacked-count are of Redis 8. Some clients fail on a field that they don't know,
  // so only a stream that uses the feature shows them.
  void producers(const Deduplication& settings) {
    std::set<std::string> names;
    uint64_t messages = 0;
    for (StreamContent::Message& message : stream_.messages()) {
      if (is_forgotten(message.id, settings, call_.now_ms)) continue;
      names.insert(std::move(message.producer));
      ++messages;
    }
    number("idmp-duration", settings.duration_s);
    number("idmp-maxsize", settings.max_messages);
    number("pids-tracked", names.size());
    number("iids-tracked", messages);
    number("iids-added", settings.added);
    number("iids-duplicates", settings.duplicates);
  }

  void progress(std::string_view name, const StreamGroup& group) {
    id("last-delivered-id", group.last_id);
    reply_.bulk("entries-read");
    group.entries_read == kUnknownReads ? reply_.null() : reply_.integer(group.entries_read);
    reply_.bulk("lag");
    const std::optional<int64_t> lag = counts_.lag(group);
    lag ? reply_count(call_, static_cast<uint64_t>(*lag) + stream_.late_count(name))
        : reply_.null();
  }

  void pending(const Pending& listed, bool with_consumers) {
    reply_.bulk("pending");
    reply_.array(listed.size());
    for (const auto& [entry, delivery] : listed) {
      reply_.array(with_consumers ? 4 : 3);
      reply_id(reply_, entry);
      if (with_consumers) reply_.bulk(delivery.consumer);
      reply_count(call_, delivery.time_ms);
      reply_count(call_, delivery.count);
    }
  }

  void pending_and_consumers(std::string_view group, const StreamGroup& state, uint64_t count) {
    uint64_t released = 0;
    Pending of_group;
    std::map<std::string, Pending> by_consumer;
    stream_.walk_pending(group, {}, [&](TaggedId entry, const StreamDelivery& delivery) {
      const auto list = [&](Pending& listed) {
        if (listed.size() < count) listed.emplace_back(entry.id, delivery);
      };
      list(of_group);
      if (delivery.released == 0) list(by_consumer[delivery.consumer]);
      if (delivery.released != 0) ++released;
      return true;
    });
    begin_named(released == 0 ? 7 : 8, group);
    progress(group, state);
    number("pel-count", stream_.pending_count(group));
    if (released != 0) number("nacked-count", released);
    pending(of_group, /*with_consumers=*/true);
    const std::map<std::string, StreamReader::Consumer> consumers = stream_.consumers(group);
    reply_.bulk("consumers");
    reply_.array(consumers.size());
    for (const auto& [name, consumer] : consumers) {
      begin_named(5, name);
      number("seen-time", consumer.times.seen_ms);
      number("active-time", consumer.times.active_ms);
      number("pel-count", consumer.pending);
      pending(by_consumer[name], /*with_consumers=*/false);
    }
  }

  Call& call_;
  ReplyWriter& reply_ = call_.reply;
  const StreamReader stream_{call_.tick, call_.db(), call_.args[2]};
  const StreamCounts counts_ = stream_.counts();
};

void xinfo_stream_command(Call& call) {
  constexpr int64_t kShownByDefault = 10;
  StreamInfo info(call);
  if (!info.exists()) return;
  if (call.argc() == 3) return info.summary();
  const bool has_count = call.argc() == 6 && equals_ignoring_case(call.args[4], "count");
  if (!equals_ignoring_case(call.args[3], "full") || (call.argc() != 4 && !has_count))
    return reply_subcommand_syntax(call);
  std::optional<int64_t> count = has_count ? int64_argument(call, 5) : kShownByDefault;
  if (!count) return;
  if (*count < 0) count = kShownByDefault;
  info.full(*count == 0 ? UINT64_MAX : static_cast<uint64_t>(*count));
}

void xinfo_groups_command(Call& call) {
  if (StreamInfo info(call); info.exists()) info.groups();
}

void xinfo_consumers_command(Call& call) {
  if (StreamInfo info(call); info.exists()) info.consumers(call.args[3]);
}

constexpr CommandSpec kXinfoSubcommands[] = {
    {.name = "consumers",
     .arity = 4,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO access"},
     .handler = xinfo_consumers_command,
     .since = "5.0.0",
     .summary = "Lists the consumers of a group.",
     .complexity = "O(N) where N is the number of pending entries.",
     .syntax = "key group",
     .tips = "nondeterministic_output"},
    {.name = "groups",
     .arity = 3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO access"},
     .handler = xinfo_groups_command,
     .since = "5.0.0",
     .summary = "Lists the groups of a stream.",
     .complexity = "O(log N) for each group.",
     .syntax = "key"},
    help_spec("5.0.0"),
    {.name = "stream",
     .arity = -3,
     .flags = kReadOnly,
     .keys = {2, 2, 1, "RO access"},
     .handler = xinfo_stream_command,
     .since = "5.0.0",
     .summary = "Describes a stream.",
     .complexity = "O(log N); FULL also walks the pending entries.",
     .syntax = "key [FULL [COUNT count]]"},
};

constexpr CommandSpec kXinfo[] = {
    {.name = "xinfo",
     .arity = -2,
     .flags = 0,
     .since = "5.0.0",
     .summary = "Describes streams, groups and consumers.",
     .complexity = "Depends on the subcommand.",
     .subcommands = kXinfoSubcommands},
};

}  // namespace

std::span<const CommandSpec> stream_info_commands() { return kXinfo; }

}  // namespace syntropy
