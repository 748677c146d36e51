#include "server/commands/json/document_query.h"

#include <algorithm>
#include <cassert>
#include <ranges>
#include <utility>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/json/json_replies.h"
#include "server/config/config_store.h"
#include "server/execution/context.h"

namespace syntropy {
namespace {

template <class T>
std::optional<T> value_or_refusal(Call& call, Result<T> result) {
  if (result.ok()) return *std::move(result);
  return refuse(call, error_text(result.status()));
}

void reply_result(ReplyWriter& reply, const JsonValue& result) {
  reply_json_value(reply, result, ReplyFormat::kExpand);
}

}  // namespace

std::string_view path_or_root(const Call& call, size_t index) {
  return index < call.argc() ? call.args[index] : ".";
}

std::optional<JsonPath> path_argument(Call& call, std::string_view text) {
  return value_or_refusal(call, parse_json_path(text));
}

std::optional<JsonValue> json_argument(Call& call, std::string_view text) {
  return value_or_refusal(call, parse_json(text));
}

std::string missing_path_error(std::string_view alternative) {
  std::string error = "ERR Path does not exist";
  if (!alternative.empty()) error.append(" or ").append(alternative);
  return error;
}

std::optional<JsonMatches> select_matches(Call& call, DocumentReader& reader, const JsonPath& path,
                                          DocumentReader::Extent extent) {
  const auto may_take_long = [&call] {
    constexpr uint64_t kAsManyParts = uint64_t{1} << 20;
    return call.tick.long_command().allow_read(kAsManyParts);
  };
  return value_or_refusal(call, reader.select(path, extent, may_take_long));
}

bool DocumentQuery::open(std::string_view path) {
  std::optional<JsonPath> parsed = path_argument(call_, path);
  if (!parsed) return false;
  path_ = *std::move(parsed);
  const std::optional<StoredValue> value = find_value(call_.tick, call_.db(), key_);
  if (!value) return true;
  if (value->row.kind != RowKind::kJson) {
    call_.reply.error(kWrongType);
    return false;
  }
  reader_.emplace(call_.tick, *value, /*will_edit=*/(call_.spec.flags & kWrite) != 0);
  return true;
}

bool DocumentQuery::select(DocumentReader::Extent extent) {
  assert(exists());
  std::optional<JsonMatches> matches = select_matches(call_, *reader_, path_, extent);
  if (!matches) return false;
  matches_ = *std::move(matches);
  return true;
}

bool DocumentQuery::open_and_select(std::string_view path) {
  if (!open(path)) return false;
  if (!exists()) call_.reply.error(kNoDocument);
  return exists() && select();
}

bool DocumentQuery::select_parents() {
  assert(!path_.is_root());
  path_.segments.pop_back();
  return select();
}

size_t DocumentQuery::max_text_bytes() const {
  return call_.server.config.current()->clients.proto_max_bulk_len;
}

bool DocumentQuery::replace(const JsonValue& root) {
  DocumentWrites writes(reader_->table(), call_.db(), key_, max_text_bytes());
  writes.set_root(root);
  if (const Status refused = writes.status(); !refused.ok()) {
    call_.reply.error(error_text(refused));
    return false;
  }
  writes.write();
  notify(call_, kModuleEvent, event_, key_);
  return true;
}

bool DocumentQuery::may_copy(const JsonValue& value, size_t copies) {
  if (afford_copies(value, copies)) return true;
  call_.reply.error(error_text(RequestBudget::current().status()));
  return false;
}

bool DocumentQuery::edit(const JsonMatches& targets, const DocumentEditor::Operation& operation) {
  DocumentEditor editor(*reader_, call_.db(), key_, max_text_bytes());
  const std::optional<bool> has_changed = value_or_refusal(call_, editor.edit(targets, operation));
  if (has_changed.value_or(false)) notify(call_, kModuleEvent, event_, key_);
  return has_changed.has_value();
}

std::optional<DocumentQuery::Results> DocumentQuery::change_each(std::string_view mismatch,
                                                                 const Change& change) {
  RequestBudget& budget = RequestBudget::current();
  if (!budget.take_bytes(matches_.size() * sizeof(JsonValue)))
    return refuse(call_, error_text(budget.status()));
  Results results(matches_.size());
  if (!edit(matches_, [&](size_t i, JsonValue& value) { return change(value, &results[i]); }))
    return std::nullopt;
  if (path_.is_legacy && last_result(results) == nullptr)
    return refuse(call_, missing_path_error(mismatch));
  return results;
}

void DocumentQuery::reply_results(const Results& results) {
  if (path_.is_legacy) return reply_result(call_.reply, *last_result(results));
  call_.reply.array(results.size());
  for (const JsonValue& result : results) reply_result(call_.reply, result);
}

const JsonValue* last_result(const DocumentQuery::Results& results) {
  const auto last = std::find_if_not(results.rbegin(), results.rend(),
                                     [](const JsonValue& result) { return result.is_none(); });
  return last == results.rend() ? nullptr : &*last;
}

}  // namespace syntropy
