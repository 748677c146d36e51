#include "tests/simulation/inherited_values.h"

#include <optional>
#include <utility>

#include "storage/base/slot.h"
#include "storage/types/collection_reader.h"

namespace syntropy::testing {
namespace {

constexpr uint64_t kInheritedPairs = 20;  // of a stream and a hash
constexpr uint64_t kInheritedFields = 20;
constexpr int kStandaloneRequests = 30;  // for each stream

std::string inherited_stream(uint64_t number) { return "old stream " + std::to_string(number); }
std::string inherited_hash(uint64_t number) { return "old hash " + std::to_string(number); }

void change_field(Tick& tick, std::string_view key, std::string_view name, bool removes) {
  ElementChange change{name, removes ? ElementChange::What::kRemove : ElementChange::What::kPut,
                       "value"};
  tick.change_elements(0, key, RowKind::kHash, {&change, 1});
}

}  // namespace

void InheritedValues::write_standalone() {
  world_.node(0).live_standalone([this](Tick& tick) {
    for (uint64_t number = 0; number < kInheritedPairs; ++number) write_values(tick, number);
  });
}

void InheritedValues::write_values(Tick& tick, uint64_t number) {
  const std::string stream = inherited_stream(number);
  const std::string hash = inherited_hash(number);
  for (int i = 0; i < kStandaloneRequests; ++i) streams_.request_standalone(tick, stream);
  for (uint64_t i = 0; i < kInheritedFields; ++i) {
    const std::string& name = hashes_[hash].present.emplace(std::to_string(i), 0).first->first;
    change_field(tick, hash, name, /*removes=*/false);
  }
  for (const std::string& key : {stream, hash}) {
    const std::optional<RowView> row = tick.get(0, key);
    if (!row || is_spread(*row)) world_.fail(key + " is not one row");
  }
}

void InheritedValues::request() {
  if (began_ == 0) began_ = world_.now();
  const uint64_t newest = (world_.now() - began_) * kInheritedPairs / world_.options().trouble_ms;
  const uint64_t number = (newest + random_.below(2)) % kInheritedPairs;
  const bool is_stream = !random_.one_in(3);
  const std::string key = is_stream ? inherited_stream(number) : inherited_hash(number);
  const std::optional<Admitted> admitted = admit_anywhere(world_, key);
  if (admitted && (is_stream ? streams_.request(*admitted, key) : change_hash(*admitted, key)))
    world_.observer().served(*admitted->node, slot_of(key));
}

// Removes a field from the standalone time, or adds a new one. True when it wrote something.
bool InheritedValues::change_hash(const Admitted& admitted, const std::string& key) {
  const bool removes = random_.one_in(2);
  const std::string name =
      std::to_string(removes ? random_.below(kInheritedFields) : kInheritedFields + added_++);
  Fields& fields = hashes_[key];
  fields.present.erase(name);
  bool wrote = false;
  const Status done = execute_admitted(admitted, [&](Tick& tick) {
    change_field(tick, key, name, removes);
    wrote = tick.pending_bytes() != 0;
  });
  if (!done.ok() || !wrote) return false;
  when_released(*admitted.node, /*wrote=*/true, admitted.guarantee,
                [&known = removes ? fields.removed : fields.present, name, at = world_.now()] {
                  known[name] = at;
                });
  return true;
}

void InheritedValues::check() {
  for (const auto& [key, fields] : hashes_) {
    Tick tick(world_.owner_of(slot_of(key)).keyspace());
    tick.begin_command(0, ReadTier::kDisk);
    const CollectionReader hash(tick, 0, key, RowKind::kHash);
    for (const auto& [name, at] : fields.present) {
      if (!hash.contains(name))
        world_.report_loss(key, at, "field " + name + " of " + key + " is lost");
    }
    for (const auto& [name, at] : fields.removed) {
      if (hash.contains(name))
        world_.report_loss(key, at, "field " + name + " of " + key + " is back");
    }
  }
}

}  // namespace syntropy::testing
