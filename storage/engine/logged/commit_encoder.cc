#include "storage/engine/logged/commit_encoder.h"

#include <cassert>

#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {
namespace {

// Replaying a change takes about as long as copying so many bytes, and a second is about so many.
constexpr uint64_t kReplayWorkPerChange = 1024;
constexpr uint64_t kReplayWorkPerKey = 1024;  // on top of that of its first change
constexpr uint64_t kMaxReplayWork = uint64_t{6} << 30;

// The directories and order indexes of large values repeat what their rows say. A commit is
// compressed if they make up one part in so many of its bytes. Others gain too little for the time.
constexpr size_t kCompressedPageShare = 8;

const RowBlock& block_of(const DirtyChange& change) {
  return *(change.replacement != nullptr ? change.replacement->current : change.block).get();
}

bool rewrites_long_row(const DirtyChange& change) {
  return change.block->value_bytes() >= RowBlock::kMinPartialBytes &&
         change.prior == PriorValue::kSimilar && is_row_key(change.block->key());
}

}  // namespace

CommitBuilder& CommitEncoder::encode(std::span<const DirtyChange> changes) {
  size_t bytes = 0;
  for (const DirtyChange& change : changes) {
    const RowBlock& block = block_of(change);
    bytes += block.is_partial() ? max_patch_bytes(block.splices())
                                : block.key().size() + block.value_bytes();
    if (change.partial) bytes += max_patch_bytes(change.partial->splices());
  }
  commit_.begin(changes.size(), bytes);
  replay_work_ += changes.size() * kReplayWorkPerChange;
  size_t page_bytes = 0;
  for (const DirtyChange& change : changes) {
    const size_t before = commit_.change_bytes();
    encode(change);
    if (block_of(change).key().starts_with(kPartPagePrefix))
      page_bytes += commit_.change_bytes() - before;
  }
  const size_t plain_bytes = commit_.change_bytes();
  if (compresses_ && page_bytes >= plain_bytes / kCompressedPageShare) commit_.compress();
  saved_bytes_ += plain_bytes - commit_.change_bytes();
  return commit_;
}

void CommitEncoder::encode(const DirtyChange& change) {
  if (const BlockChange* const replacement = change.replacement) {
    encode_patch(replacement->base->log_number(), replacement->base, replacement->current,
                 change.prior);
    return;
  }
  if (change.chained != nullptr) return encode_chain(change);
  DirtyEntry& entry = *change.entry;
  const std::string_view value = change.block->value();
  const bool is_repeated = entry.is_staged != 0;
  entry.is_staged = 1;
  if (entry.newest.sequence == 0 && !is_repeated) {
    replay_work_ += kReplayWorkPerKey;
    if (rewrites_long_row(change)) rewritten_bytes_ += value.size();
    entry.was_absent = change.prior == PriorValue::kAbsent ? 1 : 0;
    change.erases ? commit_.erase_new(entry.key())
                  : commit_.put_new(entry.key(), value, entry.was_absent != 0);
  } else if (change.erases) {
    commit_.erase(entry.number);
  } else if (is_repeated || !entry.newest.row || entry.newest.is_chain != 0) {
    commit_.put(entry.number, value);
  } else {
    const RowRef& before = entry.newest.row;
    const bool has_splices = change.partial && change.partial->spliced_block() == before.get();
    encode_patch(entry.number, before, has_splices ? change.partial : change.block, change.prior);
  }
}

void CommitEncoder::encode_chain(const DirtyChange& change) {
  const DirtyEntry& entry = *change.entry;
  const std::string_view chain = change.block->value();
  assert(entry.newest.sequence == 0 || entry.newest.is_chain != 0);
  if (entry.newest.sequence == 0) {
    replay_work_ += kReplayWorkPerKey;
    return commit_.chain_new(entry.key(), chain);
  }
  const std::string_view before = entry.newest.row->value();
  // The log gets only the bytes that differ: a further patch, unless the chain was folded.
  const Splice whole{0, before.size(), chain};
  commit_.splice(entry.number, before, {&whole, 1});
  replay_work_ += chain.size();  // a replay copies a chain as it grows, and checks it
}

void CommitEncoder::encode_patch(uint32_t number, const RowRef& before, const RowRef& after,
                                 PriorValue prior) {
  if (after->is_partial()) {
    if (commit_.splice(number, before->value(), after->splices()))
      replay_work_ += RowBlock::moved_bytes(before->value_bytes(), after->splices());
  } else if (commit_.replace(number, before->value(), after->value(), patch_search_for(prior))) {
    replay_work_ += after->value_bytes() / 2;
  }
}

CommitBuilder& CommitEncoder::encode_whole(std::span<const DirtyEntry* const> entries) {
  size_t bytes = 0;
  for (const DirtyEntry* entry : entries)
    bytes += entry->key().size() + (entry->newest.row ? entry->newest.row->value().size() : 0);
  commit_.begin(entries.size(), bytes);
  for (const DirtyEntry* entry : entries) {
    const RowRef& row = entry->newest.row;
    if (entry->newest.is_chain != 0) {
      commit_.chain_new(entry->key(), row->value());
    } else {
      row ? commit_.put_new(entry->key(), row->value()) : commit_.erase_new(entry->key());
    }
  }
  return commit_;
}

double CommitEncoder::replay_share() const {
  return static_cast<double>(replay_work_) / static_cast<double>(kMaxReplayWork);
}

}  // namespace syntropy
