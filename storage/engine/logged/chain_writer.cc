#include "storage/engine/logged/chain_writer.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>

#include "storage/base/prefetch.h"
#include "storage/engine/wal/patch_chain.h"
#include "storage/engine/wal/value_patch.h"

namespace syntropy {
namespace {

// A fold reads the whole chain, and may fail. So a chain is folded only each time that its size doubles.
bool is_fold_due(size_t chain_bytes, size_t patch_bytes) {
  constexpr size_t kMinFoldedBytes = 128;
  const size_t grown_bytes = chain_bytes + 1 + patch_bytes;  // each patch has a tag
  return grown_bytes >= kMinFoldedBytes && std::bit_floor(grown_bytes) > chain_bytes;
}

}  // namespace

void ChainWriter::chain(std::span<DirtyChange> changes, const DirtySet& set,
                        const DirtyTable& active, std::optional<uint64_t> room_bytes) {
  candidates_.clear();
  for (DirtyChange& change : changes) {
    if (change.replacement == nullptr || !change.replacement->is_base_kept) continue;
    const RowBlock& base = *change.replacement->base.get();
    if (std::min(base.value_bytes(), change.replacement->current->value_bytes()) < kMinBaseBytes)
      continue;
    if (set.is_of_active_table(base)) {
      if (base.log_number() != kChainedNumber) continue;
    } else if (!room_bytes || !begins_chain(*change.replacement, &*room_bytes)) {
      continue;
    }
    active.prefetch_slot(base.hash());
    candidates_.push_back({&change});
  }
  // Slots, entries and chains lie far apart. The processor fetches those of all candidates at once.
  const auto base_of = [](const Candidate& one) { return one.change->replacement->base.get(); };
  for (const Candidate& one : candidates_) active.prefetch_entry(base_of(one)->hash());
  for (Candidate& one : candidates_) {
    one.entry = active.find(base_of(one)->hash(), base_of(one)->key());
    if (one.entry != nullptr) prefetch_line(one.entry->newest.row.get());
  }
  for (size_t i = 0; i < candidates_.size(); ++i) {
    const DirtyEntry* const next = i + 1 < candidates_.size() ? candidates_[i + 1].entry : nullptr;
    if (next != nullptr && next->newest.row) next->newest.row->prefetch();
    chain(candidates_[i]);
  }
}

// Of a row's first change in the segment. A row that stays whole takes its bytes from the room.
bool ChainWriter::begins_chain(const BlockChange& change, uint64_t* room_bytes) {
  constexpr int kWarmPerCold = 3;
  constexpr int kMaxCredit = 1024;
  const size_t bytes = change.current->value_bytes();
  if (bytes >= kBaseReadBytes) return true;
  if (bytes <= *room_bytes) {
    *room_bytes -= bytes;
    return false;
  }
  credit_ =
      std::clamp(credit_ + (change.is_base_cold ? -kWarmPerCold : 1), -kMaxCredit, kMaxCredit);
  return credit_ > 0;
}

void ChainWriter::chain(const Candidate& candidate) {
  DirtyChange& change = *candidate.change;
  const RowBlock& base = *change.replacement->base.get();
  const DirtyVersion* const newest =
      candidate.entry != nullptr ? &candidate.entry->newest : nullptr;
  // Only the block that the chain's last commit has left is known to continue its last run.
  if (newest != nullptr && (newest->is_chain == 0 || newest->sequence != base.log_sequence()))
    return;
  const size_t max_bytes = std::min(kMaxChainBytes, base.value_bytes() / 2);
  const size_t held_bytes = newest != nullptr ? newest->row->value_bytes() : 0;
  if (held_bytes >= max_bytes) return;
  const std::string_view patch =
      patch_of(*change.replacement, change.prior, max_bytes - held_bytes);
  if (patch.empty()) return;
  chain_.assign(newest != nullptr ? newest->row->value() : std::string_view());
  if (newest == nullptr) {
    begin_chain_run(base.value(), &chain_);
  } else if (is_fold_due(held_bytes, patch.size())) {
    fold_chain_run(base.value(), &chain_);
  }
  add_to_chain_run(patch, &chain_);
  if (chain_.size() > max_bytes) return;
  change.block = RowBlock::make(base.hash(), base.key(), chain_);
  change.chained = std::exchange(change.replacement, nullptr);
}

// Empty if the patch would exceed `max_bytes`.
std::string_view ChainWriter::patch_of(const BlockChange& change, PriorValue prior,
                                       size_t max_bytes) {
  const RowBlock& current = *change.current.get();
  const std::string_view before = change.base->value();
  if (current.is_partial()) {
    const size_t room = max_patch_bytes(current.splices());
    if (room > max_bytes) return {};
    patch_.resize(std::max(patch_.size(), room));
    return {patch_.data(), write_patch(before, current.splices(), patch_.data()).bytes};
  }
  patch_.resize(std::max(patch_.size(), max_bytes));
  const std::optional<WrittenPatch> patch =
      write_patch(before, current.value(), patch_search_for(prior), patch_.data(), max_bytes);
  return {patch_.data(), patch ? patch->bytes : 0};
}

}  // namespace syntropy
