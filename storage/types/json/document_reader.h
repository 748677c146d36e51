// DocumentReader: the values that a path selects in a stored JSON document, as trees.
//
// It follows the names, indexes and slices at the beginning of the path through the stored document
// (document_node.h). The values that it reaches are the *sources*. It reads those, and selects the rest of the path
// in their trees. So a command costs the size of what it selects or searches, and not that of the document.
//
// Failures are those of the ElementTable. If runs of a long value are missing, the tick fails with kUnavailable.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/json/json_selection.h"
#include "storage/types/json/document_node.h"

namespace syntropy {

/// A path is followed to at most so many values, and a command changes at most so many items of an array
/// one by one, unless they are a small share of it. Beyond that, the whole array is cheaper.
inline constexpr uint64_t kMaxSingleValues = 1024;

class DocumentReader {
 public:
  /// How much of its matches a command needs.
  enum class Extent : uint8_t {
    kWhole,
    /// An array or object may come without its children. size_of() and item_of() still know them.
    kSurface,
  };

  struct Source {
    enum class State : uint8_t { kUnread, kSurface, kWhole };

    std::unique_ptr<DocumentNode> node;
    JsonValue tree = {};
    State state = State::kUnread;
  };

  /// `value` is a document. Valid until the key is written or the command ends. `will_edit`: a
  /// DocumentEditor follows.
  DocumentReader(Tick& tick, const StoredValue& value, bool will_edit = false)
      : table_(tick, value), will_edit_(will_edit) {}
  DocumentReader(const DocumentReader&) = delete;
  DocumentReader& operator=(const DocumentReader&) = delete;

  /// The whole document.
  JsonValue read();
  /// The compact text of the whole document.
  std::string text();
  /// text(), but missing runs don't fail the tick. Unset: some are missing.
  std::optional<std::string> text_if_complete();

  /// The matches of the path. They stay valid while this lives. Errors and `may_take_long` as in select_json().
  Result<JsonMatches> select(const JsonPath& path, Extent extent,
                             const std::function<bool()>& may_take_long = {});

  // --- of the last select() ----------------------------------------------------------------------

  /// The number of items or members of a match.
  uint64_t size_of(const JsonValue& match);
  /// A copy of an item of a match. `index` is below size_of().
  JsonValue item_of(const JsonValue& array, uint64_t index);
  /// Whether a match has come without its children.
  bool lacks_children(const JsonValue& match) const;
  /// Gives such a match all its children.
  void read_children(const JsonValue& match);
  /// Gives such an object those of its members that a merge patch names, at any depth. They are objects,
  /// or else null.
  void read_patched_members(JsonValue& match, const JsonValue& patch);
  /// Those matches that lie within no other one, each once.
  JsonMatches outermost(JsonMatches matches) const;
  /// Whether `targets`, which are outermost(), include all children of the root, and it has some.
  bool are_all_children_of_root(const JsonMatches& targets);

  /// Each once. All are equally deep, so none lies within another one.
  std::span<Source* const> sources() const { return sources_; }
  ElementTable& table() { return table_; }
  /// Whether the next change should write the value anew, because its stored form has become slow.
  bool is_worn(DocumentNode& node) const;

 private:
  Source& root();
  Source* keep(std::unique_ptr<DocumentNode> node);
  bool follow(const JsonSegment& segment, std::vector<Source*>* found);
  bool follow(const JsonSelector& selector, DocumentNode& node, std::vector<Source*>* found);
  void read(Source& source, Extent extent);
  Source* source_without_children(const JsonValue& match) const;

  ElementTable table_;
  const bool will_edit_;
  std::map<std::string_view, Source> kept_;  // by the paths of their nodes
  std::vector<Source*> sources_;             // by address
};

}  // namespace syntropy
