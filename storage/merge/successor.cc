#include "storage/merge/successor.h"

#include <algorithm>
#include <string>
#include <utility>

#include "storage/base/coding.h"
#include "storage/row/collection.h"

namespace syntropy {
namespace {

// Goes through the elements of both rows in the order of their names, as merge() does.
class SuccessorCheck {
 public:
  /// `present` is the encoded row of `old_view`, and `row` that of `new_view`. All must outlive this.
  SuccessorCheck(std::string_view present, const CollectionView& old_view, const RowView& row,
                 const CollectionView& new_view)
      : present_(present), old_view_(old_view), row_(row), new_view_(new_view) {
    tally_.living = old_view.living;
    tally_.count = old_view.count;
  }

  /// Whether each element of the new row is well-formed, and is what the merge would keep.
  /// Appends a splice for each element that differs.
  bool check_elements(Succession* found) {
    for (skip_equal_elements(); !olds_.rest().empty() || !news_.rest().empty();
         skip_equal_elements()) {
      const std::string_view old_rest = olds_.rest();
      const std::string_view new_rest = news_.rest();
      if (!check_difference()) return false;
      found->splices.push_back({present_.size() - old_rest.size(),
                                old_rest.size() - olds_.rest().size(),
                                new_rest.substr(0, new_rest.size() - news_.rest().size())});
    }
    return !tally_.may_expire;
  }

  /// After check_elements(): whether the merge would have this encoded head.
  bool check_head(std::string_view head) const {
    CollectionHead joined = join_heads(old_view_.head, new_view_.head);
    boost::container::small_vector<char, 160> room(max_head_bytes(joined),
                                                   boost::container::default_init);
    ByteWriter writer(room.data());
    write_collection_head(&writer, row_.kind, row_.version, std::move(joined), tally_);
    return head == std::string_view(room.data(), writer.end());
  }

 private:
  void skip_equal_elements() {
    if (const auto name = olds_.skip_equal(&news_)) last_name_ = name;
  }

  // Takes the element with the lowest name from the row or rows that have it.
  bool check_difference() {
    ElementView old_element, new_element;
    ElementReader olds = olds_;
    ElementReader news = news_;
    const bool has_old = olds.next(&old_element);
    const bool has_new = news.next(&new_element);
    if (!has_new && !news.rest().empty()) return false;
    const int order = !has_new ? -1 : !has_old ? 1 : old_element.name.compare(new_element.name);
    if (order <= 0) {
      olds_ = olds;
      --tally_.count;
      tally_.living -= old_element.is_tombstone() ? 0 : 1;
    }
    if (order < 0) return new_view_.head.has_seen(old_element.row());

    const size_t new_bytes = news_.rest().size() - news.rest().size();
    news_ = news;
    if (new_bytes != element_bytes(new_element.name, new_element.value)) return false;
    if (last_name_ && *last_name_ >= new_element.name) return false;
    last_name_ = new_element.name;
    const Result<RowView> value = check_element(row_, new_view_.head, new_element);
    if (!value.ok()) return false;
    tally_.add(*value);
    if (order > 0) return !old_view_.head.has_seen(*value);
    joined_.clear();
    join_elements(old_element.row(), old_view_.head, *value, new_view_.head, &joined_);
    return joined_ == new_element.value;
  }

  const std::string_view present_;
  const CollectionView& old_view_;
  const RowView& row_;
  const CollectionView& new_view_;
  ElementReader olds_{old_view_.elements};
  ElementReader news_{new_view_.elements};
  std::optional<std::string_view> last_name_;  // in the new row
  ElementTally tally_;                         // of the new row
  std::string joined_;
};

bool is_plain(const CollectionView& view) { return view.head.spread == 0 && !view.may_expire; }

}  // namespace

std::optional<Succession> find_succession(std::string_view present, std::string_view next) {
  const RowView old_row = *decode_row(present);
  const Result<RowView> row = decode_row(next);
  if (!row.ok() || row->kind != old_row.kind || row->version < old_row.version) return std::nullopt;
  if (kind_entry(row->kind).merges_in_parts) return std::nullopt;
  const Result<CollectionView> old_view = parse_collection(old_row);
  const Result<CollectionView> new_view = parse_collection(*row);
  if (!new_view.ok() || !is_plain(*old_view) || !is_plain(*new_view) ||
      old_view->head.cleared != new_view->head.cleared) {
    return std::nullopt;
  }

  const std::string_view head = next.substr(0, next.size() - new_view->elements.size());
  Succession found;
  found.count = new_view->count;
  found.splices.push_back({0, present.size() - old_view->elements.size(), head});
  SuccessorCheck check(present, *old_view, *row, *new_view);
  if (!check.check_elements(&found) || !check.check_head(head)) return std::nullopt;
  return found;
}

}  // namespace syntropy
