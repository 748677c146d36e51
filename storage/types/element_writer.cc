#include "storage/types/element_writer.h"

#include <algorithm>
#include <vector>

#include "storage/row/library_row.h"
#include "storage/row/spool_records.h"
#include "storage/types/element_budget.h"

namespace syntropy {
namespace {

// Writes the value anew. Its old parts die in constant time, and are swept later.
void keep_other_ranks(Tick& tick, ElementWriter::Target target, const OrderedReader& elements,
                      std::span<const RankRange> ranks, std::span<const ElementChange> others) {
  target.replaces = true;
  target.expires_at_ms = key_expiry(tick.get(target.db, target.key).value_or(RowView{}));
  ElementWriter writer(tick, target);
  const auto keep = [&](std::string_view name, std::string_view value) {
    return std::ranges::count(others, name, &ElementChange::name) != 0 || writer.put(name, value);
  };
  uint64_t from = 0;
  for (const RankRange& gone : ranks) {
    if (gone.size() != 0) elements.walk({std::exchange(from, gone.to), gone.from}, false, keep);
  }
  elements.walk({from, elements.size()}, false, keep);
  for (const ElementChange& change : others) {
    if (change.what != ElementChange::What::kRemove) writer.add(change);
  }
  writer.finish();
}

}  // namespace

ElementWriter::ElementWriter(Tick& tick, const Target& target) : tick_(tick), target_(target) {}

bool ElementWriter::add(const ElementChange& change) {
  constexpr size_t kSpooledAtOnceBytes = size_t{64} << 10;
  if (!tick_.error().ok() || !tick_.long_command().allow_write(++count_, gathered_.size()))
    return false;
  if (tick_.long_command().spool() == nullptr) {
    if (count_ > kFewBudgetElements) add_rewritten_input(change.name);
    if (!take_element_copy(change.name.size() + change.value.size())) return false;
  }
  append_spooled_change(&gathered_, change);
  if (tick_.long_command().spool() != nullptr && gathered_.size() >= kSpooledAtOnceBytes)
    write_gathered();
  return true;
}

void ElementWriter::finish() {
  if (RequestBudget::current().is_exceeded()) return;
  if (!tick_.long_command().is_too_long() && (target_.replaces || !gathered_.empty()))
    write_gathered();
}

void ElementWriter::write_gathered() {
  std::vector<ElementChange> changes;
  if (tick_.long_command().spool() == nullptr) changes.reserve(count_);
  (void)decode_spool_chunk(gathered_, &changes);
  if (std::exchange(target_.replaces, false)) {
    tick_.put_elements(target_.db, target_.key, target_.kind, changes, target_.expires_at_ms);
  } else {
    tick_.change_elements(target_.db, target_.key, target_.kind, changes);
  }
  gathered_.clear();
}

void remove_ranks(Tick& tick, const ElementWriter::Target& target, const OrderedReader& elements,
                  std::span<const RankRange> ranks, std::span<const ElementChange> others) {
  constexpr uint64_t kRemovedPerKept = 4;
  uint64_t removed = 0;
  for (const RankRange& gone : ranks) removed += gone.size();
  // At a linked site, replacing the value would also remove what other sites have yet to send.
  const SharedState& shared = tick.store().shared();
  // A feed gains entries during a spool, and replacing its stream would remove those.
  const bool may_gain = target.db == kLibraryDb && tick.long_command().spool() != nullptr;
  if (!tick.is_linked() && !may_gain && !shared.part_limits.fits_tick(removed, 0) &&
      removed / kRemovedPerKept >= elements.size() - removed) {
    return keep_other_ranks(tick, target, elements, ranks, others);
  }
  if (!tick.long_command().allow_write(removed, 0)) return;
  ElementWriter writer(tick, target);
  // These come first, so that a feed knows its last id while a spool removes its last entries.
  for (const ElementChange& change : others) writer.add(change);
  for (const RankRange& gone : ranks) {
    if (gone.size() == 0) continue;
    elements.walk_names(
        gone, [&](std::string_view name, std::string_view) { return writer.remove(name); });
  }
  writer.finish();
}

}  // namespace syntropy
