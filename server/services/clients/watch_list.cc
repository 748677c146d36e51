#include "server/services/clients/watch_list.h"

#include <algorithm>
#include <vector>

#include "storage/keyspace/commit/commit_view.h"
#include "storage/keyspace/tick.h"
#include "storage/types/watched_rows.h"

namespace syntropy {
namespace {

// Of the row that the commit writes, or else of the one that it removes. 0: there is neither.
HlcStamp stamp_of(const Overlay::Entry& written) {
  const RowRef& block = written.removed() ? written.base : written.current;
  if (!block) return 0;
  const Result<RowView> row = decode_row(block->leading_bytes());
  return row.ok() ? row->version.stamp : 0;
}

}  // namespace

WatchList::Entry::Entry(KeyState state, std::optional<Handover> handover)
    : state_(std::move(state)),
      handover_(handover),
      since_(state_.since),
      noted_(handover ? handover->noted : WatchVerdict::kUnchanged) {}

void WatchList::Entry::note(WatchVerdict verdict) const {
  noted_ = std::max(noted_.load(), verdict);
}

WatchVerdict WatchList::Entry::verdict(Tick& tick) const {
  // The key is read in any case, so EXEC's reply shares the fate of the tick's writes to it.
  const uint64_t fingerprint = watch_fingerprint(tick, state_.db, state_.key, since_);
  if (const WatchVerdict known = noted_; known != WatchVerdict::kUnchanged) return known;
  // After a SWAPDB that this list has not seen, the rows may be those of another database.
  if (handover_ && last_swap_stamp(tick) > since_) return WatchVerdict::kUnknown;
  if (is_of_absent_key(state_.fingerprint) && !has_first_row(tick, state_.db, state_.key)) {
    // note_writes() has seen each row that a tick of this node has written or purged since the watch came.
    switch (fate_of_absent_key(tick, state_.db, state_.key, since_, !handover_.has_value())) {
      case DroppedKeys::Fate::kCameAndWent:
        return WatchVerdict::kChanged;
      case DroppedKeys::Fate::kUnknown:
        return WatchVerdict::kUnknown;
      case DroppedKeys::Fate::kStayedAbsent:
        break;
    }
    const bool may_have_missed_row = handover_ && handover_->purged_up_to > since_;
    return may_have_missed_row ? WatchVerdict::kUnknown : noted_.load();
  }
  return fingerprint == state_.fingerprint ? WatchVerdict::kUnchanged : WatchVerdict::kChanged;
}

std::shared_ptr<const WatchList::Entry> WatchList::add(KeyState state,
                                                       std::optional<Handover> handover) {
  const size_t absent = is_of_absent_key(state.fingerprint) ? 1 : 0;
  std::unique_lock lock(shared_->mutex);
  const auto at = shared_->entries.emplace(std::move(state), handover);
  ++shared_->size;
  shared_->absent += absent;
  lock.unlock();
  return {&*at, [shared = shared_, at, absent](const Entry*) {
            const std::scoped_lock removal(shared->mutex);
            shared->entries.erase(at);
            --shared->size;
            shared->absent -= absent;
          }};
}

size_t WatchList::key_count() const {
  std::set<std::pair<uint16_t, std::string_view>> keys;
  const std::lock_guard lock(shared_->mutex);
  for (const Entry& entry : shared_->entries) keys.emplace(entry.state_.db, entry.state_.key);
  return keys.size();
}

void WatchList::touch(uint16_t db, std::string_view key) {
  if (empty()) return;
  const std::scoped_lock lock(shared_->mutex);
  for (auto [at, end] = shared_->entries.equal_range(key); at != end; ++at) {
    if (at->state_.db == db) at->note(WatchVerdict::kChanged);
  }
}

void WatchList::note_writes(const CommitView& commit) {
  if (shared_->absent.load() == 0) return;
  const std::scoped_lock lock(shared_->mutex);
  commit.for_each_as_written([&](const Overlay::Entry& written) {
    if (has_subkey(written.current->key())) return;
    const Result<RowKeyView> row_key = decode_row_key(written.current->key());
    if (!row_key.ok()) return;
    for (auto [at, end] = shared_->entries.equal_range(row_key->key); at != end; ++at) {
      const bool is_concerned = is_of_absent_key(at->state_.fingerprint) &&
                                commit.databases().physical(at->state_.db) == row_key->db;
      if (is_concerned && stamp_of(written) > at->since_) at->note(WatchVerdict::kChanged);
    }
  });
}

void WatchList::swap_dbs(Tick& tick, uint16_t a, uint16_t b) {
  const std::scoped_lock lock(shared_->mutex);
  std::vector<std::pair<const Entry*, WatchVerdict>> concerned;
  for (const Entry& entry : shared_->entries) {
    const KeyState& state = entry.state_;
    if (state.db != a && state.db != b) continue;
    const bool exists = tick.get(a, state.key).has_value() || tick.get(b, state.key).has_value();
    concerned.emplace_back(&entry, exists ? WatchVerdict::kChanged : entry.verdict(tick));
  }
  if (!tick.misses().empty() || tick.key_locks().is_locked_out()) return;
  tick.swap_dbs(a, b);
  for (const auto& [entry, verdict] : concerned) {
    entry->note(verdict);
    // What came and went in the other database until now is no change.
    entry->since_ = tick.watch_stamp();
  }
}

}  // namespace syntropy
