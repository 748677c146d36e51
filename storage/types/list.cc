#include "storage/types/list.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>

namespace syntropy {
namespace {

using What = ElementChange::What;

// Only insertions between the last two insertions, again and again, make places that long.
constexpr size_t kMostPlaceBytes = 48 * kStepBytes;

// New elements at places that continue `stem`.
struct Additions {
  Additions(std::string_view stem, ListEnd end, Version now,
            std::span<const std::string_view> values)
      : changes(values.size()) {
    const size_t bytes = stem.size() + kStepBytes;
    places.resize(values.size() * bytes, boost::container::default_init);
    ByteWriter writer(places.data());
    for (uint32_t i = 0; i < values.size(); ++i) {
      changes[i].name = {writer.end(), bytes};
      writer.write_bytes(stem);
      write_step(&writer, end, now, i);
      changes[i].value = values[i];
      changes[i].is_unique = true;
    }
  }

  std::span<ElementChange> all() { return {changes.data(), changes.size()}; }

  // Most pushes have one element.
  boost::container::small_vector<char, kStepBytes> places;
  boost::container::small_vector<ElementChange, 1> changes;  // point into `places`
};

}  // namespace

uint64_t List::push(ListEnd end, std::span<const std::string_view> values) {
  const uint64_t length = size() + values.size();
  Additions added({}, end, tick().next_version(db(), key()), values);
  change(added.all());
  return length;
}

void List::insert(uint64_t rank, std::string_view value) {
  if (rank == 0 || rank == size()) {
    push(rank == 0 ? ListEnd::kLeft : ListEnd::kRight, {&value, 1});
    return;
  }
  const std::vector<std::string> around = names({rank - 1, rank + 1});
  if (around.size() != 2) return;  // the command will be run again, or fail
  const std::string place = place_between(around[0], around[1], tick().next_version(db(), key()));
  if (place.size() > kMostPlaceBytes)
    return insert_and_flatten(rank, value, place.substr(0, kMostPlaceBytes / 2));
  ElementChange added{place, What::kPut, value};
  change({&added, 1});
}

// All elements whose places continue `stem` get new ones, of one more step.
void List::insert_and_flatten(uint64_t rank, std::string_view value, const std::string& stem) {
  const RankRange below{this->rank(stem + '\0'), this->rank(stem + '\xFF')};
  const std::vector<NamedValue> moved = copy(below);
  if (!tick().store().rows().ok() || moved.size() != below.size()) return;
  std::vector<std::string_view> values;
  values.reserve(moved.size() + 1);
  for (const NamedValue& element : moved) values.push_back(element.value);
  values.insert(values.begin() + static_cast<ptrdiff_t>(std::min(rank - below.from, below.size())),
                value);
  Additions added(stem, ListEnd::kRight, tick().next_version(db(), key()), values);
  for (const NamedValue& element : moved)
    added.changes.push_back({element.name, What::kRemove, {}});
  change(added.all());
}

void List::set(uint64_t rank, std::string_view value) {
  for (const std::string& place : names({rank, rank + 1})) {
    ElementChange changed{place, What::kPut, value};
    change({&changed, 1});
  }
}

void List::trim(RankRange kept) {
  const RankRange others[] = {{0, kept.from}, {kept.to, size()}};
  remove(others);
}

uint64_t List::remove_equal(std::string_view value, uint64_t most, bool from_end) {
  ElementWriter writer(tick(), target());
  walk(all(), from_end, [&](std::string_view place, std::string_view element) {
    return element != value || (writer.remove(place) && writer.count() < most);
  });
  writer.finish();
  return writer.count();
}

void ListWriter::push_back(std::string_view value) {
  place_.clear();
  append_step(&place_, ListEnd::kRight, version_, static_cast<uint32_t>(writer_.count()));
  writer_.put(place_, value);
}

void put_list(Tick& tick, uint16_t db, std::string_view key,
              std::span<const std::string_view> values, uint64_t expires_at_ms) {
  Additions added({}, ListEnd::kRight, tick.next_version(db, key), values);
  tick.put_elements(db, key, RowKind::kList, added.all(), expires_at_ms);
}

}  // namespace syntropy
