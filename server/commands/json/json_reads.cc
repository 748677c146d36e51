// The JSON commands that only read. For a legacy path, each answers for the first match, and has RedisJSON's own
// answer if there is none.

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/help.h"
#include "server/commands/json/document_query.h"

namespace syntropy {
namespace {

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
    printer.begin_item();
    printer.print(*match);
  }
  printer.close(']');
}

JsonFocus common_focus(std::span<const SelectedPath> paths) {
  JsonFocus focus = paths.front().path.focus;
  for (const SelectedPath& other : paths)
    focus = {focus.begin(), std::ranges::mismatch(focus, other.path.focus).in1};
  return focus;
}

// The stored text of a whole document is already its answer.
void reply_whole_document(Call& call, DocumentReader& reader, bool is_legacy) {
  const std::string text = reader.text();
  if (text.size() > max_json_bytes(call))
    return call.reply.error("ERR the reply exceeds proto-max-bulk-len");
  is_legacy ? call.reply.bulk(text) : call.reply.bulk("[" + text + "]");
}

// Several paths give an object, with legacy answers only if all paths are legacy ones. False, and no reply: such
// a path has no match, and `missing` is its text.
bool reply_selection(Call& call, const StoredValue& document, std::span<SelectedPath> paths,
                     const JsonStyle& style, std::string_view* missing) {
  DocumentReader reader(call.tick, document);
  const bool is_legacy =
      std::ranges::all_of(paths, [](const SelectedPath& one) { return one.path.is_legacy; });
  if (paths.size() == 1 && paths.front().path.is_root() && style.is_compact()) {
    reply_whole_document(call, reader, is_legacy);
    return true;
  }
  JsonValue root = reader.read(common_focus(paths));
  uint64_t selected = 0;
  for (SelectedPath& one : paths) {
    Result<JsonMatches> matches = select_json(one.path.segments, root);
    // Each match takes at least one byte of the reply.
    if (matches.ok()) selected += matches->size();
    if (selected > max_json_bytes(call))
      matches = Status::invalid_argument("the reply exceeds proto-max-bulk-len");
    if (!matches.ok()) {
      call.reply.error(error_text(matches.status()));
      return true;
    }
    one.matches = *std::move(matches);
    *missing = paths.size() == 1 ? std::string_view(one.path.text) : one.given;
    if (is_legacy && one.matches.empty()) return false;
  }
  reply_json(call, style, [&](JsonPrinter& printer) {
    if (paths.size() == 1) return print_matches(printer, paths.front().matches, is_legacy);
    std::set<std::string_view> printed;
    printer.open('{');
    for (const SelectedPath& one : paths) {
      if (!printed.insert(one.given).second) continue;
      printer.begin_member(one.given);
      print_matches(printer, one.matches, is_legacy);
    }
    printer.close('}');
  });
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
  std::vector<SelectedPath> paths;
  for (size_t i = 2; i < call.argc(); ++i) {
    if (std::string_view* const option = style_option(call.args[i], &style)) {
      if (++i == call.argc()) return reply_wrong_arity(call);
      *option = call.args[i];
    } else if (!equals_ignoring_case(call.args[i], "noescape") &&
               !add_path(call, call.args[i], &paths)) {
      return;
    }
  }
  if (paths.empty()) add_path(call, ".", &paths);
  const std::optional<StoredValue> value = find_value(call.tick, call.db(), call.args[1]);
  if (!value) return call.reply.null();
  if (value->row.kind != RowKind::kJson) return call.reply.error(kWrongType);
  if (std::string_view missing; !reply_selection(call, *value, paths, style, &missing))
    call.reply.error(missing_path_error(missing));
}

void json_mget_command(Call& call) {
  std::vector<SelectedPath> paths;
  if (!add_path(call, call.args.back(), &paths)) return;
  const auto keys = call.args.subspan(1, call.argc() - 2);
  call.reply.array(keys.size());
  for (const std::string_view key : keys) {
    const std::optional<StoredValue> value = find_value(call.tick, call.db(), key);
    std::string_view missing;
    if (!value || value->row.kind != RowKind::kJson ||
        !reply_selection(call, *value, paths, {}, &missing)) {
      call.reply.null();
    }
  }
}

// --- one answer for each match -------------------------------------------------------------------

// What a command says for a legacy path that selects nothing.
enum class NoMatch : uint8_t { kNull, kError };

struct Inspection {
  JsonType type = JsonType::kNone;  // that a match must have; kNone: any
  NoMatch no_match = NoMatch::kError;
  DocumentReader::Items items = DocumentReader::Items::kRead;
};

std::string type_error(JsonType expected, const JsonValue& found) {
  const std::string_view name = expected == JsonType::kString  ? "string"
                                : expected == JsonType::kArray ? "array"
                                                               : "object";
  return "WRONGTYPE wrong type of path value - expected " + std::string(name) + " but found " +
         std::string(json_type_name(found));
}

// Of a document that exists.
void reply_each_match(Call& call, DocumentQuery& query, const Inspection& inspection,
                      const std::function<void(const JsonValue&)>& reply_one) {
  if (!query.select(inspection.items)) return;
  const JsonMatches& matches = query.matches();
  const auto fits = [&](const JsonValue& value) {
    return inspection.type == JsonType::kNone || value.type() == inspection.type;
  };
  if (query.path().is_legacy) {
    if (matches.empty() && inspection.no_match == NoMatch::kNull) return call.reply.null();
    if (matches.empty()) return call.reply.error(missing_path_error(query.path().text));
    if (!fits(*matches.front()))
      return call.reply.error(type_error(inspection.type, *matches.front()));
    return reply_one(*matches.front());
  }
  const size_t begin = call.reply.size();
  const size_t max_bytes = max_json_bytes(call);
  call.reply.array(matches.size());
  for (const JsonValue* const match : matches) {
    fits(*match) ? reply_one(*match) : call.reply.null();
    if (call.reply.size() - begin <= max_bytes) continue;
    call.reply.truncate(begin);
    return call.reply.error("ERR the reply exceeds proto-max-bulk-len");
  }
}

// For the commands on one type of value. An absent key is null for a legacy path, and otherwise an error.
void inspect_typed(Call& call, const Inspection& inspection,
                   const std::function<void(const DocumentQuery&, const JsonValue&)>& reply_one) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  DocumentQuery query(call, call.args[1]);
  if (!query.open(path_or_root(call, 2))) return;
  if (!query.exists())
    return query.path().is_legacy ? call.reply.null() : call.reply.error(kNoDocument);
  reply_each_match(call, query, inspection,
                   [&](const JsonValue& value) { reply_one(query, value); });
}

void json_strlen_command(Call& call) {
  inspect_typed(call, {JsonType::kString}, [&](const DocumentQuery&, const JsonValue& value) {
    reply_count(call, value.as<std::string>()->size());
  });
}

void json_arrlen_command(Call& call) {
  inspect_typed(call, {JsonType::kArray, NoMatch::kError, DocumentReader::Items::kCounted},
                [&](const DocumentQuery& query, const JsonValue& value) {
                  reply_count(call, value.as<JsonArray>()->size() + query.unread_items());
                });
}

void json_objlen_command(Call& call) {
  inspect_typed(call, {JsonType::kObject, NoMatch::kNull},
                [&](const DocumentQuery&, const JsonValue& value) {
                  reply_count(call, value.as<JsonObject>()->size());
                });
}

void json_objkeys_command(Call& call) {
  inspect_typed(call, {JsonType::kObject, NoMatch::kNull},
                [&](const DocumentQuery&, const JsonValue& value) {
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
  uint64_t work = 0;
  for (int64_t i = start; i < stop; ++i) {
    if (are_equal(array[static_cast<size_t>(i)], wanted, &work)) return i;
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
  if (!query.exists()) return call.reply.error(missing_path_error(call.args[2]));
  reply_each_match(call, query, {JsonType::kArray}, [&](const JsonValue& value) {
    call.reply.integer(index_of_item(*value.as<JsonArray>(), *wanted, *start, *stop));
  });
}

void json_type_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  DocumentQuery query(call, call.args[1]);
  if (!query.open(path_or_root(call, 2))) return;
  if (call.reply.is_resp3()) call.reply.array(1);
  if (!query.exists()) return call.reply.null();
  reply_each_match(call, query, {JsonType::kNone, NoMatch::kNull, DocumentReader::Items::kCounted},
                   [&](const JsonValue& value) { call.reply.bulk(json_type_name(value)); });
}

void reply_as_resp(ReplyWriter& reply, const JsonValue& value) {
  switch (value.type()) {
    case JsonType::kNone:
    case JsonType::kNull:
      return reply.null();
    case JsonType::kBoolean:
      return reply.simple_string(*value.as<bool>() ? "true" : "false");
    case JsonType::kInteger:
      return reply.integer(*value.as<int64_t>());
    case JsonType::kUnsigned:
    case JsonType::kDouble:
      return reply.double_value(static_cast<double>(json_number(value)));
    case JsonType::kString:
      return reply.bulk(*value.as<std::string>());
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
  reply_each_match(call, query, {},
                   [&](const JsonValue& value) { reply_count(call, json_text(value).size()); });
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
    json_spec("json.get", -2, kReadOnly, json_get_command,
              "key [INDENT indent] [NEWLINE newline] [SPACE space] [path [path ...]]",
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
