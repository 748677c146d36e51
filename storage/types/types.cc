#include "storage/types/types.h"

#include <algorithm>
#include <cassert>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/limits.h"
#include "storage/base/request_budget.h"
#include "storage/json/json_parser.h"
#include "storage/keyspace/spool/spool_writer.h"
#include "storage/row/counter.h"
#include "storage/row/score.h"
#include "storage/types/element_budget.h"
#include "storage/types/json/document_reader.h"
#include "storage/types/json/document_writes.h"
#include "storage/types/list.h"
#include "storage/types/piece_collector.h"
#include "storage/types/streams/stream_import.h"
#include "storage/types/string_reader.h"

namespace syntropy {
namespace {

// --- Encodings. The limits are those of redis-server 7.4 without options. -------------------------

std::string_view string_encoding(Tick&, const StoredValue& value) {
  constexpr size_t kMaxEmbeddedBytes = 44;  // in one allocation with Redis' object
  const RowView& row = value.row;
  if (row.kind == RowKind::kCounter) return "int";
  if (row.kind != RowKind::kString) return "raw";
  if (parse_integer(row.payload)) return "int";
  return row.payload.size() <= kMaxEmbeddedBytes ? "embstr" : "raw";
}

std::string_view hash_encoding(Tick& tick, const StoredValue& value) {
  constexpr size_t kMaxPackedFields = 512;
  constexpr size_t kMaxPackedBytes = 64;
  const CollectionReader fields(tick, value);
  if (fields.size() > kMaxPackedFields) return "hashtable";
  bool is_packed = true;
  bool expires = false;
  DigitsBuffer digits;
  fields.for_each([&](std::string_view name, const RowView& field) {
    expires = expires || field.expires_at_ms != 0;
    is_packed = is_packed && name.size() <= kMaxPackedBytes &&
                string_value(field, &digits).size() <= kMaxPackedBytes;
  });
  if (!is_packed) return "hashtable";
  return expires ? "listpackex" : "listpack";
}

std::string_view set_encoding(Tick& tick, const StoredValue& value) {
  constexpr size_t kMaxIntsetMembers = 512;
  const CollectionReader members(tick, value);
  if (members.size() > kMaxIntsetMembers) return "hashtable";
  constexpr size_t kMaxPackedMembers = 128;
  constexpr size_t kMaxPackedBytes = 64;
  bool is_intset = true;
  bool is_packed = members.size() <= kMaxPackedMembers;
  members.for_each([&](std::string_view name, const RowView&) {
    is_intset = is_intset && parse_integer(name).has_value();
    is_packed = is_packed && name.size() <= kMaxPackedBytes;
  });
  if (is_intset) return "intset";
  return is_packed ? "listpack" : "hashtable";
}

std::string_view sorted_set_encoding(Tick& tick, const StoredValue& value) {
  constexpr size_t kMaxPackedMembers = 128;
  const bool is_small = CollectionReader(tick, value).size() <= kMaxPackedMembers;
  return is_small && hash_encoding(tick, value) == "listpack" ? "listpack" : "skiplist";
}

std::string_view list_encoding(Tick& tick, const StoredValue& value) {
  constexpr size_t kMaxPackedBytes = 8192;
  constexpr size_t kFrameBytes = 2;  // around a short element
  const OrderedReader list(tick, value);
  size_t bytes = 7;  // of an empty listpack
  list.walk(list.all().part(0, kMaxPackedBytes / kFrameBytes), false,
            [&](std::string_view, std::string_view element) {
              bytes += element.size() + kFrameBytes;
              return bytes <= kMaxPackedBytes;
            });
  return bytes <= kMaxPackedBytes ? "listpack" : "quicklist";
}

std::string_view stream_encoding(Tick&, const StoredValue&) { return "stream"; }

std::string_view document_encoding(Tick&, const StoredValue&) { return "raw"; }

// --- Exports ---------------------------------------------------------------------------------------

// A string, or the state of a joinable row.
void export_text(Tick& tick, const StoredValue& value, const ExportVisitor& visit) {
  DigitsBuffer digits;
  visit({.value = has_parts(value.row) ? StringReader(tick, value).all()
                                       : string_value(value.row, &digits)});
}

void export_named(Tick& tick, const StoredValue& value, const ExportVisitor& visit) {
  DigitsBuffer digits;
  bool goes_on = true;
  CollectionReader(tick, value).for_each([&](std::string_view name, const RowView& element) {
    goes_on = goes_on && visit(export_element(value.row.kind, name, element, &digits));
  });
}

void export_by_score(Tick& tick, const StoredValue& value, const ExportVisitor& visit) {
  const OrderedReader members(tick, value);
  members.walk(members.all(), false, [&](std::string_view name, std::string_view score) {
    return visit({.name = name, .score = decode_score(score)});
  });
}

void export_list(Tick& tick, const StoredValue& value, const ExportVisitor& visit) {
  const OrderedReader list(tick, value);
  list.walk(list.all(), false,
            [&](std::string_view, std::string_view element) { return visit({.name = element}); });
}

void export_entries(Tick& tick, const StoredValue& value, const ExportVisitor& visit) {
  bool goes_on = true;
  StreamReader(tick, value).walk({}, UINT64_MAX, false, [&](TaggedId at, std::string_view fields) {
    goes_on = goes_on && visit({.value = fields, .id = at.id});
  });
}

void export_document(Tick& tick, const StoredValue& value, const ExportVisitor& visit) {
  visit({.value = DocumentReader(tick, value).text()});
}

// --- Imports ---------------------------------------------------------------------------------------

// A string, or the state of a joinable row.
Status import_text(Tick& tick, const ImportTarget& to, const ValueContent& content) {
  assert(!to.appends);
  if (layout_of(to.kind) != Layout::kJoinable) {
    tick.put(to.db, to.key, RowKind::kString, content.text, to.expires_at_ms);
    return {};
  }
  tick.erase(to.db, to.key);  // or other nodes would join the new state with the old one
  write_state(tick, to.db, to.key, to.kind, content.text);
  if (to.expires_at_ms != 0) tick.set_expiry(to.db, to.key, to.expires_at_ms);
  return {};
}

Status import_named(Tick& tick, const ImportTarget& to, const ValueContent& content) {
  std::deque<std::string> scores;
  std::vector<ElementChange> changes;
  changes.reserve(content.elements.size());
  for (const ValueElement& element : content.elements) {
    ElementChange& change = changes.emplace_back();
    change.name = element.name;
    change.value =
        has_scores(to.kind) ? scores.emplace_back(encode_score(element.score)) : element.value;
    change.expires_at_ms = element.expires_at_ms;
  }
  if (to.appends) {
    tick.change_elements(to.db, to.key, to.kind, changes);
  } else {
    tick.put_elements(to.db, to.key, to.kind, changes, to.expires_at_ms);
  }
  return {};
}

Status import_list(Tick& tick, const ImportTarget& to, const ValueContent& content) {
  assert(to.kind == RowKind::kList);
  std::vector<std::string_view> values;
  values.reserve(content.elements.size());
  for (const ValueElement& element : content.elements) values.push_back(element.name);
  if (to.appends) {
    List(tick, to.db, to.key).push(ListEnd::kRight, values);
  } else {
    put_list(tick, to.db, to.key, values, to.expires_at_ms);
  }
  return {};
}

Status import_stream(Tick& tick, const ImportTarget& to, const ValueContent& content) {
  assert(to.kind == RowKind::kStream);
  if (to.appends) return append_stream(tick, to.db, to.key, content.stream);
  StreamImporter(tick, to.db, to.key, to.expires_at_ms).finish(content.stream);
  return {};
}

Status import_document(Tick& tick, const ImportTarget& to, const ValueContent& content) {
  assert(!to.appends);
  const Result<JsonValue> root = parse_json(content.text);
  if (root.ok()) put_document(tick, to.db, to.key, *root, to.expires_at_ms);
  return root.status();
}

// --- The entries -----------------------------------------------------------------------------------

// nullopt: no live key has a first row of that kind.
std::optional<ValueType> find_type(RowKind kind) {
  switch (kind) {
    case RowKind::kString:
    case RowKind::kCounter:
    case RowKind::kScoreCounter:
    case RowKind::kLongString:
    case RowKind::kSketch:
      return ValueType{"string", ValueShape::kString, string_encoding, export_text, import_text};
    case RowKind::kHash:
      return ValueType{"hash", ValueShape::kHash, hash_encoding, export_named, import_named};
    case RowKind::kSet:
      return ValueType{"set", ValueShape::kSet, set_encoding, export_named, import_named};
    case RowKind::kSortedSet:
      return ValueType{"zset", ValueShape::kSortedSet, sorted_set_encoding, export_by_score,
                       import_named};
    case RowKind::kList:
      return ValueType{"list", ValueShape::kList, list_encoding, export_list, import_list};
    case RowKind::kStream:
      return ValueType{"stream", ValueShape::kStream, stream_encoding, export_entries,
                       import_stream};
    case RowKind::kJson:
      return ValueType{kJsonTypeName, ValueShape::kJson, document_encoding, export_document,
                       import_document};
    case RowKind::kTombstone:
    case RowKind::kPiece:
      break;
  }
  return std::nullopt;
}

// --- For all types ---------------------------------------------------------------------------------

// The first kind of the content's type. Errors as check_content().
Result<RowKind> kind_for(const ValueContent& content) {
  const auto expires = [](const ValueElement& element) { return element.expires_at_ms != 0; };
  for (size_t number = 0; number < kKindEntries.size(); ++number) {
    const auto kind = static_cast<RowKind>(number);
    const std::optional<ValueType> type = find_type(kind);
    if (!type || type->shape != content.type) continue;
    if (content.own_type != (type->is_own ? type->name : "")) continue;
    const KindEntry& entry = kind_entry(kind);
    if ((entry.join != nullptr && !entry.join->check(content.text).ok()) ||
        (!entry.elements_expire && std::ranges::any_of(content.elements, expires))) {
      return Status::invalid_argument("Bad data format");
    }
    return kind;
  }
  return Status::invalid_argument("the payload holds a value of a type that is not supported");
}

ValueContent collect(Tick& tick, const StoredValue& value,
                     decltype(export_unsorted)& export_elements, size_t piece_bytes,
                     const std::function<void(const ValueContent&)>& take) {
  const ValueType type = type_of(value.row.kind);
  PieceCollector pieces(type, piece_bytes, take);
  if (type.shape == ValueShape::kStream) {
    ValueContent whole = std::move(pieces).finish();
    whole.stream = StreamReader(tick, value).content();
    return whole;
  }
  export_elements(tick, value, [&](const ExportedElement& element) {
    if (piece_bytes == SIZE_MAX) {
      add_rewritten_input(element.name);
      if (!take_element_copy(element.name.size() + element.value.size())) return false;
    }
    pieces.add(element);
    return true;
  });
  return std::move(pieces).finish();
}

}  // namespace

ValueType type_of(RowKind kind) {
  const std::optional<ValueType> type = find_type(kind);
  assert(type.has_value());
  return *type;
}

std::string_view type_name(RowKind kind) {
  const std::optional<ValueType> type = find_type(kind);
  return type ? type->name : "none";
}

void export_unsorted(Tick& tick, const StoredValue& value, const ExportVisitor& visit) {
  if (has_scores(value.row.kind)) return export_named(tick, value, visit);
  type_of(value.row.kind).export_elements(tick, value, visit);
}

ExportedElement export_element(RowKind collection, std::string_view name, const RowView& element,
                               DigitsBuffer* digits) {
  assert(is_collection(collection) && !is_sequence(collection));
  if (has_scores(collection)) return {.name = name, .score = decode_score(element.payload)};
  return {name, string_value(element, digits), element.expires_at_ms};
}

ValueContent export_value(Tick& tick, const StoredValue& value, size_t piece_bytes,
                          const std::function<void(const ValueContent&)>& take) {
  return collect(tick, value, type_of(value.row.kind).export_elements, piece_bytes, take);
}

Status check_content(const ValueContent& content) {
  const Status known = kind_for(content).status();
  const RequestBudget::Frame tree(RequestBudget::current());
  return known.ok() && content.type == ValueShape::kJson ? parse_json(content.text).status()
                                                         : known;
}

Status import_value(Tick& tick, uint16_t db, std::string_view key, const ValueContent& content,
                    uint64_t expires_at_ms) {
  const Result<RowKind> kind = kind_for(content);
  if (!kind.ok()) return kind.status();
  if (!is_collection(*kind) && !tick.long_command().allow_other_write()) return {};
  return type_of(*kind).import_content(tick, {db, key, *kind, expires_at_ms}, content);
}

ValueImporter::ValueImporter(Tick& tick, uint16_t db, std::string_view key, uint64_t expires_at_ms)
    : tick_(tick), db_(db), key_(key), expires_at_ms_(expires_at_ms) {}

ValueImporter::~ValueImporter() = default;

void ValueImporter::add(const ValueContent& piece) {
  if (piece.type != ValueShape::kStream) {
    (void)write_piece(piece);  // the last piece has the same error
    return;
  }
  if (stream_ == nullptr)
    stream_ = std::make_unique<StreamImporter>(tick_, db_, key_, expires_at_ms_);
  stream_->add(piece.stream.entries);
}

Status ValueImporter::finish(const ValueContent& piece) {
  if (stream_ == nullptr) return write_piece(piece);
  stream_->finish(piece.stream);
  return {};
}

Status ValueImporter::write_piece(const ValueContent& piece) {
  if (!std::exchange(has_begun_, true))
    return import_value(tick_, db_, key_, piece, expires_at_ms_);
  const Result<RowKind> kind = kind_for(piece);
  if (!kind.ok() || piece.is_empty()) return kind.status();
  return type_of(*kind).import_content(tick_, {db_, key_, *kind, 0, /*appends=*/true}, piece);
}

Status append_value(Tick& tick, uint16_t db, std::string_view key, const ValueContent& piece) {
  const Result<RowKind> kind = kind_for(piece);
  if (!kind.ok()) return kind.status();
  const std::optional<RowView> row = tick.get(db, key);
  if (is_text(piece.type) || (row && row->kind != *kind))
    return Status::invalid_argument("only a collection of the key's type can be appended");
  if (piece.is_empty()) return {};
  return type_of(*kind).import_content(tick, {db, key, *kind, 0, /*appends=*/true}, piece);
}

Status copy_value(Tick& tick, const StoredValue& value, uint16_t db, std::string_view key) {
  const RowView& row = value.row;
  if (!is_collection(row.kind) && !tick.long_command().allow_other_write()) return {};
  if (row.kind == RowKind::kLongString) {
    put_sparse(tick, db, key, StringReader(tick, value).read_sparse(), row.expires_at_ms);
    return {};
  }
  if (is_string(row)) {  // saves one copy of its bytes
    tick.put(db, key, RowKind::kString, StringReader(tick, value).all(), row.expires_at_ms);
    return {};
  }
  const uint64_t parts = part_count(tick, value);
  if (!tick.long_command().allow_write(parts, 0)) return {};
  const bool spools = tick.long_command().spool() != nullptr;
  if (!spools && parts > kMostElementsAtOnce) return too_large_collection();
  if (spools) tick.long_command().spool()->note_copy(value.physical_db, value.key);
  if (spools && row.kind == RowKind::kStream) {
    copy_stream(tick, value, db, key);
    return {};
  }
  ValueImporter importer(tick, db, key, key_expiry(row));
  const size_t piece_bytes = spools ? ValueImporter::kPieceBytes : SIZE_MAX;
  return importer.finish(collect(tick, value, export_unsorted, piece_bytes,
                                 [&](const ValueContent& piece) { importer.add(piece); }));
}

}  // namespace syntropy
