// The JSON commands that change arrays.

#include <algorithm>
#include <utility>

#include "server/commands/common/arguments.h"
#include "server/commands/json/document_query.h"
#include "server/commands/json/json_replies.h"

namespace syntropy {
namespace {

// Says how an array of `size` items is to change, and sets the command's result for it.
using ArrayChange =
    std::function<Result<JsonEdit>(const JsonValue& array, int64_t size, JsonValue* result)>;

std::optional<DocumentQuery::Results> change_each_array(DocumentQuery& query,
                                                        const ArrayChange& change) {
  return query.change_each(
      "not an array", [&](JsonValue& value, JsonValue* result) -> Result<JsonEdit> {
        if (value.type() != JsonType::kArray) return JsonEdit();
        return change(value, static_cast<int64_t>(query.reader().size_of(value)), result);
      });
}

void change_arrays(DocumentQuery& query, const ArrayChange& change) {
  if (const auto results = change_each_array(query, change)) query.reply_results(*results);
}

RankRange index_range(int64_t from, int64_t to) {
  return {static_cast<uint64_t>(from), static_cast<uint64_t>(to)};
}

// Inserts the arguments from `first` on. `index` may count from the end; unset: behind the last item.
void insert_items(Call& call, size_t first, std::optional<int64_t> index) {
  JsonValue all{JsonArray()};
  JsonArray& items = *all.as<JsonArray>();
  items.reserve(call.argc() - first);
  for (const std::string_view text : call.args.subspan(first)) {
    std::optional<JsonValue> item = json_argument(call, text);
    if (!item) return;
    items.push_back(*std::move(item));
  }
  DocumentQuery query(call, call.args[1]);
  if (!query.open_and_select(call.args[2])) return;
  change_arrays(query, [&](const JsonValue&, int64_t size, JsonValue* length) -> Result<JsonEdit> {
    int64_t at = index.value_or(size);
    if (at < 0) at += size;
    if (at < 0 || at > size) return Status::invalid_argument("index out of bounds");
    length->content = size + std::ssize(items);
    return JsonEdit{.kind = JsonEdit::Kind::kInsert, .range = index_range(at, at), .items = &all};
  });
}

void json_arrappend_command(Call& call) { insert_items(call, 3, std::nullopt); }

void json_arrinsert_command(Call& call) {
  if (const std::optional<int64_t> index = int64_argument(call, 3)) insert_items(call, 4, index);
}

// An index may count from the end. One outside of the array stands for the nearest item.
int64_t nearest_index(int64_t index, int64_t size) {
  return std::max<int64_t>(index < 0 ? index + size : std::min(index, size - 1), 0);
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
  const auto pop = [&](const JsonValue& array, int64_t size, JsonValue* popped) {
    popped->content = nullptr;
    if (size == 0) return JsonEdit();
    const int64_t at = nearest_index(*index, size);
    *popped = query.reader().item_of(array, static_cast<uint64_t>(at));
    if (is_text) popped->content = json_text(*popped);
    return JsonEdit{.kind = JsonEdit::Kind::kRemove, .range = index_range(at, at + 1)};
  };
  const auto results = change_each_array(query, pop);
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
  change_arrays(query, [&](const JsonValue&, int64_t size, JsonValue* length) {
    const int64_t first = nearest_index(*start, size);
    const int64_t last = nearest_index(*stop, size);
    const bool keeps_none = size == 0 || *start >= size || first > last;
    const RankRange kept = keeps_none ? RankRange() : index_range(first, last + 1);
    *length = json_unsigned(kept.size());
    if (std::cmp_equal(kept.size(), size)) return JsonEdit();
    return JsonEdit{.kind = JsonEdit::Kind::kKeep, .range = kept};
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
