#include "server/cluster/trees/tree_verifier.h"

#include <algorithm>
#include <bit>
#include <cassert>
#include <set>
#include <utility>

#include "merkle/slot_sums.h"
#include "server/cluster/trees/row_trees.h"
#include "server/cluster/trees/slot_marks.h"
#include "storage/keyspace/large/part_check.h"
#include "storage/keyspace/stored_records.h"
#include "storage/upkeep/mending.h"

namespace syntropy {
namespace {

struct Findings {
  TreeVerdict verdict;
  std::vector<uint64_t> elements;  // that the tree has and the rows don't, or the reverse
};

// Notes the leaves of a slot that differ from the sums of its rows. False: there are some.
bool compare_slot(uint16_t slot, std::span<const Summary> leaves, std::span<const Summary> sums,
                  Findings* found) {
  const unsigned level = kSlotLevel + static_cast<unsigned>(std::countr_zero(leaves.size()));
  bool agrees = true;
  for (size_t i = 0; i < leaves.size(); ++i) {
    if (sums[i] == leaves[i]) continue;
    agrees = false;
    const TreeLeaf leaf{level, uint64_t{slot} * leaves.size() + i};
    found->verdict.wrong_leaves.push_back(leaf);
    auto difference = sums[i].sketch;
    difference ^= leaves[i].sketch;
    const std::optional<Elements> elements = decode_sketch(difference.sums);
    // The sums of many rows often decode by chance, but then to numbers that lie anywhere.
    const auto is_in_leaf = [&](uint64_t number) {
      return node_of(leaf.level, position_of(unscramble(number))) == leaf.index;
    };
    if (!elements || !std::all_of(elements->begin(), elements->end(), is_in_leaf)) {
      ++found->verdict.unnamed_leaves;
      continue;
    }
    for (const uint64_t number : *elements) found->elements.push_back(unscramble(number));
  }
  return agrees;
}

// A row whose own element is among the differing ones is rotten, because the tree doesn't know it. If
// a differing element's position has no such row, a row was lost there.
Status name_wrong_rows(const FrozenRows& rows, Findings* found) {
  std::set<uint64_t> positions;
  for (const uint64_t element : found->elements) positions.insert(position_of(element));
  for (const uint64_t position : positions) {
    bool is_there = false;
    const auto note_if_rotten = [&](const RowMark& mark, std::string_view row_key) {
      if (position_of(mark.element) != position) return;
      if (std::ranges::find(found->elements, mark.element) == found->elements.end()) return;
      is_there = true;
      found->verdict.rotten.emplace_back(row_key);
    };
    const uint16_t slot = slot_of_position(position);
    const Status read = read_slot_marks(rows, {slot, slot}, note_if_rotten).status();
    if (!read.ok()) return read;
    if (!is_there) found->verdict.lost.push_back(position);
  }
  return {};
}

// Fails at a damaged block that no read has met before.
Result<Findings> compare_around_known_damage(RowTrees& trees, const SlotRange& range) {
  assert(ReadAroundDamage::active());
  const Result<RowTrees::FrozenLeaves> frozen = trees.freeze_leaves(range);
  if (!frozen.ok()) return frozen.status();
  std::vector<SlotSums> sums;
  sums.reserve(frozen->slots.size());
  for (const std::vector<Summary>& leaves : frozen->slots)
    sums.emplace_back(static_cast<unsigned>(std::countr_zero(leaves.size())));
  Result<SlotFacts> facts =
      read_slot_marks(frozen->rows, range, [&](const RowMark& mark, std::string_view) {
        sums[slot_of_position(position_of(mark.element)) - range.first].add(mark);
      });
  if (!facts.ok()) return facts.status();
  std::set<uint16_t> miscounted;
  if (trees.keyspace().may_have_parts()) {
    const Status read = check_parts(
        frozen->rows.coverage, range.first, range.last,
        [&](const PartOwner& owner, const std::string&) { miscounted.insert(slot_of(owner.key)); });
    if (!read.ok()) return read;
  }
  // A follower can't commit, and the index records in a damaged file are better fetched than rebuilt.
  Keyspace& keyspace = trees.keyspace();
  const bool may_rebuild = !keyspace.is_follower() && keyspace.engine().damaged_files().empty();
  Findings found;
  found.verdict.rows = facts->rows;
  found.verdict.rotten = std::move(facts->ill_formed);
  for (size_t i = 0; i < sums.size(); ++i) {
    const auto slot = static_cast<uint16_t>(range.first + i);
    const bool has_wrong_index = facts->index_sums[i] != frozen->index_sums[i];
    if (!compare_slot(slot, frozen->slots[i], sums[i].leaves(), &found)) {
      found.verdict.wrong_slots.push_back(slot);
    } else if (has_wrong_index && !may_rebuild) {
      found.verdict.wrong_slots.push_back(slot);
      found.verdict.wrong_indexes.push_back(slot);
    } else if (facts->keys[i] != frozen->keys[i] || has_wrong_index || miscounted.contains(slot)) {
      // If that fails, the next verification finds the slot again.
      if (has_wrong_index || miscounted.contains(slot)) (void)settle_lost_parts(keyspace, slot);
      found.verdict.wrong_slots.push_back(slot);
      trees.rebuild_later(slot);
    }
  }
  const Status named = name_wrong_rows(frozen->rows, &found);
  if (!named.ok()) return named;
  return found;
}

uint64_t count_damaged_places(const Engine& engine) {
  uint64_t places = 0;
  for (const DamagedFile& file : engine.damaged_files()) places += file.places;
  return places;
}

// Upkeep must be paused.
Result<Findings> compare_slots(RowTrees& trees, const SlotRange& range) {
  Result<Findings> found = Findings();
  (void)read_around_damage(trees.keyspace().engine(), [&] {
    found = compare_around_known_damage(trees, range);
    return found.status();
  });
  return found;
}

}  // namespace

Status read_around_damage(const Engine& engine, const std::function<Status()>& read) {
  const ReadAroundDamage around;
  while (true) {
    const uint64_t places = count_damaged_places(engine);
    Status done = read();
    if (done.ok() || count_damaged_places(engine) <= places) return done;
  }
}

Result<TreeVerdict> TreeVerifier::verify(const SlotRange& range) {
  const auto paused = trees_.pause_upkeep();
  Result<Findings> found = compare_slots(trees_, range);
  if (!found.ok()) return found.status();
  return std::move(found->verdict);
}

Status TreeVerifier::mend(const std::string& row_key, std::string_view row_value) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok()) return key.status();
  const Result<RowView> row = decode_row(row_value);
  if (!row.ok()) return row.status();
  const auto paused = trees_.pause_upkeep();
  const ReadAroundDamage around;
  const Result<std::optional<std::string>> present =
      read_record(trees_.keyspace().engine(), row_key);
  if (!present.ok()) return present.status();
  const Result<Findings> found = compare_slots(trees_, {key->slot, key->slot});
  if (!found.ok()) return found.status();
  // A differing element is one that the tree has, unless it is that of the stored row itself.
  const RowMark mark = mark_row(key->slot, key->hash, row_key, row_value);
  const bool differs = std::ranges::find(found->elements, mark.element) != found->elements.end();
  if (!differs || *present == row_value)
    return Status::invalid_argument("no such row is missed here");
  return mend_row(trees_.keyspace(), row_key, *present, row_value);
}

}  // namespace syntropy
