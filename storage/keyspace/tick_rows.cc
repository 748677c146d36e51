#include "storage/keyspace/tick_rows.h"

#include <xxhash.h>

namespace syntropy {

void TickRows::begin_command(ReadTier tier) {
  tier_ = tier;
  located_.known = false;
  pinned_.clear();
  misses_.clear();
  if (!error_.ok()) error_ = Status();
  touched_uncommitted_ = false;
}

RowRef TickRows::load(uint64_t hash, std::string_view row_key, ReadTier tier, bool* known) {
  RowCache::Lookup cached = cache_.lookup(hash, row_key);
  *known = true;
  if (cached.row || cached.absent) return cached.row;
  const Status read = engine_.get(row_key, tier, &scratch_);
  if (read.ok()) {
    RowRef row = RowBlock::make(hash, row_key, scratch_);
    cache_.fill(row, cached.generation);
    return row;
  }
  if (read.is(StatusCode::kNotFound)) return RowRef();
  // What this node follows says for itself which rows there are, so it goes on where a file is
  // damaged. The row that is replaced there stays in the trees and the counts until the file is mended
  // (RowTrees::mend_leaf()).
  if (read.is(StatusCode::kCorruption) && follows_log_) return RowRef();
  *known = false;
  if (read.is(StatusCode::kIncomplete)) {
    misses_.emplace_back(row_key);
  } else {
    error_ = read;
  }
  return RowRef();
}

RowPlace& TickRows::locate(uint16_t physical_db, std::string_view row_key) {
  RowPlace& at = located_;
  if (at.known && at.row_key == row_key) return at;
  at.row_key = row_key;
  at.hash = XXH3_64bits(at.row_key.data(), at.row_key.size());
  at.db = physical_db;
  const Overlay::Entry* const entry = overlay_.find(at.hash, at.row_key);
  at.written = entry != nullptr;
  at.removed_up_to = at.written ? entry->removed_up_to : 0;
  if (at.written) {
    at.row = entry->removed() ? RowRef() : entry->current;
    at.known = true;
  } else {
    at.row = load(at.hash, at.row_key, tier_, &at.known);
  }
  return at;
}

void TickRows::set(RowPlace& at, const Overlay::Entry& fresh, std::string_view value,
                   HlcStamp removed_up_to) {
  RowRef row = RowBlock::make(at.hash, at.row_key, value);
  row->note_checked();
  at.row = removed_up_to == 0 ? row : RowRef();
  at.written = true;
  at.removed_up_to = removed_up_to;
  overlay_.set(fresh, std::move(row), removed_up_to);
  touched_uncommitted_ = true;
}

void TickRows::clear() {
  overlay_.clear();
  follows_log_ = false;
  located_.known = false;
  located_.row = RowRef();
}

Status TickRows::outcome() const {
  if (!error_.ok() || misses_.empty()) return error_;
  return Status::incomplete("a row is not in memory");
}

}  // namespace syntropy
