// XGROUP.
#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/common/key_events.h"
#include "server/commands/streams/stream_arguments.h"

namespace syntropy {
namespace {

struct GroupOptions {
  bool makes_stream = false;
  int64_t entries_read = kUnknownReads;
};

std::optional<GroupOptions> parse_group_options(Call& call, bool creates) {
  GroupOptions options;
  for (size_t i = 5; i < call.argc(); ++i) {
    if (creates && set_flag(call.args[i], {{"mkstream", &options.makes_stream}})) continue;
    if (i + 1 == call.argc() || !equals_ignoring_case(call.args[i], "entriesread")) {
      reply_subcommand_syntax(call);
      return std::nullopt;
    }
    const std::optional<int64_t> read = int64_argument(call, ++i);
    if (!read) return std::nullopt;
    if (*read < kUnknownReads)
      return refuse(call, "ERR value for ENTRIESREAD must be positive or -1");
    options.entries_read = *read;
  }
  return options;
}

// Both are false after an error.
bool require_stream(Call& call, const Stream& stream) {
  if (stream.exists() || !check_type(call, stream)) return stream.exists();
  call.reply.error(
      "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to "
      "use the MKSTREAM option to create an empty stream automatically.");
  return false;
}

bool require_group(Call& call, const Stream& stream) {
  if (stream.group(call.args[3])) return true;
  if (require_stream(call, stream)) reply_no_group(call);
  return false;
}

// A group can't have read more entries than were added.
int64_t entries_read_of(const GroupOptions& options, const Stream& stream) {
  if (options.entries_read <= 0) return options.entries_read;
  return std::min(options.entries_read, static_cast<int64_t>(stream.counts().added));
}

void xgroup_create_command(Call& call) {
  const std::optional<GroupOptions> options = parse_group_options(call, /*creates=*/true);
  if (!options) return;
  Stream stream(call.tick, call.db(), call.args[2]);
  if (!(options->makes_stream ? check_type(call, stream) : require_stream(call, stream))) return;
  const std::optional<EntryId> id =
      call.args[4] == "$" ? stream.last_id() : id_argument(call, call.args[4]);
  if (!id) return;
  if (stream.group(call.args[3]))
    return call.reply.error("BUSYGROUP Consumer Group name already exists");
  stream.set_group(call.args[3], *id, entries_read_of(*options, stream));
  notify(call, kStreamEvent, "xgroup-create", call.args[2]);
  call.reply.ok();
}

void xgroup_setid_command(Call& call) {
  const std::optional<GroupOptions> options = parse_group_options(call, /*creates=*/false);
  if (!options) return;
  Stream stream(call.tick, call.db(), call.args[2]);
  if (!require_group(call, stream)) return;
  const std::string_view text = call.args[4];
  std::optional<EntryId> id = parse_entry_id(text == "-" ? "0" : text);
  if (text == "+") id = EntryId::max();
  if (text == "$") id = stream.last_id();
  if (!id) return call.reply.error(kInvalidStreamId);
  stream.set_group(call.args[3], *id, entries_read_of(*options, stream));
  notify(call, kStreamEvent, "xgroup-setid", call.args[2]);
  call.reply.ok();
}

void xgroup_destroy_command(Call& call) {
  Stream stream(call.tick, call.db(), call.args[2]);
  if (!require_stream(call, stream)) return;
  if (!stream.group(call.args[3])) return reply_count(call, 0);
  stream.remove_group(call.args[3]);
  notify(call, kStreamEvent, "xgroup-destroy", call.args[2]);
  reply_count(call, 1);
}

void xgroup_createconsumer_command(Call& call) {
  Stream stream(call.tick, call.db(), call.args[2]);
  if (!require_group(call, stream)) return;
  const StreamConsumer consumer = consumer_of(call, call.args[3], call.args[4]);
  if (stream.has_consumer(consumer)) return reply_count(call, 0);
  touch_consumer(call, stream, call.args[2], consumer);
  reply_count(call, 1);
}

void xgroup_delconsumer_command(Call& call) {
  Stream stream(call.tick, call.db(), call.args[2]);
  if (!require_group(call, stream)) return;
  const std::optional<uint64_t> pending = stream.remove_consumer({call.args[3], call.args[4]});
  if (pending) notify(call, kStreamEvent, "xgroup-delconsumer", call.args[2]);
  reply_count(call, pending.value_or(0));
}

constexpr CommandSpec kXgroupSubcommands[] = {
    {.name = "create",
     .arity = -5,
     .flags = kWrite | kDenyOom,
     .keys = {2, 2, 1, "RW insert"},
     .handler = xgroup_create_command,
     .since = "5.0.0",
     .summary = "Creates a group that reads after an id; $ is the last id.",
     .complexity = "O(log N)",
     .syntax = "key group id [MKSTREAM] [ENTRIESREAD count]"},
    {.name = "createconsumer",
     .arity = 5,
     .flags = kWrite | kDenyOom,
     .keys = {2, 2, 1, "RW insert"},
     .handler = xgroup_createconsumer_command,
     .since = "6.2.0",
     .summary = "Adds a consumer to a group.",
     .complexity = "O(log N)",
     .syntax = "key group consumer"},
    {.name = "delconsumer",
     .arity = 5,
     .flags = kWrite | kSpools,
     .keys = {2, 2, 1, "RW delete"},
     .handler = xgroup_delconsumer_command,
     .since = "5.0.0",
     .summary = "Removes a consumer and its pending entries.",
     .complexity = "O(N) where N is the number of pending entries.",
     .syntax = "key group consumer"},
    {.name = "destroy",
     .arity = 4,
     .flags = kWrite | kSpools,
     .keys = {2, 2, 1, "RW delete"},
     .handler = xgroup_destroy_command,
     .since = "5.0.0",
     .summary = "Removes a group.",
     .complexity = "O(N) where N is the number of pending entries.",
     .syntax = "key group"},
    help_spec("5.0.0"),
    {.name = "setid",
     .arity = -5,
     .flags = kWrite,
     .keys = {2, 2, 1, "RW update"},
     .handler = xgroup_setid_command,
     .since = "5.0.0",
     .summary = "Sets the id after which a group reads.",
     .complexity = "O(log N)",
     .syntax = "key group id [ENTRIESREAD count]"},
};

constexpr CommandSpec kXgroup[] = {
    {.name = "xgroup",
     .arity = -2,
     .flags = 0,
     .since = "5.0.0",
     .summary = "Manages the consumer groups of a stream.",
     .complexity = "Depends on the subcommand.",
     .subcommands = kXgroupSubcommands},
};

}  // namespace

std::span<const CommandSpec> stream_group_commands() { return kXgroup; }

}  // namespace syntropy
