#include "storage/keyspace/follow/replay_watch.h"

#include <xxhash.h>

#include <cassert>
#include <utility>

#include "storage/keyspace/follow/leader_note.h"
#include "storage/keyspace/large/field_counts.h"
#include "storage/keyspace/space/database_slots.h"
#include "storage/keyspace/stored_state.h"
#include "storage/row/local_keys.h"
#include "storage/row/part_records.h"

namespace syntropy {

void ReplayWatch::begin() {
  assert(!is_replaying_ && shared_.is_follower);
  is_replaying_ = true;
  has_cached_rows_ = shared_.cache.begin_replay();
}

Status ReplayWatch::end() {
  assert(is_replaying_);
  // The engine has failed in the middle of a commit, if any of these is left.
  key_changes_.reset();
  if (sizes_) shared_.sizes->count_again();
  sizes_.reset();
  end_changes();
  load_late_records();
  if (const HlcStamp clock = std::exchange(leader_clock_, 0); clock != 0) {
    shared_.versions.note_leader(clock);
    shared_.purge.dropped_keys().note_leader(clock);
  }
  shared_.fields->note_replay(std::exchange(changes_field_expiry_, false));
  shared_.cache.end_replay();
  is_replaying_ = false;
  return std::exchange(failure_, {});
}

void ReplayWatch::begin_changes(std::span<const CommitChange> changes) {
  assert(is_replaying_ && records_.empty() && !holds_epoch_);
  rearranges_ = false;
  std::vector<DatabaseSlots::Write> slots;
  for (const CommitChange& change : changes) {
    const std::string_view key = change.key;
    if (has_cached_rows_ && (is_row_key(key) || is_part_record(key)))
      shared_.cache.erase(XXH3_64bits(key.data(), key.size()), key);
    if (!is_row_key(key) || key.size() < 2 * sizeof(uint16_t)) {
      if (key.starts_with(kPartExpiryPrefix)) changes_field_expiry_ = true;
      note_state_record(key);
      continue;
    }
    const auto db = load_be<uint16_t>(key.data() + sizeof(uint16_t));
    if (db == kLibraryDb) note_state_record(key);
    // A follower walks only over first rows, so the slots of parts don't matter.
    if (db >= shared_.databases.count || change.erases) continue;
    if (slots.empty()) slots.reserve(changes.size());
    slots.push_back({db, load_be<uint16_t>(key.data()), DatabaseSlots::Content::kKeys});
  }
  if (!slots.empty()) shared_.slots->begin_commit(std::move(slots));
}

void ReplayWatch::note_state_record(std::string_view key) {
  const StateRecord record = state_record_of(key);
  if (record == StateRecord::kNone) return;
  if (record == StateRecord::kCount || record == StateRecord::kClock) {
    if (!late_records_.contains(key)) late_records_.emplace(key);
    return;
  }
  records_.emplace_back(key);
  if (record == StateRecord::kFlush || record == StateRecord::kDatabaseMap) rearranges_ = true;
  const bool judges_rows = rearranges_ || record == StateRecord::kOverrun;
  if (judges_rows && !std::exchange(holds_epoch_, true)) ++shared_.databases.epoch;
}

void ReplayWatch::end_changes() {
  for (const std::string& key : records_) load(key);
  records_.clear();
  shared_.slots->end_commit();
  if (std::exchange(holds_epoch_, false)) ++shared_.databases.epoch;
}

void ReplayWatch::load(std::string_view key) {
  // All of it will be loaded anew.
  if (shared_.records != RecordsState::kLoaded) return;
  failure_ = load_state_record(shared_, key);
  if (!failure_.ok()) shared_.records = RecordsState::kUnloaded;
}

void ReplayWatch::load_late_records() {
  for (const std::string& key : late_records_) load(key);
  late_records_.clear();
}

// Outside a replay the engine calls both functions only during a truncation, after which all is loaded anew.
void ReplayWatch::applying(const AppliedCommit& commit) {
  if (!is_replaying_) return;
  if (shared_.interest.in_events != 0) key_changes_.emplace(shared_, commit);
  if (shared_.sizes->state() != SizeLedger::State::kOff) sizes_.emplace(shared_, commit.changes);
  begin_changes(commit.changes);
}

void ReplayWatch::applied(const AppliedCommit& commit) {
  if (!is_replaying_) return;
  end_changes();
  const std::optional<LeaderNote> note =
      find_attachment(commit.attachments, AttachmentTag::kKeyspace).and_then(decode_leader_note);
  if (note) {
    leader_clock_ = note->clock;
    if (note->deleted_bytes != 0) shared_.dead_space.note_deleted(note->deleted_bytes);
  }
  if (sizes_) {
    shared_.sizes->apply(sizes_->finish());
    sizes_.reset();
  }
  if (key_changes_) {
    key_changes_->publish(commit, rearranges_);
    key_changes_.reset();
  } else if (shared_.interest.in_events != 0 || shared_.interest.in_fills != 0) {
    // A client may have begun to track keys during the commit, and may have read an old value since.
    publish_changed_names(shared_, commit.changes, rearranges_);
  }
}

}  // namespace syntropy
