#include <string>
#include <vector>

#include "server/migration/element_changes.h"
#include "storage/base/lineage_id.h"
#include "storage/types/ordered_reader.h"

namespace syntropy {
namespace {

// Redis removes and inserts by value. So a value that no list has marks the place.
const std::string& marker() {
  static const std::string kMarker = [] {
    SeededRandom random(system_seed());
    return LineageId::random(random).hex();
  }();
  return kMarker;
}

struct PlacedElement {
  uint64_t rank;         // in the end
  uint64_t kept_before;  // of the elements that stay
  std::string_view value;
};

void write_removals(std::string_view key, const std::vector<PlacedElement>& removed, uint64_t kept,
                    CommandWriter& out) {
  uint64_t left = 0;
  uint64_t inner = 0;
  uint64_t right = 0;
  for (const PlacedElement& element : removed) {
    if (element.kept_before == 0) {
      ++left;
    } else if (element.kept_before == kept) {
      ++right;
    } else {
      out.add({"LSET", key, std::to_string(left + inner++ + element.kept_before), marker()});
    }
  }
  if (inner != 0) out.add({"LREM", key, std::to_string(inner), marker()});
  if (left != 0) out.add({"LPOP", key, std::to_string(left)});
  if (right != 0) out.add({"RPOP", key, std::to_string(right)});
}

void write_insertions(std::string_view key, const std::vector<PlacedElement>& added,
                      const OrderedReader& list, CommandWriter& out) {
  for (size_t i = added.size(); i-- > 0;) {
    if (added[i].kept_before == 0) out.extend("LPUSH", key, {added[i].value});
  }
  for (const PlacedElement& element : added) {
    if (element.kept_before == list.size() - added.size()) {
      out.extend("RPUSH", key, {element.value});
    } else if (element.kept_before != 0) {
      const std::string index = std::to_string(element.rank - 1);
      out.add({"LSET", key, index, marker()});
      out.add({"LINSERT", key, "AFTER", marker(), element.value});
      for (const NamedValue& left : list.copy(list.all().part(element.rank - 1, 1)))
        out.add({"LSET", key, index, left.value});
    }
  }
}

}  // namespace

bool write_list_changes(Tick& tick, const StoredValue& list, const ChangedElements& changes,
                        CommandWriter& out) {
  const OrderedReader elements(tick, list);
  std::vector<PlacedElement> removed;
  std::vector<PlacedElement> added;
  std::vector<PlacedElement> set;
  for (const auto& [place, change] : changes) {
    const uint64_t rank = elements.rank(place);
    const PlacedElement element{rank, rank - added.size(),
                                change.after.value_or(RowView{}).payload};
    if (change.before) {
      (change.after ? set : removed).push_back(element);
    } else {
      added.push_back(element);
    }
  }
  if (elements.size() <= added.size())
    return false;  // in between it would be gone, with its expiry
  write_removals(list.key, removed, elements.size() - added.size(), out);
  write_insertions(list.key, added, elements, out);
  for (const PlacedElement& element : set)
    out.add({"LSET", list.key, std::to_string(element.rank), element.value});
  return true;
}

}  // namespace syntropy
