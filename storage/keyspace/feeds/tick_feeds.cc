#include "storage/keyspace/feeds/tick_feeds.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/keyspace/feeds/old_expiry_report.h"
#include "storage/keyspace/tick_store.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

RowPlace find_feed_row(TickRows& rows, std::string_view key) {
  const TickRows::UseDisk disk(rows);
  std::string row_key;
  encode_row_key(kLibraryDb, key, {}, &row_key);
  return rows.find(kLibraryDb, std::move(row_key));
}

}  // namespace

void write_feed_row(TickStore& store, std::string_view key,
                    std::optional<std::string_view> payload) {
  const TickRows::UseDisk disk(store.rows());
  RowPlace at = find_feed_row(store.rows(), key);
  if (!at.known) return;
  const RowKind kind = payload ? RowKind::kString : RowKind::kTombstone;
  store.write_row(at, {kind, store.next_version(at), 0, payload.value_or("")});
}

std::optional<RowView> read_feed_row(TickRows& rows, std::string_view key) {
  const RowPlace at = find_feed_row(rows, key);
  if (!at.row) return std::nullopt;
  const Result<RowView> row = decode_row(at.row->value());
  if (!row.ok() || row->kind != RowKind::kString) return std::nullopt;
  rows.pin(at.row);
  return *row;
}

const FeedTable& TickFeeds::table() {
  // The table is read after its serial, so it is at least as new.
  if (const uint64_t serial = shared_.feeds.serial(); serial != serial_) {
    tables_.push_back(shared_.feeds.table());
    serial_ = serial;
  }
  return *tables_.back();
}

bool TickFeeds::may_append() const { return shared_.writer.check().ok(); }

bool TickFeeds::watches_row(uint16_t physical_db, std::string_view row_key) {
  if (physical_db >= shared_.databases.count) return false;  // so no feed feeds a feed
  const Result<RowKeyView> key = decode_row_key(row_key);
  const std::optional<uint16_t> db = databases_.logical(physical_db);
  return key.ok() && db && table().watches(*db, key->key);
}

void TickFeeds::note_write(const RowPlace& at) {
  if (!watches_row(at.db, at.row_key)) return;
  if (!notes_.empty()) {
    size_t& place = places_[at.hash];
    const bool is_noted = place < notes_.size() && notes_[place].row_key == at.row_key &&
                          notes_[place].kind == FeedNote::Kind::kWritten;
    if (is_noted) return;
    place = notes_.size();
  }
  notes_.push_back({FeedNote::Kind::kWritten, at.db, at.row_key, at.row});
}

void TickFeeds::note_revived(uint16_t physical_db, const std::string& row_key) {
  if (is_active() && may_append()) note_write(TickRows::empty_place(physical_db, row_key));
}

void TickFeeds::note_database(FeedNote::Kind kind, uint16_t physical_db) {
  assert(kind == FeedNote::Kind::kFlushed || kind == FeedNote::Kind::kReplaced);
  if (is_active()) notes_.push_back({kind, physical_db});
}

void TickFeeds::note_expired_field(uint16_t physical_db, std::string_view key,
                                   std::string_view name) {
  if (!is_active() || !may_append()) return;
  std::string row_key;
  encode_row_key(physical_db, key, {}, &row_key);
  if (!watches_row(physical_db, row_key)) return;
  notes_.push_back({FeedNote::Kind::kFieldExpired, physical_db, row_key, {}, 0, std::string(name)});
}

bool TickFeeds::note_due(const ExpiryWatermark& record, HlcStamp stamp) {
  const uint16_t db = database_of_row(record.row_key);
  if (stamp <= databases_.flush_stamp(db) || !watches_row(db, record.row_key)) return true;
  if (is_in_old_expiry_report(rows_, record.expires_at_ms, record.row_key, stamp)) return true;
  // A node that was just promoted may write before it has learned of its slots.
  if (!may_append() || table().slots.empty()) return false;
  notes_.push_back({FeedNote::Kind::kExpired, db, record.row_key, {}, record.expires_at_ms});
  return true;
}

std::vector<FeedNote> TickFeeds::take_notes() {
  taken_notes_ += notes_.size();
  // Not clear(), which would walk the buckets of one long command again for each later command.
  if (!places_.empty()) places_ = decltype(places_)();
  return std::exchange(notes_, {});
}

void TickFeeds::add_entry(FeedEntry entry) {
  pending_bytes_ += entry.fields.size();
  entries_.push_back(std::move(entry));
}

std::span<const FeedEntry> TickFeeds::take_entries() {
  pending_bytes_ = 0;
  return std::span(entries_).subspan(std::exchange(appended_, entries_.size()));
}

void TickFeeds::rollback_to(const Mark& mark) {
  taken_notes_ = std::min(taken_notes_, mark.notes);
  notes_.resize(std::min(notes_.size(), mark.notes - taken_notes_));
  if (entries_.size() <= mark.entries && appended_ <= mark.appended) return;
  entries_.resize(std::min(entries_.size(), mark.entries));
  appended_ = std::min(appended_, mark.appended);
  assert(appended_ <= entries_.size());
  pending_bytes_ = 0;
  for (const FeedEntry& entry : std::span(entries_).subspan(appended_))
    pending_bytes_ += entry.fields.size();
}

void TickFeeds::clear() {
  rollback_to({});
  removals_ = Removals::kDeleted;
  if (tables_.size() > 1) tables_.erase(tables_.begin(), tables_.end() - 1);
}

}  // namespace syntropy
