// The text of a JSON value as a document stores it: compact JSON, in which each long value is a *reference* to its
// *runs*. The runs are elements at the path of that value (document_elements.h). So a read of one member or item
// takes one run, and a write that replaces a long value removes its bytes.
//
//   reference        := 01 ("a" | "o" | "s") id:16 children:8 runs:8           hexadecimal digits
//   run of an array  := first "," count ("," text)*         `count` items in their order, from the index `first` on
//   run of an object := [member ("," member)*]              those whose XXH3-64 of `name`, modulo `runs`, is its number
//   member           := position "," name ":" text          `name` has its quotes and escapes
//   run of a string  := the JSON string                     there is one
//
// `first`, `count` and `position` are decimal. `id` is XXH3-64 of the value's JSON text. A run never changes, and
// its name has the id. So the runs of two sets that were made apart never mix, unless they are equal.
//
// Check vector: with a limit of 8 bytes, "1234567" is 01 and "s0d5d0dd338e7fb310000000000000001".
//
// Work and memory are taken from the current RequestBudget. Once that is exceeded, results are incomplete.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace syntropy {

enum class JsonShape : uint8_t { kAbsent, kNumber, kArray, kObject, kOther };

/// Of a stored text. An empty one is kAbsent.
JsonShape shape_of_text(std::string_view text);
bool is_reference(std::string_view text);
/// Whether the text or the run is a reference, or holds one.
bool has_references(std::string_view text);
/// For people: each reference becomes "...".
std::string describe_stored_text(std::string_view text);
/// A member's name as a text has it.
std::string quote_member_name(std::string_view name);

struct SplitText {
  struct Run {
    std::string name;  // without the path of the whole value
    std::string value;
  };

  std::string text;
  std::vector<Run> runs;
};

/// Moves each string, array and object of compact JSON into runs if it has more than `max_bytes`, inner ones first.
SplitText split_text(std::string json, size_t max_bytes);

/// Finds the children of one stored value. Views are valid as long as the text and the runs.
class StoredText {
 public:
  /// The value of the element with that name. Unset: there is none.
  using RunFinder = std::function<std::optional<std::string_view>(std::string_view name)>;

  struct Member {
    std::string_view quoted_name;
    std::string_view text;
  };
  /// Items that follow each other.
  struct Items {
    uint64_t first = 0;
    uint64_t count = 0;
    std::string_view texts;  // with commas between them
  };

  /// `text` and `find_run` must outlive this. `path`: that of the value.
  StoredText(std::string_view text, std::string_view path, const RunFinder& find_run);

  /// A run was missing, or the text is ill-formed. The results are then incomplete. The texts of strings and
  /// numbers are not checked.
  bool has_failed() const { return has_failed_; }
  /// 0 unless the text is a reference.
  uint32_t run_count() const { return run_count_; }
  /// Of a reference; otherwise XXH3-64 of the text.
  uint64_t id();
  /// The number of members or items.
  uint64_t size();

  /// The JSON text of a value that has no children.
  std::string_view scalar();
  /// Of an object. Empty: it has no such member.
  std::string_view member(std::string_view quoted_name);
  /// All members of an object, in their order.
  std::vector<Member> members();
  /// Of an array. `index` is below size().
  std::string_view item(uint64_t index);
  /// Visits all items of an array, in their order.
  void for_each_run(const std::function<void(const Items&)>& visit);

 private:
  std::string_view take_child_text(std::string_view* texts);
  std::string_view run(uint32_t number);
  Items items_of_run(uint32_t number);
  void find_items(uint64_t index);
  std::string_view inside() const { return text_.substr(1, text_.size() - 2); }

  std::string_view text_;
  const RunFinder* find_run_;
  std::string path_;  // empty unless the text is a reference
  std::optional<uint64_t> id_;
  std::optional<uint64_t> size_;
  uint32_t run_count_ = 0;
  bool has_failed_ = false;

  // So that many lookups cost one pass: the items that were passed in the last run, and all members of a
  // text without runs, once member() was called a few times.
  uint64_t first_item_ = 0;
  std::vector<std::string_view> passed_items_;
  Items later_items_;
  uint32_t member_lookups_ = 0;
  std::unordered_map<std::string_view, std::string_view> members_;
};

/// Takes the first value or name off `texts`, with the comma or colon behind it. A closing bracket
/// behind it stays.
std::string_view take_text(std::string_view* texts);

/// Appends the JSON text of the stored value at `path`. False: as StoredText::has_failed().
bool expand_text(std::string_view text, std::string_view path,
                 const StoredText::RunFinder& find_run, std::string* out);

}  // namespace syntropy
