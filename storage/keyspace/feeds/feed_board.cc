#include "storage/keyspace/feeds/feed_board.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "storage/engine/engine.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

std::optional<Feed> feed_in_row(std::string_view encoded) {
  const Result<RowView> row = decode_row(encoded);
  if (!row.ok() || row->kind != RowKind::kString) return std::nullopt;
  ByteReader reader(row->payload);
  Result<Feed> feed = decode_feed(&reader);
  return feed.ok() ? std::optional(*std::move(feed)) : std::nullopt;
}

void replace_definition(std::string_view row_key, std::string_view row, FeedTable* table) {
  const std::string_view key = decode_row_key(row_key)->key;
  const auto is_defined_there = [key](const Feed& feed) {
    return feed_key(FeedRow::kDefinition, feed.db, feed.name) == key;
  };
  std::erase_if(table->entries,
                [&](const FeedTable::Entry& entry) { return is_defined_there(entry.feed); });
  const std::optional<Feed> feed = feed_in_row(row);
  if (!feed || !is_defined_there(*feed)) return;
  table->entries.push_back({*feed, feed_key(FeedRow::kStream, feed->db, feed->name)});
  std::ranges::sort(table->entries, {}, &FeedTable::Entry::stream_key);
}

}  // namespace

const FeedTable::Entry* FeedTable::find(uint16_t db, std::string_view name) const {
  const auto found = std::ranges::find_if(
      entries, [&](const Entry& entry) { return entry.feed.db == db && entry.feed.name == name; });
  return found == entries.end() ? nullptr : &*found;
}

bool FeedTable::watches(uint16_t db, std::string_view key) const {
  return std::ranges::any_of(
      entries, [&](const Entry& entry) { return entry.feed.db == db && entry.feed.matches(key); });
}

std::shared_ptr<const FeedTable> FeedBoard::table() const {
  const std::scoped_lock lock(mutex_);
  return table_;
}

// With mutex_.
void FeedBoard::publish(FeedTable table) {
  table_ = std::make_shared<FeedTable>(std::move(table));
  ++serial_;
  has_feeds_ = !table_->entries.empty();
}

Status FeedBoard::load(Engine& engine) {
  std::string begin;
  std::string end;
  encode_row_position(library_slot(), kLibraryDb, 0, &begin);
  encode_row_position(library_slot(), kLibraryDb + 1, 0, &end);
  FeedTable stored;
  const std::unique_ptr<EngineIterator> rows = engine.iterate(begin, end, nullptr);
  for (rows->seek(begin); rows->valid(); rows->next()) {
    if (feed_row_of(rows->key()) == FeedRow::kDefinition)
      replace_definition(rows->key(), rows->value(), &stored);
  }
  if (!rows->status().ok()) return rows->status();
  const std::scoped_lock lock(mutex_);
  publish({std::move(stored.entries), table_->slots, table_->epoch});
  return {};
}

void FeedBoard::note_row(std::string_view row_key, std::string_view row) {
  const std::scoped_lock lock(mutex_);
  FeedTable table = *table_;
  replace_definition(row_key, row, &table);
  publish(std::move(table));
}

void FeedBoard::set_claim(const SlotRanges& slots, uint64_t epoch) {
  const std::scoped_lock lock(mutex_);
  if (table_->slots != slots || table_->epoch != epoch) publish({table_->entries, slots, epoch});
}

}  // namespace syntropy
