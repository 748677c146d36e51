#include "server/commands/streams/stream_arguments.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/execution/context.h"
#include "storage/base/clock.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr size_t kMaxIdBytes = 127;  // as in Redis

// As lenient as Redis: blanks, a plus sign and zeros may come first.
std::optional<uint64_t> parse_id_part(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  if (text.starts_with('+')) text.remove_prefix(1);
  return parse_number<uint64_t>(text);
}

std::optional<EntryId> range_end_argument(Call& call, std::string_view text, bool is_last) {
  if (text == "-") return EntryId{};
  if (text == "+") return EntryId::max();
  const bool is_open = text.starts_with('(');
  const std::optional<EntryId> id =
      id_argument(call, text.substr(is_open ? 1 : 0), is_last ? UINT64_MAX : 0);
  if (!id || !is_open) return id;
  if (const std::optional<EntryId> inner = is_last ? id->previous() : id->next()) return inner;
  return refuse(call, is_last ? "ERR invalid end ID for the interval"
                              : "ERR invalid start ID for the interval");
}

}  // namespace

std::optional<EntryId> parse_entry_id(std::string_view text, uint64_t sequence) {
  if (text.size() > kMaxIdBytes) return std::nullopt;
  const size_t dash = text.find('-');
  const std::optional<uint64_t> first = parse_id_part(text.substr(0, dash));
  const std::optional<uint64_t> second =
      dash == text.npos ? sequence : parse_id_part(text.substr(dash + 1));
  return first && second ? std::optional(EntryId{*first, *second}) : std::nullopt;
}

std::optional<EntryId> id_argument(Call& call, std::string_view text, uint64_t sequence) {
  const std::optional<EntryId> id = parse_entry_id(text, sequence);
  return id ? id : refuse(call, kInvalidStreamId);
}

std::optional<std::vector<EntryId>> id_arguments(Call& call,
                                                 std::span<const std::string_view> texts) {
  std::vector<EntryId> ids;
  ids.reserve(texts.size());
  for (const std::string_view text : texts) {
    const std::optional<EntryId> id = id_argument(call, text);
    if (!id) return std::nullopt;
    ids.push_back(*id);
  }
  return ids;
}

std::optional<IdRange> id_range_arguments(Call& call, std::string_view first,
                                          std::string_view last) {
  const std::optional<EntryId> from = range_end_argument(call, first, false);
  if (!from) return std::nullopt;
  const std::optional<EntryId> to = range_end_argument(call, last, true);
  return to ? std::optional(IdRange{*from, *to}) : std::nullopt;
}

std::optional<StreamGroup> find_group(Call& call, const StreamReader& stream, std::string_view key,
                                      std::string_view group, std::string_view context) {
  if (!check_type(call, stream)) return std::nullopt;
  if (const std::optional<StreamGroup> found = stream.group(group)) return found;
  return refuse(
      call, fmt::format("NOGROUP No such key '{}' or consumer group '{}'{}", key, group, context));
}

void reply_no_group(Call& call) {
  call.reply.error(fmt::format("NOGROUP No such consumer group '{}' for key name '{}'",
                               call.args[3], call.args[2]));
}

void reply_subcommand_syntax(Call& call) {
  call.reply.error(
      fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try {} HELP.",
                  call.args[1], equals_ignoring_case(call.args[0], "xinfo") ? "XINFO" : "XGROUP"));
}

std::optional<StreamReferences> references_named(std::string_view word) {
  if (equals_ignoring_case(word, "keepref")) return StreamReferences::kKeep;
  if (equals_ignoring_case(word, "delref")) return StreamReferences::kDelete;
  if (equals_ignoring_case(word, "acked")) return StreamReferences::kAcknowledged;
  return std::nullopt;
}

bool notes_attempts(const Call& call) { return !call.client.is_upstream; }

StreamConsumer consumer_of(const Call& call, std::string_view group, std::string_view name) {
  return {group, name, call.client.is_upstream ? call.server.clock.wall_ms() : call.now_ms};
}

void touch_consumer(Call& call, Stream& stream, std::string_view key,
                    const StreamConsumer& consumer, bool is_active) {
  if (stream.touch_consumer(consumer, is_active))
    notify(call, kStreamEvent, "xgroup-createconsumer", key);
}

void reply_id(ReplyWriter& reply, EntryId id) {
  constexpr size_t kDigits = 20;
  char text[2 * kDigits + 1];
  char* end = std::to_chars(text, text + kDigits, id.ms).ptr;
  *end++ = '-';
  end = std::to_chars(end, end + kDigits, id.sequence).ptr;
  reply.bulk(std::string_view(text, sizeof(text)).substr(0, static_cast<size_t>(end - text)));
}

// An entry is many short appends, so each call that is saved counts.
[[gnu::flatten]] void reply_id_and_fields(ReplyWriter& reply, EntryId id, std::string_view fields) {
  reply_id(reply, id);
  if (fields.empty()) return reply.null_array();
  size_t texts = 0;
  for_each_entry_field(fields, [&](std::string_view) { ++texts; });
  reply.array(texts);
  for_each_entry_field(fields, [&](std::string_view text) { reply.bulk(text); });
}

StreamReader::EntryVisitor entry_replier(ReplyWriter& reply) {
  return [&reply](TaggedId entry, std::string_view fields) {
    reply.array(2);
    reply_id_and_fields(reply, entry.id, fields);
  };
}

void reply_entries(ReplyWriter& reply, const StreamReader& stream, IdRange ids, uint64_t count,
                   bool backwards) {
  const size_t mark = reply.size();
  reply.insert_array_header(mark, stream.walk(ids, count, backwards, entry_replier(reply)));
}

}  // namespace syntropy
