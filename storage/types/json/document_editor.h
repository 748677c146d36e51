// DocumentEditor: applies an operation to the values that a DocumentReader has selected, and has the changes
// written (document_writes.h).
//
// Each change is written at its own path, except that a whole value is set anew
//   1. if it is changed twice, or if a value within it is changed too;
//   2. if it is an array of which more than kMaxSingleValues items change, and more than an eighth;
//   3. if it is worn (DocumentReader::is_worn()).
//
// Thread safety: as the tick, which has begun to write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/types/json/document_reader.h"
#include "storage/types/json/document_writes.h"

namespace syntropy {

/// What an operation has done to a value, or wants done to an array.
struct JsonEdit {
  enum class Kind : uint8_t {
    kNone,
    kSet,  // the operation has changed the value. One that has become JsonType::kNone is deleted
    kIncrement,  // the operation has added `amount` to the integer
    // The editor changes the array, which may have come without its items.
    kInsert,  // copies of `items`, at the index `range.from`
    kRemove,  // the items in `range`
    kKeep,    // only the items in `range`
  };

  Kind kind = Kind::kNone;
  int64_t amount = 0;
  RankRange range = {};
  const JsonValue* items = nullptr;  // an array, which outlives the editor
};

class DocumentEditor {
 public:
  /// Changes `value`, which is the match with that number. It is JsonType::kNone if it is a new member.
  using Operation = std::function<Result<JsonEdit>(size_t number, JsonValue& value)>;

  /// `reader` has selected in the document at the key, and was told that an editor follows. Both must outlive
  /// this. `max_bytes`: of all texts that are written.
  DocumentEditor(DocumentReader& reader, uint16_t db, std::string_view key, size_t max_bytes)
      : reader_(reader), writes_(reader.table(), db, key, max_bytes) {}

  /// Call it once. Applies the operation to each match, to inner ones first, and says whether anything has
  /// changed. The matches lie in the reader's sources. One may lie within another one only if that is an array.
  /// The root is never deleted.
  /// After an error nothing is written. Errors are the operation's, and those of DocumentWrites::status().
  Result<bool> edit(const JsonMatches& matches, const Operation& operation);

 private:
  /// From a source to the value at hand.
  struct Step {
    const std::string* member = nullptr;  // null: an item
    size_t index = 0;
    std::unique_ptr<DocumentNode> node = nullptr;  // found when it is first needed
  };

  bool visit(JsonValue& value, bool is_enclosed);
  bool visit_children(JsonValue& value, bool are_enclosed);
  bool has_many_matched_items(const JsonValue& value) const;
  bool holds_match(const JsonValue& value) const;
  JsonEdit operate(JsonValue& value);
  void change_array(JsonValue& value, JsonEdit* edit);
  void write(const JsonValue& value, const JsonEdit& edit);
  DocumentNode& node_at_hand();
  bool ok() const { return status_.ok() && writes_.status().ok() && reader_.table().ok(); }

  DocumentReader& reader_;
  DocumentWrites writes_;
  RequestBudget& budget_ = RequestBudget::current();

  const Operation* operation_ = nullptr;
  std::vector<std::pair<const JsonValue*, size_t>> matches_;  // with their numbers, by address
  size_t matches_left_ = 0;
  DocumentNode* source_ = nullptr;  // that is being visited
  std::vector<Step> steps_;
  Status status_;  // of the operation
};

}  // namespace syntropy
