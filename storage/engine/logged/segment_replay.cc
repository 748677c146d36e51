#include "storage/engine/logged/segment_replay.h"

#include <xxhash.h>

#include <cassert>
#include <utility>

#include "storage/base/prefetch.h"
#include "storage/engine/wal/patch_chain.h"

namespace syntropy {
namespace {

// Slots, entries and rows lie far apart. The processor fetches them so many changes ahead.
constexpr size_t kReplayAhead = 8;

// The new value, or nothing if `block` has taken it. `is_private`: nobody else can see the block.
RowRef replaced_value(const RowBlock& block, std::string_view value, bool is_private) {
  if (!is_private || block.value_bytes() != value.size())
    return RowBlock::make(block.hash(), block.key(), value);
  value.copy(block.draft(), value.size());
  return {};
}

// The same for splices, which fit the value.
RowRef spliced_value(const RowBlock& block, Splices splices, bool is_private) {
  const size_t bytes = block.value_bytes();
  if (is_private && spliced_bytes(bytes, splices) == bytes && cheapest_slide(bytes, splices) == 0) {
    splice_in_place(block.draft(), bytes, splices);
    return {};
  }
  const RowRef partial = block.make_partial(splices);
  if (!is_private || !block.fits(*partial.get())) return partial->make_whole();
  block.take_value_of(*partial.get());
  return {};
}

bool may_splice(const RowRef& row, Splices splices) {
  return row && fits_value(splices, row->value_bytes()) &&
         spliced_bytes(row->value_bytes(), splices) <= UINT32_MAX;
}

}  // namespace

bool SegmentReplay::describe(std::span<const LoggedChange> changes,
                             std::vector<CommitChange>* out) const {
  out->clear();
  // This is the first visit of the entries, so the processor fetches all of them at once.
  for (const LoggedChange& change : changes) {
    if (!change.is_first() && change.number < keys()) prefetch_line(&entry(change.number));
  }
  std::vector<std::string_view> named;  // by this commit
  for (const LoggedChange& change : changes) {
    if (change.is_first()) named.push_back(change.key);
    const size_t count = keys() + named.size();
    const auto number = change.is_first() ? static_cast<uint32_t>(count - 1) : change.number;
    if (number >= count) return false;
    const std::string_view key = number < keys() ? entry(number).key() : named[number - keys()];
    out->push_back({key, number, change.is_first(), change.erases()});
  }
  return true;
}

bool SegmentReplay::apply(std::span<const LoggedChange> changes, uint64_t sequence,
                          std::span<const uint64_t> snapshots) {
  for (size_t i = 0; i < changes.size(); ++i) {
    prefetch(changes, i);
    const bool fits = changes[i].is_first() ? add_key(changes[i], sequence)
                                            : change_key(changes[i], sequence, snapshots);
    if (!fits) return false;
  }
  return true;
}

void SegmentReplay::complete_chains(std::span<const LoggedChange> changes) {
  for (const LoggedChange& change : changes) {
    if (change.kind != ChangeKind::kChainNew || !is_well_formed_chain(change.value)) continue;
    DirtyEntry* const entry = table_->find(change.hash, change.key);
    if (entry == nullptr || entry->newest.is_chain == 0) continue;
    table_->set(*entry,
                {.row = RowBlock::make(change.hash, change.key, change.value),
                 .sequence = entry->newest.sequence,
                 .is_chain = 1},
                {});
  }
}

void SegmentReplay::prefetch(std::span<const LoggedChange> changes, size_t at) const {
  const auto entry_at = [&](size_t i) -> const DirtyEntry* {
    const bool is_named =
        i < changes.size() && !changes[i].is_first() && changes[i].number < keys();
    return is_named ? &entry(changes[i].number) : nullptr;
  };
  prefetch_line(entry_at(at + 2 * kReplayAhead));
  const size_t next = at + kReplayAhead;
  if (const DirtyEntry* const named = entry_at(next); named != nullptr && named->newest.row) {
    const char* const block = reinterpret_cast<const char*>(named->newest.row.get());
    for (const size_t offset : {0U, 64U, 128U}) prefetch_line(block + offset);
  } else if (next < changes.size() && changes[next].is_first()) {
    table_->prefetch_slot(changes[next].hash);
  }
}

bool SegmentReplay::add_key(const LoggedChange& change, uint64_t sequence) {
  const bool is_chain = change.kind == ChangeKind::kChainNew;
  if (is_chain && !is_well_formed_chain(change.value)) return false;
  const size_t number = keys();
  DirtyEntry& entry = table_->find_or_add(change.hash, change.key);
  if (entry.number != number) return false;  // the segment has named the key before
  entry.was_absent = change.was_absent ? 1 : 0;
  table_->set(
      entry,
      {.row = change.erases() ? RowRef() : RowBlock::make(change.hash, change.key, change.value),
       .sequence = sequence,
       .is_chain = is_chain ? 1U : 0U},
      {});
  return true;
}

bool SegmentReplay::change_key(const LoggedChange& change, uint64_t sequence,
                               std::span<const uint64_t> snapshots) {
  if (change.number >= keys()) return false;
  DirtyEntry& entry = table_->entry(change.number);
  const RowRef& row = entry.newest.row;
  const bool is_in_snapshot = !snapshots.empty() && snapshots.back() >= entry.newest.sequence;
  // The table counts the size of a chain's base, so a chain is always replaced.
  const bool is_private =
      row && row->has_one_reference() && !is_in_snapshot && entry.newest.is_chain == 0;
  DirtyVersion version{.sequence = sequence};
  if (change.kind == ChangeKind::kPatch) {
    if (!may_splice(row, change.splices)) return false;
    version.row = spliced_value(*row.get(), change.splices, is_private);
    version.is_chain = entry.newest.is_chain;
    if (version.is_chain != 0 && !is_well_formed_chain(version.row->value())) return false;
  } else if (change.kind == ChangeKind::kPut) {
    const std::string_view key = entry.key();
    version.row = row ? replaced_value(*row.get(), change.value, is_private)
                      : RowBlock::make(XXH3_64bits(key.data(), key.size()), key, change.value);
  }
  if (version.row || change.erases()) {
    table_->set(entry, std::move(version), snapshots);
  } else {
    assert(sequence >= entry.newest.sequence);
    entry.newest.sequence = sequence;
  }
  return true;
}

}  // namespace syntropy
