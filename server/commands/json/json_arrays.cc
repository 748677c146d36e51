// The JSON commands that change arrays.

#include <algorithm>
#include <utility>

#include "server/commands/common/arguments.h"
#include "server/commands/json/document_query.h"
#include "server/commands/json/json_replies.h"

namespace syntropy {
namespace {

// Changes an array, and sets the command's result for it.
using ArrayChange = std::function<Result<JsonEdit>(JsonArray& array, JsonValue* result)>;

std::optional<DocumentQuery::Results> change_each_array(DocumentQuery& query,
                                                        const ArrayChange& change) {
  return query.change_each("not an array",
                           [&](JsonValue& value, JsonValue* result) -> Result<JsonEdit> {
                             auto* const array = value.as<JsonArray>();
                             if (array == nullptr) return JsonEdit();
                             return change(*array, result);
                           });
}

void change_arrays(DocumentQuery& query, const ArrayChange& change) {
  if (const auto results = change_each_array(query, change)) query.reply_results(*results);
}

// A path may select one long array many times. If this returns false, the edit fails with the budget's error.
bool afford_moving(int64_t items) {
  constexpr uint64_t kItemsPerStep = 4;
  return RequestBudget::current().take_steps(static_cast<uint64_t>(items) / kItemsPerStep);
}

// `items` is an array. False as afford_moving().
bool insert_copies(const JsonValue& items, int64_t place, JsonArray* array) {
  const JsonArray& added = *items.as<JsonArray>();
  const bool must_grow = array->size() + added.size() > array->capacity();
  if (!afford_copies(items, 1) || !afford_moving(std::ssize(*array) - place) ||
      (must_grow && !RequestBudget::current().take_bytes(array->size() * sizeof(JsonValue)))) {
    return false;
  }
  array->insert(array->begin() + place, added.begin(), added.end());
  return true;
}

// Parses the arguments from `first` on into one array, and selects the arrays that are to get them.
std::optional<JsonValue> select_for_items(Call& call, DocumentQuery& query, size_t first,
                                          DocumentReader::Items reading) {
  JsonArray items;
  items.reserve(call.argc() - first);
  for (const std::string_view text : call.args.subspan(first)) {
    std::optional<JsonValue> item = json_argument(call, text);
    if (!item) return std::nullopt;
    items.push_back(*std::move(item));
  }
  if (!query.open_and_select(call.args[2], reading)) return std::nullopt;
  return JsonValue{std::move(items)};
}

void json_arrappend_command(Call& call) {
  DocumentQuery query(call, call.args[1]);
  const std::optional<JsonValue> items =
      select_for_items(call, query, 3, DocumentReader::Items::kCounted);
  if (!items) return;
  change_arrays(query, [&](JsonArray& array, JsonValue* length) {
    if (!insert_copies(*items, std::ssize(array), &array)) return JsonEdit();
    *length = json_unsigned(array.size() + query.unread_items());
    return JsonEdit{JsonEdit::Kind::kAppend, std::ssize(*items->as<JsonArray>())};
  });
}

void json_arrinsert_command(Call& call) {
  const std::optional<int64_t> index = int64_argument(call, 3);
  if (!index) return;
  DocumentQuery query(call, call.args[1]);
  const auto items = select_for_items(call, query, 4, DocumentReader::Items::kRead);
  if (!items) return;
  change_arrays(query, [&](JsonArray& array, JsonValue* length) -> Result<JsonEdit> {
    const int64_t place = *index < 0 ? *index + std::ssize(array) : *index;
    if (place < 0 || place > std::ssize(array))
      return Status::invalid_argument("index out of bounds");
    if (!insert_copies(*items, place, &array)) return JsonEdit();
    *length = json_unsigned(array.size());
    return JsonEdit{JsonEdit::Kind::kSet};
  });
}

// An index may count from the end. One outside of the array stands for the nearest item.
int64_t nearest_index(int64_t index, const JsonArray& array) {
  const int64_t last = std::ssize(array) - 1;
  return std::max<int64_t>(index < 0 ? index + last + 1 : std::min(index, last), 0);
}

void json_arrpop_command(Call& call) {
  // Without a word behind it, FORMAT is a legacy path.
  const bool has_format = call.argc() > 3 && equals_ignoring_case(call.args[2], "format");
  const std::optional<ReplyFormat> format =
      has_format ? reply_format_argument(call, call.args[3], "strings") : ReplyFormat::kText;
  if (!format) return;
  if (has_format && !call.reply.is_resp3()) return call.reply.error(kFormatNeedsResp3);
  const size_t path_at = has_format ? 4 : 2;
  if (call.argc() > path_at + 2) return reply_wrong_arity(call);
  const std::optional<int64_t> index =
      call.argc() > path_at + 1 ? int64_argument(call, path_at + 1) : -1;
  DocumentQuery query(call, call.args[1]);
  if (!index || !query.open_and_select(path_or_root(call, path_at))) return;
  const bool is_text = *format == ReplyFormat::kText;
  if (query.path().is_legacy && !is_text)
    return call.reply.error("ERR Legacy paths are supported only with FORMAT STRINGS");
  const auto results = change_each_array(query, [&](JsonArray& array, JsonValue* popped) {
    popped->content = nullptr;
    const auto item = array.begin() + nearest_index(*index, array);
    if (array.empty() || !afford_moving(array.end() - item)) return JsonEdit();
    *popped = is_text ? JsonValue{json_text(*item)} : std::move(*item);
    array.erase(item);
    return JsonEdit{JsonEdit::Kind::kSet};
  });
  if (!results) return;
  if (is_text) return query.reply_results(*results);
  call.reply.array(results->size());
  for (const JsonValue& popped : *results) reply_json_value(call.reply, popped, *format);
}

void json_arrtrim_command(Call& call) {
  const std::optional<int64_t> start = int64_argument(call, 3);
  const std::optional<int64_t> stop = start ? int64_argument(call, 4) : std::nullopt;
  DocumentQuery query(call, call.args[1]);
  if (!stop || !query.open_and_select(call.args[2])) return;
  change_arrays(query, [&](JsonArray& array, JsonValue* length) {
    const size_t before = array.size();
    const int64_t first = nearest_index(*start, array);
    const int64_t last = nearest_index(*stop, array);
    if (first > 0 && !afford_moving(std::ssize(array))) return JsonEdit();
    if (array.empty() || *start >= std::ssize(array) || first > last) {
      array.clear();
    } else {
      array.erase(array.begin() + last + 1, array.end());
      array.erase(array.begin(), array.begin() + first);
    }
    *length = json_unsigned(array.size());
    return array.size() == before ? JsonEdit() : JsonEdit{JsonEdit::Kind::kSet};
  });
}

constexpr CommandSpec kJsonArraySpecs[] = {
    json_spec("json.arrappend", -4, kWrite | kDenyOom, json_arrappend_command,
              "key path value [value ...]", "Appends items to the arrays at a path."),
    json_spec("json.arrinsert", -5, kWrite | kDenyOom, json_arrinsert_command,
              "key path index value [value ...]", "Inserts items into the arrays at a path."),
    json_spec("json.arrpop", -2, kWrite, json_arrpop_command,
              "key [FORMAT <STRINGS|EXPAND1|EXPAND>] [path [index]]",
              "Removes and returns an item of the arrays at a path."),
    json_spec("json.arrtrim", 5, kWrite, json_arrtrim_command, "key path start stop",
              "Keeps only a range of the arrays at a path."),
};

}  // namespace

std::span<const CommandSpec> json_array_commands() { return kJsonArraySpecs; }

}  // namespace syntropy
