// COMMAND INFO: the shape of Redis 7.0, ten elements for each command.
#include <utility>
#include <vector>

#include "server/commands/server/command_report.h"
#include "server/commands/table.h"
#include "server/execution/key_positions.h"

namespace syntropy {
namespace {

// In the order in which Redis reports them.
constexpr std::pair<uint32_t, std::string_view> kFlagNames[] = {
    {kWrite, "write"},
    {kReadOnly, "readonly"},
    {kDenyOom, "denyoom"},
    {kAdmin, "admin"},
    {kPubSub, "pubsub"},
    {kNoScript, "noscript"},
    {kBlocking, "blocking"},
    {kLoading, "loading"},
    {kStale, "stale"},
    {kSkipMonitor, "skip_monitor"},
    {kSkipSlowlog, "skip_slowlog"},
    {kAsking, "asking"},
    {kFast, "fast"},
    {kNoAuth, "no_auth"},
    {kMayReplicate, "may_replicate"},
    {kSentinelOnly, "only_sentinel"},
    {kNoMandatoryKeys, "no_mandatory_keys"},
    {kNoAsyncLoading, "no_async_loading"},
    {kNoMulti, "no_multi"},
    {kMovableKeys, "movablekeys"},
    {kAllowBusy, "allow_busy"},
};

void reply_flags(ReplyWriter& reply, uint32_t flags) {
  size_t count = 0;
  for (const auto& [flag, name] : kFlagNames) count += (flags & flag) != 0;
  reply.set(count);
  for (const auto& [flag, name] : kFlagNames) {
    if ((flags & flag) != 0) reply.simple_string(name);
  }
}

void reply_tips(ReplyWriter& reply, std::string_view tips) {
  reply.set(count_words(tips));
  for_each_word(tips, [&](std::string_view tip) { reply.bulk(tip); });
}

void reply_key_spec(ReplyWriter& reply, const KeySpecPart& part, std::string_view notes) {
  reply.map(notes.empty() ? 3 : 4);
  if (!notes.empty()) {
    reply.field("notes", notes);
  }
  reply.bulk("flags");
  reply_word_set(reply, part.flags);
  reply.bulk("begin_search");
  reply.map(2);
  reply.field("type", part.of_streams ? "keyword" : "index");
  reply.bulk("spec");
  reply.map(part.of_streams ? 2 : 1);
  if (part.of_streams) {
    reply.field("keyword", "STREAMS");
  }
  reply.field(part.of_streams ? "startfrom" : "index", part.index);
  reply.bulk("find_keys");
  reply.map(2);
  reply.field("type", part.counted ? "keynum" : "range");
  reply.bulk("spec");
  reply.map(3);
  if (part.counted) {
    reply.field("keynumidx", 0);
    reply.field("firstkey", 1);
    return reply.field("keystep", part.step);
  }
  reply.field("lastkey", part.last);
  reply.field("keystep", part.step);
  reply.field("limit", part.of_streams ? 2 : 0);
}

}  // namespace

void reply_word_set(ReplyWriter& reply, std::string_view words) {
  reply.set(count_words(words));
  for_each_word(words, [&](std::string_view word) { reply.simple_string(word); });
}

void reply_command_info(ReplyWriter& reply, const CommandSpec& spec) {
  reply.array(10);
  reply.bulk(full_name(spec));
  reply.integer(spec.arity);
  reply_flags(reply, spec.flags);
  reply.integer(spec.keys.first);
  reply.integer(spec.keys.last);
  reply.integer(spec.keys.step);
  reply_word_set(reply, spec.categories);
  reply_tips(reply, spec.tips);
  const std::vector<KeySpecPart> parts = key_spec_parts(spec.keys);
  reply.set(parts.size());
  for (const KeySpecPart& part : parts) reply_key_spec(reply, part, spec.key_notes);
  // Redis writes an array, except where there is nothing in it.
  if (spec.subcommands.empty()) return reply.set(0);
  reply.array(spec.subcommands.size());
  for (const CommandSpec& subcommand : spec.subcommands) reply_command_info(reply, subcommand);
}

}  // namespace syntropy
