// CLUSTER LISTSETASIDE, GETSETASIDE and DROPSETASIDE: the writes that this shard has set aside
// (storage/merge/set_aside.h).
#include <optional>
#include <string>
#include <vector>

#include "server/commands/cluster/cluster_commands.h"
#include "storage/json/document_elements.h"
#include "storage/merge/set_aside.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/joinable.h"
#include "storage/row/long_string.h"
#include "storage/row/part.h"
#include "storage/row/score.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

// A key, or one element of it.
struct ShownRow {
  uint16_t db;  // physical
  std::string_view key;
  RowKind kind;                             // of the key
  std::optional<std::string_view> element;  // unset: the key itself
  RowView row;
};

std::vector<ShownRow> shown_rows(const std::vector<EncodedRow>& rows) {
  std::vector<ShownRow> shown;
  for (const auto& [row_key, value] : rows) {
    const RowKeyView key = *decode_row_key(row_key);
    const RowView row = *decode_row(value);
    if (!key.subkey.empty()) {
      shown.push_back({key.db, key.key, owner_of(key).kind, name_of(key), row});
      continue;
    }
    shown.push_back({key.db, key.key, row.kind, std::nullopt, row});
    if (!is_collection(row.kind)) continue;
    ElementReader reader(parse_collection(row)->elements);
    for (ElementView element; reader.next(&element);) {
      shown.push_back({key.db, key.key, row.kind, element.name, element.row()});
    }
  }
  return shown;
}

// Elements and pieces are shown by themselves.
std::string shown_value(const ShownRow& shown) {
  switch (layout_of(shown.row.kind)) {
    case Layout::kCounter:
      return std::to_string(*counter_value_saturated(shown.row));
    case Layout::kJoinable:
      return std::string(parse_joinable(shown.row)->state);
    case Layout::kPiece:
      return std::string(parse_piece(shown.row)->bytes);
    case Layout::kCollection:
    case Layout::kLongString:
      return {};
    case Layout::kPlain:
      break;
  }
  if (!has_scores(shown.kind)) return std::string(shown.row.payload);
  DoubleText text;
  return std::string(format_double(decode_score(shown.row.payload), &text));
}

void reply_shown_row(ReplyWriter& reply, const Tick& tick, const ShownRow& shown) {
  reply.array(6);
  reply.bulk(shown.key);
  reply.bulk(type_name(shown.kind));
  std::string value = shown_value(shown);
  if (shown.row.kind == RowKind::kPiece) {
    reply.bulk(std::to_string(piece_number(*shown.element) * kPieceBytes));
  } else if (shown.kind == RowKind::kJson && shown.element) {
    DescribedElement described = describe_document_element(*shown.element, value);
    reply.bulk(described.name);
    value = std::move(described.value);
  } else {
    shown.element ? reply.bulk(*shown.element) : reply.null();
  }
  shown.row.kind == RowKind::kTombstone ? reply.null() : reply.bulk(value);
  reply.integer(static_cast<int64_t>(key_expiry(shown.row)));
  reply.integer(tick.logical_database(shown.db).value_or(shown.db));
}

void reply_unit(ReplyWriter& reply, const Unit& unit) {
  reply.array(5);
  reply.integer(static_cast<int64_t>(unit.time_ms));
  reply.array(unit.keys.size());
  for (const auto& [key, is_written] : unit.keys) reply.bulk(key.key);
  reply.array(unit.requests.size());
  for (const std::vector<std::string>& request : unit.requests) {
    reply.array(request.size());
    for (const std::string& word : request) reply.bulk(word);
  }
  reply.bulk(unit.reply);
  reply.integer(unit.db);
}

}  // namespace

void cluster_listsetaside_command(Call& call) {
  const Result<std::vector<SetAsideSummary>> list = list_set_aside(call.tick);
  if (!list.ok()) return call.reply.error(error_text(list.status()));
  call.reply.array(list->size());
  for (const SetAsideSummary& entry : *list) {
    call.reply.array(6);
    call.reply.bulk(entry.id);
    for (const uint64_t number : {entry.time_ms, entry.units, entry.rows, entry.bytes}) {
      call.reply.integer(static_cast<int64_t>(number));
    }
    call.reply.bulk(entry.first_key);
  }
}

void cluster_getsetaside_command(Call& call) {
  const Result<SetAsideEntry> entry = read_set_aside(call.tick, call.args[2]);
  if (entry.status().is(StatusCode::kNotFound)) return call.reply.null();
  if (!entry.ok()) return call.reply.error(error_text(entry.status()));
  call.reply.array(2);
  call.reply.array(entry->units.size());
  for (const Unit& unit : entry->units) reply_unit(call.reply, unit);
  const std::vector<ShownRow> rows = shown_rows(entry->rows);
  call.reply.array(rows.size());
  for (const ShownRow& row : rows) reply_shown_row(call.reply, call.tick, row);
}

void cluster_dropsetaside_command(Call& call) {
  const Result<bool> dropped = drop_set_aside(call.tick, call.args[2]);
  if (!dropped.ok()) return call.reply.error(error_text(dropped.status()));
  call.reply.integer(*dropped ? 1 : 0);
}

}  // namespace syntropy
