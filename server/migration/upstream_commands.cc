#include "server/migration/upstream_commands.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/streams/stream_arguments.h"
#include "server/commands/table.h"
#include "server/protocol/rdb/rdb_stream.h"
#include "storage/types/stream.h"

namespace syntropy {
namespace {

using Arguments = std::vector<std::string_view>;

bool is_any(std::string_view word, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [&](auto name) { return equals_ignoring_case(word, name); });
}

void call_with(Call& call, const Arguments& args) {
  Call plain = call;
  plain.args = args;
  call_handler(plain);
}

void set_without_condition(Call& call) {
  Arguments args(call.args.begin(), call.args.end());
  const auto condition = std::find_if(args.begin() + 3, args.end(), [](std::string_view word) {
    return is_any(word, {"ifeq", "ifne", "ifdeq", "ifdne"});
  });
  if (args.end() - condition >= 2) args.erase(condition, condition + 2);
  call_with(call, args);
}

// `width`: arguments for each field.
void call_with_fields_last(Call& call, int64_t width) {
  Arguments args(call.args.begin(), call.args.end());
  const auto fields = std::find_if(args.begin() + 2, args.end(),
                                   [](std::string_view word) { return is_any(word, {"fields"}); });
  const int64_t behind = args.end() - fields - 2;
  const int64_t count = behind < 0 ? 0 : parse_int64(fields[1]).value_or(0);
  if (count > 0 && count <= behind / width)
    std::rotate(fields, fields + 2 + count * width, args.end());
  call_with(call, args);
}

// What becomes of an entry that groups have yet to read or to acknowledge.
enum class References : uint8_t {
  kKeep,    // the entry goes, and stays pending
  kDelete,  // it goes, and is pending no more
  kWait,    // it stays
};

std::optional<References> parse_references(std::string_view word) {
  if (is_any(word, {"keepref"})) return References::kKeep;
  if (is_any(word, {"delref"})) return References::kDelete;
  if (is_any(word, {"acked"})) return References::kWait;
  return std::nullopt;
}

std::optional<StreamDelivery> last_delivery(const Stream& stream, std::string_view group,
                                            EntryId id) {
  std::optional<StreamDelivery> last;
  stream.walk_pending(group, {id, id}, [&](TaggedId, const StreamDelivery& delivery) {
    last = delivery;
    return false;
  });
  return last;
}

// Returns how many entries were removed.
uint64_t remove_entries(Stream& stream, std::vector<EntryId> ids, References references) {
  for (const auto& group : stream.groups()) {
    if (references == References::kDelete) stream.acknowledge(group.first, ids);
    if (references != References::kWait) continue;
    std::erase_if(ids, [&](EntryId id) {
      return id > group.second.last_id || last_delivery(stream, group.first, id).has_value();
    });
  }
  return stream.remove(ids);
}

void trim_entries(Stream& stream, const StreamTrim& trim, References references) {
  constexpr uint64_t kStep = 1000;
  const StreamCounts before = stream.counts();
  IdRange range;
  if (references == References::kWait) {
    for (const auto& [name, group] : stream.groups())
      range.last = std::min(range.last, group.last_id);
  }
  const bool by_id = trim.min_id != EntryId{};
  while (by_id || stream.length() > trim.max_length) {
    std::vector<EntryId> ids;
    const uint64_t count = by_id ? kStep : std::min(kStep, stream.length() - trim.max_length);
    stream.walk(range, count, false, [&](TaggedId entry, std::string_view) {
      if (!by_id || entry.id < trim.min_id) ids.push_back(entry.id);
    });
    if (ids.empty()) break;
    remove_entries(stream, ids, references);
    if (ids.back() >= range.last) break;
    range.first = IdRange::after(ids.back()).first;
  }
  // Trimming doesn't count as deleting.
  if (stream.length() != before.length)
    stream.set_counts(before.last_id, before.added, before.max_deleted_id);
}

// The options of XADD and XTRIM.
struct NewStreamOptions {
  References references = References::kKeep;
  bool is_idempotent = false;
  bool no_create = false;
  Arguments trim;  // MAXLEN or MINID, with all that belongs to it
  std::optional<StreamTrim> bound;
  size_t end = 2;  // the first argument that is no option
};

std::optional<StreamTrim> parse_bound(bool by_length, std::string_view text) {
  if (!by_length) {
    const std::optional<EntryId> id = parse_entry_id(text);
    return id ? std::optional(StreamTrim{.min_id = *id}) : std::nullopt;
  }
  const int64_t length = parse_int64(text).value_or(-1);
  if (length < 0) return std::nullopt;
  return StreamTrim{.max_length = static_cast<uint64_t>(length)};
}

NewStreamOptions parse_stream_options(std::span<const std::string_view> args) {
  NewStreamOptions options;
  while (options.end < args.size()) {
    const std::span<const std::string_view> rest = args.subspan(options.end);
    size_t words = 1;
    if (const std::optional<References> references = parse_references(rest[0])) {
      options.references = *references;
    } else if (is_any(rest[0], {"nomkstream"})) {
      options.no_create = true;
    } else if (is_any(rest[0], {"idmp", "idmpauto"}) && rest.size() > 2) {
      options.is_idempotent = true;
      words = is_any(rest[0], {"idmp"}) ? 3 : 2;
    } else if (is_any(rest[0], {"maxlen", "minid", "limit"}) && rest.size() > 1) {
      words = rest.size() > 2 && is_any(rest[1], {"=", "~"}) ? 3 : 2;
      for (const std::string_view word : rest.first(words)) options.trim.push_back(word);
      if (!is_any(rest[0], {"limit"}))
        options.bound = parse_bound(is_any(rest[0], {"maxlen"}), rest[words - 1]);
    } else {
      break;
    }
    options.end += words;
  }
  return options;
}

void add_or_trim(Call& call) {
  const NewStreamOptions options = parse_stream_options(call.args);
  const std::span<const std::string_view> rest = call.args.subspan(options.end);
  if (options.is_idempotent && !rest.empty() && rest[0] == "*") return call.reply.ok();
  const bool trims_here = options.bound && options.references != References::kKeep;
  Arguments args = {call.args[0], call.args[1]};
  if (options.no_create) args.emplace_back("nomkstream");
  if (trims_here) {
    args.insert(args.end(), {"minid", "0"});  // removes nothing
  } else {
    args.insert(args.end(), options.trim.begin(), options.trim.end());
  }
  args.insert(args.end(), rest.begin(), rest.end());
  call_with(call, args);
  if (!trims_here) return;
  Stream stream(call.tick, call.db(), call.args[1]);
  const uint64_t length = stream.length();
  if (length != 0) trim_entries(stream, *options.bound, options.references);
  if (stream.length() != length) notify(call, kStreamEvent, "xtrim");
}

// What follows the key and the group in XDELEX, XACKDEL and XNACK.
struct NamedEntries {
  std::vector<EntryId> ids;
  References references = References::kKeep;
  bool force = false;
  std::optional<int64_t> retry_count;
};

// Nothing after replying with an error.
std::optional<NamedEntries> parse_named_entries(Call& call, size_t at) {
  NamedEntries named;
  for (; at < call.argc(); ++at) {
    const std::string_view word = call.args[at];
    const int64_t number = at + 1 < call.argc() ? parse_int64(call.args[at + 1]).value_or(-1) : -1;
    if (const std::optional<References> references = parse_references(word)) {
      named.references = *references;
    } else if (is_any(word, {"force"})) {
      named.force = true;
    } else if (is_any(word, {"retrycount"}) && number >= 0) {
      named.retry_count = number;
      ++at;
    } else if (is_any(word, {"ids"}) && number > 0 &&
               static_cast<uint64_t>(number) < call.argc() - at - 1) {
      for (const std::string_view text : call.args.subspan(at + 2, static_cast<size_t>(number))) {
        const std::optional<EntryId> id = id_argument(call, text);
        if (!id) return std::nullopt;
        named.ids.push_back(*id);
      }
      at += 1 + static_cast<size_t>(number);
    } else {
      reply_syntax_error(call);
      return std::nullopt;
    }
  }
  return named;
}

void delete_entries(Call& call, Stream& stream, const NamedEntries& named) {
  if (remove_entries(stream, named.ids, named.references) != 0) notify(call, kStreamEvent, "xdel");
  call.reply.ok();
}

void xdelex_command(Call& call) {
  const std::optional<NamedEntries> named = parse_named_entries(call, 2);
  if (!named) return;
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!stream.exists()) return call.reply.error(kNoSuchKey);
  delete_entries(call, stream, *named);
}

void xackdel_command(Call& call) {
  std::optional<NamedEntries> named = parse_named_entries(call, 3);
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!named || !find_group(call, stream, call.args[1], call.args[2])) return;
  std::erase_if(named->ids, [&](EntryId id) {
    return stream.acknowledge(call.args[2], {&id, 1}) == 0;
  });
  delete_entries(call, stream, *named);
}

void xnack_command(Call& call) {
  const std::string_view group = call.args[2];
  const std::string_view mode = call.args[3];
  if (!is_any(mode, {"silent", "fail", "fatal"})) return reply_syntax_error(call);
  const std::optional<NamedEntries> named = parse_named_entries(call, 4);
  Stream stream(call.tick, call.db(), call.args[1]);
  if (!named || !find_group(call, stream, call.args[1], group)) return;
  const StreamConsumer nobody = consumer_of(call, group, kNobodyConsumer);
  stream.touch_consumer(nobody);
  for (const EntryId id : named->ids) {
    const std::optional<StreamDelivery> last = last_delivery(stream, group, id);
    uint64_t count = last ? last->count : 0;
    if (is_any(mode, {"silent"}) && count > 0) --count;
    if (is_any(mode, {"fatal"})) count = INT64_MAX;
    if (named->retry_count) count = static_cast<uint64_t>(*named->retry_count);
    stream.claim(nobody, id, {.count = count, .force = named->force},
                 [](TaggedId, std::string_view) {});
  }
  call.reply.ok();
}

void skip_duplicate_search(Call& call) { call.reply.ok(); }

constexpr CommandSpec upstream_spec(std::string_view name, int arity, CommandHandler handler) {
  CommandSpec spec{};
  spec.name = name;
  spec.arity = arity;
  spec.flags = kWrite;
  spec.keys = {1, 1, 1, "RW update"};
  spec.handler = handler;
  return spec;
}

constexpr CommandSpec kUpstreamSpecs[] = {
    upstream_spec("xackdel", -6, xackdel_command),
    upstream_spec("xcfgset", -2, skip_duplicate_search),
    upstream_spec("xdelex", -5, xdelex_command),
    upstream_spec("xidmprecord", 5, skip_duplicate_search),
    upstream_spec("xnack", -7, xnack_command),
};

}  // namespace

const CommandSpec* find_upstream_command(std::span<const std::string_view> command) {
  if (const CommandSpec* const spec = find_command(command[0]); spec != nullptr) {
    const bool is_alone = spec->subcommands.empty() || command.size() < 2;
    return is_alone ? spec : find_subcommand(*spec, command[1]);
  }
  for (const CommandSpec& spec : kUpstreamSpecs) {
    if (equals_ignoring_case(command[0], spec.name)) return &spec;
  }
  return nullptr;
}

void call_upstream_handler(Call& call) {
  const std::string_view name = call.args[0];
  if (is_any(name, {"set"}) && call.argc() > 4) return set_without_condition(call);
  if (is_any(name, {"hsetex"})) return call_with_fields_last(call, 2);
  if (is_any(name, {"hpexpireat"})) return call_with_fields_last(call, 1);
  if (is_any(name, {"xadd", "xtrim"})) return add_or_trim(call);
  call_handler(call);
}

}  // namespace syntropy
