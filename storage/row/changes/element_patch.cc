#include "storage/row/changes/element_patch.h"

#include <optional>
#include <string>
#include <utility>

#include "storage/base/compare_short.h"
#include "storage/row/changes/element_splices.h"

namespace syntropy {
namespace {

Status ill_formed_patch(const char* what) {
  return Status::corruption(std::string("element patch: ") + what);
}

bool read_change(ByteReader* changes, ElementView* change) {
  uint32_t name_bytes = 0;
  uint32_t value_bytes = 0;
  return changes->read_varint32(&name_bytes) && changes->read_varint32(&value_bytes) &&
         changes->read_bytes(name_bytes, &change->name) &&
         changes->read_bytes(value_bytes, &change->value);
}

// The elements of a base, with changes in the order of their names.
class PatchedElements {
 public:
  PatchedElements(const RowView& base, const ElementIndex& index)
      : old_(encoded_elements(base)),
        index_(index),
        tally_{.living = living_count(base), .count = element_count(base)} {}

  /// Drops the element of that name, if there is one. A new one may follow.
  void drop(std::string_view name) {
    const std::string_view ahead = reader_.rest();
    if (index_) reader_ = ElementReader(old_.substr(index_.offset(index_.lower_bound(name))));
    const std::optional<std::string_view> dropped = reader_.find(name);
    const size_t passed = ahead.size() - reader_.rest().size();
    splices_.add_old(ahead.substr(0, passed - (dropped ? element_bytes(name, *dropped) : 0)));
    if (!dropped) return;
    --tally_.count;
    if (!ElementView{name, *dropped}.is_tombstone()) --tally_.living;
  }
  void add(const ElementView& element, const RowView& row) {
    splices_.add_new(element.name, element.value);
    tally_.add(row);
  }

  /// It counts all elements, but knows only of the new ones whether they expire.
  const ElementTally& tally() const { return tally_; }
  Splices finish(size_t base_bytes, std::string_view head) {
    splices_.add_old(reader_.rest());
    return splices_.finish(base_bytes - old_.size(), head);
  }

 private:
  const std::string_view old_;
  const ElementIndex& index_;
  ElementReader reader_{old_};
  ElementSplices splices_{old_};
  ElementTally tally_;
};

// Whether the elements that stay pass check_element() under the new head, and none of them has a say in
// that head beyond being counted.
bool keeps_elements_valid(const RowView& base, const RowView& row) {
  return !has_expiring_elements(base) && base.version <= row.version &&
         cleared_of(base) == cleared_of(row);
}

}  // namespace

size_t ElementPatch::bytes() const {
  size_t bytes = head.size();
  for (const ElementPair& element : elements) bytes += element_bytes(element.name, element.after);
  return bytes;
}

void ElementPatch::write(char* room) const {
  ByteWriter writer(room);
  writer.write_bytes(head);
  for (const ElementPair& element : elements) write_element(&writer, element.name, element.after);
}

std::vector<ElementView> changes_of(std::string_view patch) {
  std::vector<ElementView> changes;
  ByteReader reader(encoded_elements(*decode_row(patch)));
  for (ElementView change; read_change(&reader, &change);) changes.push_back(change);
  return changes;
}

Result<EditedCollection> patch_collection(const RowView& base, std::string_view patch,
                                          const RowTaker& take, const ElementIndex& index) {
  const Result<RowView> row = decode_row(patch);
  if (!row.ok()) return row.status();
  if (!may_patch_elements(base, *row)) return ill_formed_patch("it is of another kind of row");
  Result<CollectionView> view = parse_collection(*row);
  if (!view.ok()) return view.status();

  PatchedElements elements(base, index);
  EditedCollection patched{{}, view->living, view->count};
  ElementView change;
  for (ByteReader changes(view->elements); !changes.at_end(); ++patched.changed) {
    const std::string_view last_name = change.name;
    if (!read_change(&changes, &change)) return ill_formed_patch("a change is cut off");
    if (patched.changed != 0 && compare_short(last_name, change.name) >= 0)
      return ill_formed_patch("changes out of order");
    elements.drop(change.name);
    if (change.value.empty()) continue;
    const Result<RowView> element = check_element(*row, view->head, change);
    if (!element.ok()) return element.status();
    elements.add(change, *element);
  }
  if (elements.tally().count != view->count || elements.tally().living != view->living)
    return Status::not_found("element patch: its counts are those of another base");

  const std::string_view head = patch.substr(0, patch.size() - view->elements.size());
  const Splices splices = elements.finish(encoded_bytes(base), head);
  const size_t bytes = spliced_bytes(encoded_bytes(base), splices);
  if (keeps_elements_valid(base, *row)) {
    if (!head_agrees(*row, std::move(*view), elements.tally()))
      return ill_formed_patch("its head and its elements contradict each other");
    if (take && take(bytes, patched, splices)) return patched;
  }
  std::string before;
  encode_row(base, &before);
  patched.row.resize(bytes);
  write_spliced(before, splices, patched.row);
  return patched;
}

}  // namespace syntropy
