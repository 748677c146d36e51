// The JSON commands that change arrays.

#include <algorithm>
#include <utility>

#include "server/commands/common/arguments.h"
#include "server/commands/json/document_query.h"

namespace syntropy {
namespace {

// Changes an array, and sets the command's result for it.
using ArrayChange = std::function<Result<JsonEdit>(JsonArray& array, JsonValue* result)>;

void change_arrays(DocumentQuery& query, const ArrayChange& change) {
  const auto results = query.change_each(
      "not an array", [&](JsonValue& value, JsonValue* result) -> Result<JsonEdit> {
        auto* const array = value.as<JsonArray>();
        if (array == nullptr) return JsonEdit();
        return change(*array, result);
      });
  if (results) query.reply_results(*results);
}

// Parses the arguments from `first` on, and selects the arrays that are to get them.
std::optional<JsonArray> select_for_items(Call& call, DocumentQuery& query, size_t first,
                                          DocumentReader::Items reading) {
  JsonArray items;
  size_t bytes = 0;
  for (const std::string_view text : call.args.subspan(first)) {
    std::optional<JsonValue> item = json_argument(call, text);
    if (!item) return std::nullopt;
    items.push_back(*std::move(item));
    bytes += text.size();
  }
  if (!query.open_and_select(call.args[2], reading) ||
      !query.may_copy(bytes, query.matches().size()))
    return std::nullopt;
  return items;
}

void json_arrappend_command(Call& call) {
  DocumentQuery query(call, call.args[1]);
  const auto items = select_for_items(call, query, 3, DocumentReader::Items::kCounted);
  if (!items) return;
  change_arrays(query, [&](JsonArray& array, JsonValue* length) {
    array.insert(array.end(), items->begin(), items->end());
    *length = json_unsigned(array.size() + query.unread_items());
    return JsonEdit{JsonEdit::Kind::kAppend, std::ssize(*items)};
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
    array.insert(array.begin() + place, items->begin(), items->end());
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
  if (call.argc() > 4) return reply_wrong_arity(call);
  const std::optional<int64_t> index = call.argc() > 3 ? int64_argument(call, 3) : -1;
  DocumentQuery query(call, call.args[1]);
  if (!index || !query.open_and_select(path_or_root(call, 2))) return;
  change_arrays(query, [&](JsonArray& array, JsonValue* popped) {
    popped->content = nullptr;
    if (array.empty()) return JsonEdit();
    const auto item = array.begin() + nearest_index(*index, array);
    popped->content = json_text(*item);
    array.erase(item);
    return JsonEdit{JsonEdit::Kind::kSet};
  });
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
    json_spec("json.arrpop", -2, kWrite, json_arrpop_command, "key [path [index]]",
              "Removes and returns an item of the arrays at a path."),
    json_spec("json.arrtrim", 5, kWrite, json_arrtrim_command, "key path start stop",
              "Keeps only a range of the arrays at a path."),
};

}  // namespace

std::span<const CommandSpec> json_array_commands() { return kJsonArraySpecs; }

}  // namespace syntropy
