// Types of values, as clients know them: one entry for each, and the one export and import.
//
// A type has one or more kinds of rows (storage/row/kinds.h). Its values travel in a *shape*, which is
// one of Redis' types. DUMP, RESTORE, MIGRATE, COPY, RENAME, SYNC, the feed of a Redis replica, DEBUG
// DIGEST-VALUE and `syntropy restore` know only the shapes. A type that Redis lacks borrows a shape,
// and its name travels with the content.
//
// Reads that fail are handled as in CollectionReader.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "storage/base/value_content.h"
#include "storage/types/stored_value.h"
#include "storage/types/string_value.h"

namespace syntropy {

class StreamImporter;

/// What an export shows at a time: a whole string, an element, or an entry of a stream. Owns nothing.
struct ExportedElement {
  std::string_view name = {};   // as in ValueElement
  std::string_view value = {};  // a string, a field's value, or fields for for_each_entry_field()
  uint64_t expires_at_ms = 0;   // of a field, in Unix time; 0: never
  double score = 0;
  EntryId id = {};  // of a stream's entry

  ValueElement copy() const {
    return {std::string(name), std::string(value), expires_at_ms, score};
  }
};
/// The element is valid during the call. False stops the export.
using ExportVisitor = std::function<bool(const ExportedElement&)>;

/// Where an import writes.
struct ImportTarget {
  uint16_t db = 0;
  std::string_view key;
  RowKind kind = RowKind::kString;
  uint64_t expires_at_ms = 0;  // as Tick::put()'s
  bool appends = false;        // adds to the value, which keeps its expiry, instead of replacing it
};

struct ValueType {
  std::string_view name;  // what TYPE answers
  ValueShape shape;
  /// What Redis would answer to OBJECT ENCODING for the same value freshly set.
  std::string_view (&encoding)(Tick& tick, const StoredValue& value);
  /// Shows all elements, in the type's order. It holds one element in memory at a time.
  void (&export_elements)(Tick& tick, const StoredValue& value, const ExportVisitor& visit);
  /// Writes content that has passed check_content(). Errors as append_value().
  Status (&import_content)(Tick& tick, const ImportTarget& target, const ValueContent& content);
  bool is_own = false;  // Redis lacks it
};

/// Of a kind that a live first row can have.
ValueType type_of(RowKind kind);
/// The name of its type; "none" for a kind that no live first row has.
std::string_view type_name(RowKind kind);

/// As ValueType::export_elements, but doesn't sort by score.
void export_unsorted(Tick& tick, const StoredValue& value, const ExportVisitor& visit);
/// The export of one element of a collection that is no sequence. It may point into `digits`.
ExportedElement export_element(RowKind collection, std::string_view name, const RowView& element,
                               DigitsBuffer* digits);

/// Exports in pieces of about `piece_bytes`: calls `take` with each piece but the last, which it
/// returns. A string, a document or a stream is one piece.
ValueContent export_value(Tick& tick, const StoredValue& value, size_t piece_bytes = SIZE_MAX,
                          const std::function<void(const ValueContent&)>& take = {});

/// kInvalidArgument, with a text for the client: its type is unknown here, or can't hold it.
Status check_content(const ValueContent& content);

/// Writes the content, whatever was at the key. `expires_at_ms` as Tick::put()'s. Errors as
/// check_content(), with nothing written.
Status import_value(Tick& tick, uint16_t db, std::string_view key, const ValueContent& content,
                    uint64_t expires_at_ms);

/// import_value() of a value that may come in pieces. In a tick that spools, a collection then takes
/// little more memory than a piece.
class ValueImporter {
 public:
  /// A good size for a piece, as export_value() counts.
  static constexpr size_t kPieceBytes = size_t{256} << 10;

  /// `tick` and `key` must outlive this.
  ValueImporter(Tick& tick, uint16_t db, std::string_view key, uint64_t expires_at_ms);
  ~ValueImporter();
  ValueImporter(const ValueImporter&) = delete;
  ValueImporter& operator=(const ValueImporter&) = delete;

  /// Each piece of a collection except the last. All are of one type, and no name comes twice. Those of
  /// a stream have only entries, and don't separate twins.
  void add(const ValueContent& piece);
  /// The last piece, or the whole value. Errors as check_content().
  Status finish(const ValueContent& piece);

 private:
  Status write_piece(const ValueContent& piece);

  Tick& tick_;
  const uint16_t db_;
  const std::string_view key_;
  const uint64_t expires_at_ms_;
  bool has_begun_ = false;
  std::unique_ptr<StreamImporter> stream_;  // null until add() gets entries
};

/// Adds a further piece of a collection to the key, which keeps its expiry. An absent key is made.
/// kInvalidArgument, with nothing written: as check_content(), or the piece is a string, the key holds
/// another type, or the entries of a stream don't come behind those that are there.
Status append_value(Tick& tick, uint16_t db, std::string_view key, const ValueContent& piece);

/// Writes the value at another key, with its expiry, whatever was there. Takes time in proportion to
/// its size, and memory too unless the tick spools. kInvalidArgument, and nothing is written: too large
/// for a tick that doesn't (storage/base/limits.h).
Status copy_value(Tick& tick, const StoredValue& value, uint16_t db, std::string_view key);

}  // namespace syntropy
