// DocumentNode: one value of a stored JSON document. It reads only as much of the document as it is asked for.
//
//   1. A value begins as what the text of its parent has there, or as the text of its kItem element. Its own
//      deletion hides that, and its own set replaces it.
//   2. Then a number gets its sum, an array its items (item_order.h), and an object its members. Items and members
//      are values by these same rules.
//   3. Writes that were made apart can leave elements that don't fit the value's type, or that have no value. Such
//      a path is *contested*. The type with the latest write shows, and begins empty if the value has another.
//   4. The root and an item are never absent. If another site has deleted their value, they are empty objects.
//   5. A long value that lacks runs can't be read while they may still come. Afterwards it is empty: a site
//      had only some of its runs when it deleted the key.
//
// Time decides nothing else. A write removes the elements below it, so those that are left are newer or unseen.
//
// Failures are those of the ElementTable. An ill-formed element fails the tick.
//
// Thread safety: as the tick.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/json/document_elements.h"
#include "storage/types/json/element_table.h"
#include "storage/types/json/item_order.h"

namespace syntropy {

/// A sum or an increment of this size is written as a set, so that no sum leaves 64 bits.
inline constexpr int64_t kMaxJsonSum = int64_t{1} << 62;

class DocumentNode {
 public:
  /// What has given the value its type.
  enum class Contest : uint8_t { kNone, kOwnValue, kAdditions };

  /// The root. `table` must outlive this, and a node must outlive its children.
  explicit DocumentNode(ElementTable& table);
  DocumentNode(const DocumentNode&) = delete;
  DocumentNode& operator=(const DocumentNode&) = delete;

  JsonShape shape() const { return shape_of_text(text_); }
  /// The number of items or members; 0 for any other value. It may stop counting at `enough`. An object looks at
  /// each member that was written since the object was set.
  uint64_t size(uint64_t enough = UINT64_MAX);
  /// Of an object. Its shape is kAbsent if there is no such member.
  std::unique_ptr<DocumentNode> member(std::string_view name);
  /// Of an array. `index` is below size().
  std::unique_ptr<DocumentNode> item(uint64_t index);
  /// The place of item(index).
  std::string place_at(uint64_t index) { return item_order().at(index).place; }

  /// The compact JSON text of a value that is not absent. It is not checked.
  std::string json();
  /// The value, which is not absent, with all within it.
  JsonValue read();

  // --- how the value is stored -------------------------------------------------------------------

  /// Null: it is the root.
  DocumentNode* parent() const { return parent_; }
  /// As in the names of elements.
  const std::string& path() const { return path_; }
  /// How many arrays and objects enclose it.
  size_t depth() const { return depth_; }
  /// The elements at and below its path, from the form `from` on, before `to`.
  RankRange ranks(ElementForm from = ElementForm::kDeletion,
                  ElementForm to = ElementForm::kEnd) const {
    return {bounds_.at(static_cast<size_t>(from)), bounds_.at(static_cast<size_t>(to))};
  }
  Contest contest() const { return contest_; }
  /// SetElement::born of its own set; 0 without one.
  HlcStamp born() const { return born_; }
  /// Whether the text of its parent has a value at this path.
  bool is_in_parent_text() const { return is_in_parent_text_; }
  /// Empty unless it is an item.
  std::string_view place() const;
  /// The value of its kItem element. Unset: it has none.
  std::optional<std::string_view> item_value() const { return item_value_; }
  /// Whether the number's sum has reached kMaxJsonSum, or the number an end of 64 bits.
  bool has_full_sum();
  /// The bytes of its text that are not in runs.
  size_t inline_bytes() const { return is_reference(text_) ? 0 : text_.size(); }
  /// How many items of an array's text have a removal, at most.
  uint64_t removal_count() const { return ranks_of(ElementForm::kRemoval).size(); }

 private:
  struct ChangedMember;
  struct Sum {
    JsonValue number;
    bool is_full = false;
  };

  DocumentNode(DocumentNode& parent, PathStep step, std::string_view parent_text,
               std::optional<std::string_view> item_value, std::optional<RankRange> ranks = {});

  RankRange ranks_of(ElementForm form) const {
    return ranks(form, static_cast<ElementForm>(static_cast<char>(form) + 1));
  }
  bool has(ElementForm form) const { return ranks_of(form).size() != 0; }
  std::string_view value_of(ElementForm form) const;
  void open(RankRange all);
  void find_bounds(RankRange all);
  void settle_contest();
  HlcStamp stamp_of_text() const;
  HlcStamp latest_write(ElementForm form) const;
  StoredText& stored_text();
  void check_stored_text();
  ItemOrder& item_order();
  std::string_view text_of_item(std::string_view place);
  Sum apply_sum();
  bool take_changed_member(RankRange* rest, ChangedMember* member);

  void print(std::string* out);
  void print_items(std::string* out);
  void print_members(std::string* out);

  ElementTable& table_;
  DocumentNode* const parent_ = nullptr;
  std::string path_;
  const size_t depth_ = 0;
  size_t place_bytes_ = 0;  // at the end of the path; 0: it is no item
  std::array<uint64_t, static_cast<size_t>(ElementForm::kEnd) + 1>
      bounds_{};  // where each form begins

  std::string_view text_;                  // by rules 1, 3 and 4; empty: the value is absent
  const DocumentNode* set_by_ = nullptr;   // the node whose set has that text; null: no set has it
  std::optional<StoredText> stored_text_;  // of text_, made when it is first needed
  std::optional<ItemOrder> item_order_;    // of an array, likewise
  std::optional<std::string_view> item_value_;
  HlcStamp born_ = 0;
  bool is_in_parent_text_ = false;
  Contest contest_ = Contest::kNone;
};

}  // namespace syntropy
