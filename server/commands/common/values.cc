#include "server/commands/common/values.h"

#include <deque>
#include <vector>

#include "server/protocol/rdb/rdb_string.h"
#include "storage/row/score.h"
#include "storage/types/collection_reader.h"
#include "storage/types/list.h"
#include "storage/types/stream.h"
#include "storage/types/string_reader.h"

namespace syntropy {
namespace {

RowKind row_kind_of(RdbType type) {
  switch (type) {
    case RdbType::kString:
      return RowKind::kString;
    case RdbType::kHash:
      return RowKind::kHash;
    case RdbType::kSet:
      return RowKind::kSet;
    case RdbType::kList:
      return RowKind::kList;
    case RdbType::kSortedSet:
      return RowKind::kSortedSet;
    case RdbType::kStream:
      break;
  }
  return RowKind::kStream;
}

std::vector<std::string_view> list_elements_of(const RdbValue& list) {
  std::vector<std::string_view> values;
  values.reserve(list.elements.size());
  for (const RdbElement& element : list.elements) values.push_back(element.name);
  return values;
}

// Of a hash, set or sorted set. The result points into `value` and `scores`.
std::vector<ElementChange> element_changes_of(const RdbValue& value,
                                              std::deque<std::string>* scores) {
  const bool has_scores = value.type == RdbType::kSortedSet;
  std::vector<ElementChange> elements(value.elements.size());
  for (size_t i = 0; i < elements.size(); ++i) {
    elements[i].name = value.elements[i].name;
    elements[i].value = has_scores ? scores->emplace_back(encode_score(value.elements[i].score))
                                   : value.elements[i].value;
    elements[i].expires_at_ms = value.elements[i].expires_at_ms;
  }
  return elements;
}

}  // namespace

RdbValue rdb_value(Tick& tick, const StoredValue& stored) {
  if (stored.row.kind == RowKind::kStream)
    return {RdbType::kStream, {}, {}, StreamReader(tick, stored).content()};
  RdbValue value;
  if (is_ordered(stored.row.kind)) {
    const bool is_list = stored.row.kind == RowKind::kList;
    value.type = is_list ? RdbType::kList : RdbType::kSortedSet;
    const OrderedReader elements(tick, stored);
    elements.walk(elements.all(), false, [&](std::string_view name, std::string_view element) {
      value.elements.push_back(
          {std::string(is_list ? element : name), {}, 0, is_list ? 0 : decode_score(element)});
      return true;
    });
    return value;
  }
  value.type = stored.row.kind == RowKind::kHash ? RdbType::kHash : RdbType::kSet;
  const CollectionReader elements(tick, stored);
  DigitsBuffer digits;
  elements.for_each([&](std::string_view name, const RowView& element) {
    value.elements.push_back(
        {std::string(name), std::string(string_value(element, &digits)), element.expires_at_ms});
  });
  return value;
}

std::string dump_payload(Tick& tick, const StoredValue& stored) {
  if (!is_string(stored.row)) return encode_dump_value(rdb_value(tick, stored));
  return encode_dump_string(StringReader(tick, stored).all());
}

void write_value(Tick& tick, uint16_t db, std::string_view key, const RdbValue& value,
                 uint64_t expires_at_ms) {
  if (value.type == RdbType::kString) {
    tick.put(db, key, RowKind::kString, value.text, expires_at_ms);
    return;
  }
  if (value.type == RdbType::kStream)
    return Stream(tick, db, key).replace(value.stream, expires_at_ms);
  if (value.type == RdbType::kList)
    return put_list(tick, db, key, list_elements_of(value), expires_at_ms);
  std::deque<std::string> scores;
  std::vector<ElementChange> elements = element_changes_of(value, &scores);
  tick.put_elements(db, key, row_kind_of(value.type), elements, expires_at_ms);
}

Status append_value(Tick& tick, uint16_t db, std::string_view key, const RdbValue& piece) {
  const RowKind kind = row_kind_of(piece.type);
  const std::optional<RowView> row = tick.get(db, key);
  if (kind == RowKind::kString || (row && row->kind != kind))
    return Status::invalid_argument("only a collection of the key's type can be appended");
  if (piece.is_empty()) return {};
  if (kind == RowKind::kStream) {
    Stream stream(tick, db, key);
    if (!piece.stream.entries.empty() && piece.stream.entries.front().id <= stream.last_id())
      return Status::invalid_argument("the entries don't come behind those of the stream");
    stream.append(piece.stream);
  } else if (kind == RowKind::kList) {
    List(tick, db, key).push(ListEnd::kRight, list_elements_of(piece));
  } else {
    std::deque<std::string> scores;
    std::vector<ElementChange> elements = element_changes_of(piece, &scores);
    tick.change_elements(db, key, kind, elements);
  }
  return {};
}

}  // namespace syntropy
