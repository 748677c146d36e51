// DocumentEditor: changes values of a document that a DocumentReader has read, and writes the elements that these
// changes amount to (document_elements.h).
//
//   1. To set or delete a member, it removes the elements at and below the member's path, and writes one.
//   2. An appended item is an element. A whole increment changes the number's sum.
//   3. Any other change within an array sets the outermost array, because an index names different items at
//      different sites.
//   4. A deletion below a contested path ends that contest, or another type could show. Any other write there is
//      the latest one, and is of the type that shows.
//
// Invariant: a read afterwards gives exactly the changed tree, whatever was merged before.
//
// Thread safety: as the tick, which has begun to write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/json/json_selection.h"
#include "storage/types/json/document_reader.h"

namespace syntropy {

/// What an operation has done to a value.
struct JsonEdit {
  enum class Kind : uint8_t {
    kNone,
    kSet,        // any change. A value that has become JsonType::kNone is deleted
    kAppend,     // `amount` items, at the end of an array
    kIncrement,  // of an integer, by `amount`
  };

  Kind kind = Kind::kNone;
  int64_t amount = 0;
};

/// Writes a whole document, whatever was at the key. `expires_at_ms` as Tick::put()'s. It writes nothing if
/// the text exceeds the current RequestBudget.
void put_document(Tick& tick, uint16_t db, std::string_view key, const JsonValue& root,
                  uint64_t expires_at_ms);

class DocumentEditor {
 public:
  /// Changes `value`, which is the match with that number. It is JsonType::kNone if it is a new member.
  using Operation = std::function<Result<JsonEdit>(size_t number, JsonValue& value)>;

  /// `reader` has read the document at the key. All arguments must outlive this. `max_bytes`: of all texts
  /// that are written.
  DocumentEditor(Tick& tick, uint16_t db, std::string_view key, const DocumentReader& reader,
                 size_t max_bytes)
      : tick_(tick), db_(db), key_(key), reader_(reader), room_bytes_(max_bytes) {}

  /// Call it once. Applies the operation to each match, to inner ones first, and says whether anything has
  /// changed. `root` is what the reader gave, or anything if the root is the one match.
  /// One match may lie within another one only if that is an array.
  /// The root is never deleted.
  /// After an error nothing is written. Errors are the operation's, and kInvalidArgument: the result is nested
  /// too deep or is too large, or the current RequestBudget is exceeded.
  Result<bool> edit(JsonValue& root, const JsonMatches& matches, const Operation& operation);

 private:
  struct Write {
    std::string name;
    ElementChange::What what = ElementChange::What::kPut;
    std::string value = {};
    int64_t delta = 0;
    bool is_unique = false;
  };

  bool visit(JsonValue& value, bool is_enclosed);
  bool visit_children(JsonValue& value, bool are_enclosed);
  JsonEdit operate(JsonValue& value);
  void note_set(const JsonValue& value, bool is_new);
  void end_contest(DocumentReader::Contest contest);
  void remove_names(ElementForm from, ElementForm to, std::string_view kept = {});
  void note_items(const JsonArray& array, size_t count);
  bool afford(uint64_t steps, uint64_t bytes);
  void add(Write write);
  void append_text(const JsonValue& value, size_t depth, std::string* out);
  void write();

  Tick& tick_;
  const uint16_t db_;
  const std::string_view key_;
  const DocumentReader& reader_;
  size_t room_bytes_;
  RequestBudget& budget_ = RequestBudget::current();

  const Operation* operation_ = nullptr;
  std::vector<std::pair<const JsonValue*, size_t>> matches_;  // with their numbers, by address
  size_t matches_left_ = 0;
  std::string path_;  // of the value at hand, or of the one that encloses it by rule 3
  size_t depth_ = 0;  // steps of that path
  std::vector<Write> writes_;
  size_t deletions_ = 0;        // of members that no array encloses
  bool replaces_root_ = false;  // then `writes_` has the one new element
  Status status_;
};

}  // namespace syntropy
