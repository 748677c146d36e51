#include "tests/simulation/reshaping_clients.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>
#include <vector>

#include "storage/base/slot.h"
#include "storage/row/score.h"
#include "storage/types/cardinality.h"
#include "storage/types/collection_reader.h"

namespace syntropy::testing {
namespace {

constexpr RowKind kShapes[] = {RowKind::kHash,  RowKind::kHash,      RowKind::kHash,
                               RowKind::kSet,   RowKind::kSortedSet, RowKind::kString,
                               RowKind::kSketch};
constexpr uint64_t kNames = 9;  // more than a row holds in most runs
constexpr size_t kValueBytes = 60;

}  // namespace

void ReshapingClients::request() {
  const std::string key = kKeys[random_.below(std::size(kKeys))];
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  if (!admitted) return;
  SimNode& node = *admitted->node;
  const Status done =
      execute_admitted(*admitted, [&](Tick& tick) { change(tick, key, node.clock().wall_ms()); });
  if (done.ok()) world_.observer().served(node, slot_of(key));
}

void ReshapingClients::change(Tick& tick, const std::string& key, uint64_t now_ms) {
  if (random_.one_in(12)) return (void)tick.erase(0, key);
  if (random_.one_in(12))
    return (void)tick.set_expiry(0, key, random_.one_in(3) ? 0 : now_ms + 1 + random_.below(300));
  const std::optional<RowView> present = tick.get(0, key);
  const bool begins = !present || random_.one_in(12);
  const RowKind kind = begins ? kShapes[random_.below(std::size(kShapes))] : present->kind;
  if (begins) (void)tick.erase(0, key);
  if (is_collection(kind)) return add_elements(tick, key, kind, begins);
  const std::string value = std::string(kValueBytes, 'v') + std::to_string(random_.below(100));
  if (kind != RowKind::kSketch) return tick.put(0, key, RowKind::kString, value, 0);
  const std::string_view elements[] = {value};
  (void)observe_elements(tick, 0, key, elements);
}

void ReshapingClients::add_elements(Tick& tick, const std::string& key, RowKind kind, bool begins) {
  std::set<std::string> names;
  for (uint64_t count = 1 + random_.below(3); count > 0; --count)
    names.insert(std::to_string(random_.below(kNames)));
  const uint64_t number = random_.below(10);
  const std::string value = kind == RowKind::kHash
                                ? std::string(kValueBytes, 'v') + std::to_string(number)
                                : encode_score(static_cast<double>(number));
  std::vector<ElementChange> changes;
  for (const std::string& name : names) {
    ElementChange& element = changes.emplace_back();
    element.name = name;
    element.what = kind == RowKind::kSet ? ElementChange::What::kAdd : ElementChange::What::kPut;
    if (kind != RowKind::kSet) element.value = value;
  }
  tick.change_elements(0, key, kind, changes);

  std::set<std::string> found;
  CollectionReader(tick, 0, key, kind).for_each([&](std::string_view name, const RowView&) {
    found.emplace(name);
  });
  if (!tick.error().ok()) return;
  if (!std::ranges::includes(found, names))
    world_.fail(key + " lacks an element that was just added");
  if (begins && found != names) world_.fail(key + " has an element from before its deletion");
}

}  // namespace syntropy::testing
