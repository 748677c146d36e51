// The JSON commands that only read. For a legacy path, each answers for the first match, and has RedisJSON's own
// answer if there is none.

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/json/document_query.h"
#include "server/commands/json/json_replies.h"

namespace syntropy {
namespace {

// A loop over keys or matches asks this, because each of them can add a whole document to the reply.
bool is_within_budget() { return RequestBudget::current().take_steps(1); }

// --- JSON.GET and JSON.MGET ----------------------------------------------------------------------

struct SelectedPath {
  std::string_view given;
  JsonPath path;
  JsonMatches matches = {};
};

// A legacy path has a match.
void print_matches(JsonPrinter& printer, const JsonMatches& matches, bool is_legacy) {
  if (is_legacy) return printer.print(*matches.front());
  printer.open('[');
  for (const JsonValue* const match : matches) {
    if (!is_within_budget()) break;
    printer.begin_item();
    printer.print(*match);
  }
  printer.close(']');
}

// The stored text of a whole document is already its answer.
void reply_whole_document(Call& call, DocumentReader& reader, bool is_legacy) {
  const std::string text = reader.text();
  if (!is_within_budget()) return call.reply.null();
  if (is_legacy) return call.reply.bulk(text);
  call.reply.bulk_header(text.size() + 2);
  call.reply.raw("[");
  call.reply.raw(text);
  call.reply.raw("]");
  call.reply.end_bulk();
}

// Several paths give an object.
void print_selection(JsonPrinter& printer, std::span<const SelectedPath> paths, bool is_legacy) {
  if (paths.size() == 1) return print_matches(printer, paths.front().matches, is_legacy);
  std::set<std::string_view> printed;
  printer.open('{');
  for (const SelectedPath& one : paths) {
    if (!printed.insert(one.given).second) continue;
    printer.begin_member(one.given);
    print_matches(printer, one.matches, is_legacy);
  }
  printer.close('}');
}

// An array of matches for each path, also for a legacy path.
void reply_expanded(ReplyWriter& reply, std::span<const SelectedPath> paths, ReplyFormat format,
                    const JsonStyle& style) {
  reply.array(paths.size());
  for (const SelectedPath& one : paths) {
    reply.array(one.matches.size());
    for (const JsonValue* const match : one.matches) {
      if (!is_within_budget()) return;
      reply_json_value(reply, *match, format, style);
    }
  }
}

// A text has legacy answers only if all paths are legacy ones. False, and no reply: such a path has no match.
bool reply_selection(Call& call, const StoredValue& document, std::span<SelectedPath> paths,
                     ReplyFormat format, const JsonStyle& style) {
  const RequestBudget::Frame frame(RequestBudget::current());
  DocumentReader reader(call.tick, document);
  const bool is_text = format == ReplyFormat::kText;
  const bool is_legacy =
      std::ranges::all_of(paths, [](const SelectedPath& one) { return one.path.is_legacy; });
  if (is_text && paths.size() == 1 && paths.front().path.is_root() && style.is_compact()) {
    reply_whole_document(call, reader, is_legacy);
    return true;
  }
  for (SelectedPath& one : paths) {
    std::optional<JsonMatches> matches =
        select_matches(call, reader, one.path, DocumentReader::Extent::kWhole);
    if (!matches) return true;
    one.matches = *std::move(matches);
    if (is_text && is_legacy && one.matches.empty()) return false;
  }
  if (is_text) {
    reply_json_text(call.reply, style,
                    [&](JsonPrinter& printer) { print_selection(printer, paths, is_legacy); });
  } else {
    reply_expanded(call.reply, paths, format, style);
  }
  return true;
}

bool add_path(Call& call, std::string_view text, std::vector<SelectedPath>* paths) {
  std::optional<JsonPath> path = path_argument(call, text);
  if (!path) return false;
  paths->push_back({text, *std::move(path)});
  return true;
}

std::string_view* style_option(std::string_view word, JsonStyle* style) {
  if (equals_ignoring_case(word, "indent")) return &style->indent;
  if (equals_ignoring_case(word, "newline")) return &style->newline;
  return equals_ignoring_case(word, "space") ? &style->space : nullptr;
}

void json_get_command(Call& call) {
  JsonStyle style;
  ReplyFormat format = ReplyFormat::kText;
  std::vector<SelectedPath> paths;
  for (size_t i = 2; i < call.argc(); ++i) {
    if (std::string_view* const option = style_option(call.args[i], &style)) {
      if (++i == call.argc()) return reply_wrong_arity(call);
      *option = call.args[i];
    } else if (equals_ignoring_case(call.args[i], "format")) {
      // In RESP2, RedisJSON refuses the option before a path, and passes over it behind one.
      if (!call.reply.is_resp3() && paths.empty()) return call.reply.error(kFormatNeedsResp3);
      if (++i == call.argc()) return reply_wrong_arity(call);
      const std::optional<ReplyFormat> given = reply_format_argument(call, call.args[i], "string");
      if (!given) return;
      if (call.reply.is_resp3()) format = *given;
    } else if (!equals_ignoring_case(call.args[i], "noescape") &&
               !add_path(call, call.args[i], &paths)) {
      return;
    }
  }
  if (paths.empty() && !add_path(call, ".", &paths)) return;
  const std::optional<StoredValue> value = find_value(call.tick, call.db(), call.args[1]);
  if (!value) return call.reply.null();
  if (value->row.kind != RowKind::kJson) return call.reply.error(kWrongType);
  if (!reply_selection(call, *value, paths, format, style)) call.reply.error(missing_path_error());
}

void json_mget_command(Call& call) {
  std::vector<SelectedPath> paths;
  if (!add_path(call, call.args.back(), &paths)) return;
  const auto keys = call.args.subspan(1, call.argc() - 2);
  call.reply.array(keys.size());
  for (const std::string_view key : keys) {
    if (!is_within_budget() || call.tick.long_command().is_too_long()) return;
    // The budget has got back the memory of the key before, so its rows must go too.
    call.tick.next_in_command();
    const std::optional<StoredValue> value = find_value(call.tick, call.db(), key);
    if (!value || value->row.kind != RowKind::kJson ||
        !reply_selection(call, *value, paths, ReplyFormat::kText, {})) {
      call.reply.null();
    }
  }
}

// --- one answer for each match -------------------------------------------------------------------

// What a command says for a legacy path that selects nothing.
enum class NoMatch : uint8_t { kNull, kError };

struct Inspection {
  JsonType type = JsonType::kNone;   // that a match must have; kNone: any
  std::string_view type_error = {};  // for a legacy path whose match has another type
  NoMatch no_match = NoMatch::kError;
  DocumentReader::Extent extent = DocumentReader::Extent::kWhole;
  std::string_view no_key_error = kNoDocument;
};

constexpr std::string_view kNoJsonObject = "ERR Path does not exist or not an object";

// Of a document that exists.
void reply_each_match(Call& call, DocumentQuery& query, const Inspection& inspection,
                      const std::function<void(const JsonValue&)>& reply_one) {
  if (!query.select(inspection.extent)) return;
  const JsonMatches& matches = query.matches();
  const auto fits = [&](const JsonValue& value) {
    return inspection.type == JsonType::kNone || value.type() == inspection.type;
  };
  if (query.path().is_legacy) {
    if (matches.empty() && inspection.no_match == NoMatch::kNull) return call.reply.null();
    if (matches.empty()) return call.reply.error(missing_path_error());
    if (!fits(*matches.front())) return call.reply.error(inspection.type_error);
    return reply_one(*matches.front());
  }
  call.reply.array(matches.size());
  for (const JsonValue* const match : matches) {
    if (!is_within_budget()) return;
    fits(*match) ? reply_one(*match) : call.reply.null();
  }
}

// For the commands on one type of value. An absent key is null for a legacy path, and otherwise an error.
void inspect_typed(Call& call, const Inspection& inspection,
                   const std::function<void(DocumentQuery&, const JsonValue&)>& reply_one) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  DocumentQuery query(call, call.args[1]);
  if (!query.open(path_or_root(call, 2))) return;
  if (!query.exists())
    return query.path().is_legacy ? call.reply.null() : call.reply.error(inspection.no_key_error);
  reply_each_match(call, query, inspection,
                   [&](const JsonValue& value) { reply_one(query, value); });
}

void json_strlen_command(Call& call) {
  inspect_typed(call, {JsonType::kString, "WRONGTYPE wrong type of path value - expected string"},
                [&](DocumentQuery&, const JsonValue& value) {
                  reply_count(call, value.as<std::string>()->size());
                });
}

void json_arrlen_command(Call& call) {
  inspect_typed(call,
                {JsonType::kArray, "ERR Path does not exist or not an array", NoMatch::kError,
                 DocumentReader::Extent::kSurface},
                [&](DocumentQuery& query, const JsonValue& value) {
                  reply_count(call, query.reader().size_of(value));
                });
}

void json_objlen_command(Call& call) {
  inspect_typed(call,
                {.type = JsonType::kObject,
                 .type_error = "WRONGTYPE wrong type of path value - expected object",
                 .no_match = NoMatch::kNull,
                 .extent = DocumentReader::Extent::kSurface,
                 .no_key_error = kNoJsonObject},
                [&](DocumentQuery& query, const JsonValue& value) {
                  reply_count(call, query.reader().size_of(value));
                });
}

void json_objkeys_command(Call& call) {
  inspect_typed(call, {JsonType::kObject, kNoJsonObject, NoMatch::kNull},
                [&](DocumentQuery&, const JsonValue& value) {
                  call.reply.array(value.as<JsonObject>()->size());
                  for (const JsonMember& member : *value.as<JsonObject>())
                    call.reply.bulk(member.name);
                });
}

// Searches from `start` on, before `stop`. Both may count from the end, and a `stop` of 0 is the end.
int64_t index_of_item(const JsonArray& array, const JsonValue& wanted, int64_t start,
                      int64_t stop) {
  const auto size = static_cast<int64_t>(array.size());
  start = std::max<int64_t>(start < 0 ? start + size : std::min(start, size - 1), 0);
  stop = stop <= 0 ? stop + size : std::min(stop, size);
  for (int64_t i = start; i < stop; ++i) {
    if (are_equal(array[static_cast<size_t>(i)], wanted, JsonNumbers::kByValueAndType)) return i;
  }
  return -1;
}

void json_arrindex_command(Call& call) {
  if (call.argc() > 6) return reply_wrong_arity(call);
  const std::optional<int64_t> start = call.argc() > 4 ? int64_argument(call, 4) : 0;
  if (!start) return;
  const std::optional<int64_t> stop = call.argc() > 5 ? int64_argument(call, 5) : 0;
  const std::optional<JsonValue> wanted = stop ? json_argument(call, call.args[3]) : std::nullopt;
  DocumentQuery query(call, call.args[1]);
  if (!wanted || !query.open(call.args[2])) return;
  if (!query.exists()) return call.reply.error(missing_path_error());
  reply_each_match(
      call, query, {JsonType::kArray, "WRONGTYPE wrong type of path value - expected array"},
      [&](const JsonValue& value) {
        call.reply.integer(index_of_item(*value.as<JsonArray>(), *wanted, *start, *stop));
      });
}

void json_type_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  DocumentQuery query(call, call.args[1]);
  if (!query.open(path_or_root(call, 2))) return;
  if (call.reply.is_resp3()) call.reply.array(1);
  if (!query.exists()) return call.reply.null();
  reply_each_match(call, query,
                   {.no_match = NoMatch::kNull, .extent = DocumentReader::Extent::kSurface},
                   [&](const JsonValue& value) { call.reply.bulk(json_type_name(value)); });
}

void reply_as_resp(ReplyWriter& reply, const JsonValue& value) {
  if (!is_within_budget()) return;
  switch (value.type()) {
    case JsonType::kNone:
    case JsonType::kNull:
    case JsonType::kInteger:
    case JsonType::kUnsigned:
    case JsonType::kDouble:
    case JsonType::kString:
      return reply_json_value(reply, value, ReplyFormat::kExpand);
    case JsonType::kBoolean:
      return reply.simple_string(*value.as<bool>() ? "true" : "false");
    case JsonType::kArray:
      reply.array(1 + value.as<JsonArray>()->size());
      reply.simple_string("[");
      for (const JsonValue& item : *value.as<JsonArray>()) reply_as_resp(reply, item);
      return;
    case JsonType::kObject:
      reply.array(1 + 2 * value.as<JsonObject>()->size());
      reply.simple_string("{");
      for (const JsonMember& member : *value.as<JsonObject>()) {
        reply.bulk(member.name);
        reply_as_resp(reply, member.value);
      }
  }
}

void json_resp_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  DocumentQuery query(call, call.args[1]);
  if (!query.open(path_or_root(call, 2))) return;
  if (!query.exists()) return call.reply.null();
  reply_each_match(call, query, {},
                   [&](const JsonValue& value) { reply_as_resp(call.reply, value); });
}

void json_debug_memory_command(Call& call) {
  if (call.argc() > 4) return reply_wrong_arity(call);
  DocumentQuery query(call, call.args[2]);
  if (!query.open(path_or_root(call, 3))) return;
  if (!query.exists()) return query.path().is_legacy ? call.reply.integer(0) : call.reply.array(0);
  reply_each_match(call, query, {}, [&](const JsonValue& value) {
    const RequestBudget::Frame text(RequestBudget::current());
    reply_count(call, json_text(value).size());
  });
}

constexpr CommandSpec with_keys(KeySpec keys, CommandSpec spec) {
  spec.keys = keys;
  return spec;
}

constexpr CommandSpec json_mget_spec() {
  CommandSpec spec = json_spec("json.mget", -3, kReadOnly | kManyRows, json_mget_command,
                               "key [key ...] path", "Returns the values at a path of documents.");
  spec.keys.last = -2;
  spec.tips = "request_policy:multi_shard";
  spec.join = ReplyJoin::kPlaces;
  return spec;
}

constexpr CommandSpec kJsonDebugSubcommands[] = {
    help_spec("8.0.0"),
    with_keys({2, 2, 1, "RO"},
              json_spec("memory", -3, kReadOnly, json_debug_memory_command, "key [path]",
                        "Returns the bytes of the compact text of the values at a path.")),
};

constexpr CommandSpec kJsonReadSpecs[] = {
    json_spec(
        "json.get", -2, kReadOnly, json_get_command,
        "key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT <STRING|EXPAND1|EXPAND>] "
        "[path [path ...]]",
        "Returns the values at paths of a document, as JSON text."),
    json_mget_spec(),
    json_spec("json.type", -2, kReadOnly, json_type_command, "key [path]",
              "Returns the types of the values at a path."),
    json_spec("json.strlen", -2, kReadOnly, json_strlen_command, "key [path]",
              "Returns the bytes of the strings at a path."),
    json_spec("json.arrlen", -2, kReadOnly, json_arrlen_command, "key [path]",
              "Returns the lengths of the arrays at a path."),
    json_spec("json.arrindex", -4, kReadOnly, json_arrindex_command,
              "key path value [start [stop]]",
              "Returns where a value first occurs in the arrays at a path."),
    json_spec("json.objlen", -2, kReadOnly, json_objlen_command, "key [path]",
              "Counts the members of the objects at a path."),
    json_spec("json.objkeys", -2, kReadOnly, json_objkeys_command, "key [path]",
              "Returns the names of the members of the objects at a path."),
    json_spec("json.resp", -2, kReadOnly, json_resp_command, "key [path]",
              "Returns the values at a path as nested replies."),
    container_spec("json.debug", "8.0.0", "Commands that inspect documents.",
                   kJsonDebugSubcommands),
};

}  // namespace

std::span<const CommandSpec> json_read_commands() { return kJsonReadSpecs; }

}  // namespace syntropy
