// Commands on a list of entries behind the word IDS: XDELEX, XACKDEL and XNACK.
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/streams/stream_arguments.h"

namespace syntropy {
namespace {

using IdTexts = std::span<const std::string_view>;

// Reads "IDS count id ..." at `*at`, and moves that to its last word. Nothing after an error.
std::optional<IdTexts> counted_ids(Call& call, size_t* at, std::string_view bad_count,
                                   std::string_view too_few) {
  const int64_t count = parse_int64(call.args[++*at]).value_or(0);
  if (count < 1) return refuse(call, bad_count);
  if (static_cast<uint64_t>(count) >= call.argc() - *at) return refuse(call, too_few);
  const IdTexts texts = call.args.subspan(*at + 1, static_cast<size_t>(count));
  *at += texts.size();
  return texts;
}

bool is_ids_word(const Call& call, size_t at) {
  return at + 1 < call.argc() && equals_ignoring_case(call.args[at], "ids");
}

struct RemovalRequest {
  StreamReferences references;
  IdTexts ids;
};

std::optional<RemovalRequest> parse_removal(Call& call, size_t first) {
  std::optional<StreamReferences> references;
  std::optional<IdTexts> ids;
  for (size_t at = first; at < call.argc(); ++at) {
    if (!references) {
      references = references_named(call.args[at]);
      if (references) continue;
    }
    if (!is_ids_word(call, at)) return refuse(call, kSyntaxError);
    ids = counted_ids(call, &at, "ERR Number of IDs must be a positive integer",
                      "ERR The `numids` parameter must match the number of arguments");
    if (!ids) return std::nullopt;
  }
  if (!ids) return refuse(call, "ERR IDS option is required");
  return RemovalRequest{references.value_or(StreamReferences::kKeep), *ids};
}

// The answer for each id: 1 if it is gone, 2 if a group still needs it, -1 if there was nothing to do.
// With a group, an entry must be pending there, and is acknowledged first.
void remove_named_entries(Call& call, std::optional<std::string_view> group) {
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!check_type(call, stream)) return;
  const std::optional<RemovalRequest> request = parse_removal(call, group ? 3 : 2);
  if (!request) return;
  const bool is_there = group ? stream.group(*group).has_value() : stream.exists();
  const auto ids = is_there ? id_arguments(call, request->ids) : std::vector<EntryId>();
  if (!ids) return;
  call.reply.array(request->ids.size());
  for (size_t i = ids->size(); i < request->ids.size(); ++i) call.reply.integer(-1);
  bool has_removed = false;
  for (const EntryId id : *ids) {
    if (group && stream.acknowledge(*group, {&id, 1}) == 0) {
      call.reply.integer(-1);
      continue;
    }
    const Stream::Removal removal = stream.remove(id, request->references);
    has_removed = has_removed || removal == Stream::Removal::kRemoved;
    const bool was_absent = removal == Stream::Removal::kAbsent && !group;
    call.reply.integer(removal == Stream::Removal::kReferenced ? 2 : was_absent ? -1 : 1);
  }
  if (has_removed) notify(call, kStreamEvent, "xdel");
}

void xdelex_command(Call& call) { remove_named_entries(call, std::nullopt); }
void xackdel_command(Call& call) { remove_named_entries(call, call.args[2]); }

std::optional<StreamRelease::Mode> release_mode(Call& call, std::string_view word) {
  if (equals_ignoring_case(word, "silent")) return StreamRelease::Mode::kSilent;
  if (equals_ignoring_case(word, "fail")) return StreamRelease::Mode::kFail;
  if (equals_ignoring_case(word, "fatal")) return StreamRelease::Mode::kFatal;
  return refuse(call, "ERR mode must be SILENT, FAIL, or FATAL");
}

// Reads the options of XNACK. Nothing after an error.
std::optional<IdTexts> parse_release(Call& call, StreamRelease* release) {
  std::optional<IdTexts> ids;
  for (size_t at = 4; at < call.argc(); ++at) {
    if (set_flag(call.args[at], {{"force", &release->force}})) continue;
    if (is_ids_word(call, at)) {
      ids = counted_ids(call, &at, "ERR numids must be a positive integer",
                        "ERR number of IDs doesn't match numids");
      if (!ids) return std::nullopt;
    } else if (at + 1 < call.argc() && equals_ignoring_case(call.args[at], "retrycount")) {
      const std::optional<int64_t> count = int64_argument(call, ++at);
      if (!count) return std::nullopt;
      if (*count < 0) return refuse(call, "ERR Invalid RETRYCOUNT value, must be >= 0");
      release->count = *count;
    } else {
      return refuse(call, "ERR Unrecognized XNACK option '" + std::string(call.args[at]) + "'");
    }
  }
  return ids ? ids : refuse(call, "ERR syntax error, expected IDS keyword");
}

void xnack_command(Call& call) {
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!find_group(call, stream, call.args[1], call.args[2])) return;
  const std::optional<StreamRelease::Mode> mode = release_mode(call, call.args[3]);
  if (!mode) return;
  StreamRelease release{*mode};
  const std::optional<IdTexts> texts = parse_release(call, &release);
  const auto ids = texts ? id_arguments(call, *texts) : std::nullopt;
  if (!ids) return;
  uint64_t released = 0;
  for (const EntryId id : *ids) released += stream.release(call.args[2], id, release) ? 1 : 0;
  reply_count(call, released);
}

constexpr CommandSpec kRemovalCommands[] = {
    {.name = "xackdel",
     .arity = -6,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW update delete"},
     .handler = xackdel_command,
     .since = "8.2.0",
     .summary = "Acknowledges entries for a group, and removes them from the stream.",
     .complexity = "O(log N) for each entry and group.",
     .syntax = "key group [KEEPREF|DELREF|ACKED] <IDS numids id [id ...]>"},
    {.name = "xdelex",
     .arity = -5,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW delete"},
     .handler = xdelex_command,
     .since = "8.2.0",
     .summary = "Removes entries from a stream, with a rule for those that groups still need.",
     .complexity = "O(log N) for each entry and group.",
     .syntax = "key [KEEPREF|DELREF|ACKED] <IDS numids id [id ...]>"},
    {.name = "xnack",
     .arity = -7,
     .flags = kWrite | kFast,
     .keys = {1, 1, 1, "RW update"},
     .handler = xnack_command,
     .since = "8.8.0",
     .summary = "Releases pending entries, so that any consumer can claim them at once.",
     .complexity = "O(log N) for each entry.",
     .syntax = "key group <SILENT|FAIL|FATAL> <IDS numids id [id ...]> [RETRYCOUNT count] [FORCE]"},
};

}  // namespace

std::span<const CommandSpec> stream_removal_commands() { return kRemovalCommands; }

}  // namespace syntropy
