#include "storage/feed/feed_recorder.h"

#include <algorithm>
#include <cassert>
#include <map>
#include <span>

#include "storage/feed/feed_catalog.h"
#include "storage/feed/feed_listing.h"
#include "storage/feed/key_comparison.h"
#include "storage/merge/moves/unreported_flushes.h"
#include "storage/types/streams/stream.h"

namespace syntropy {
namespace {

using NoteKind = FeedNote::Kind;

bool is_about_database(const FeedNote& note) {
  return note.kind == NoteKind::kFlushed || note.kind == NoteKind::kReplaced;
}

// In the order in which they were first noted.
std::vector<NotedKey> keys_of(std::span<const FeedNote> notes) {
  std::vector<NotedKey> keys;
  std::map<std::pair<uint16_t, std::string_view>, size_t> places;
  for (const FeedNote& note : notes) {
    if (is_about_database(note)) continue;
    const RowKeyView at = *decode_row_key(note.row_key);
    size_t place = 0;
    if (notes.size() > 1) place = places.try_emplace({at.db, at.key}, keys.size()).first->second;
    if (place == keys.size()) keys.push_back({at.db, at.slot, at.key});
    NotedKey& key = keys[place];
    if (note.kind == NoteKind::kExpired) {
      key.drained_ms = note.expires_at_ms;
    } else if (note.kind == NoteKind::kFieldExpired) {
      key.expired_fields.push_back(note.name);
    } else if (!at.subkey.empty()) {
      key.parts.push_back(&note);
    } else if (key.first_row == nullptr) {
      key.first_row = &note;
    }
  }
  return keys;
}

std::string_view cause_of(TickStore::RowSource source) {
  switch (source) {
    case TickStore::RowSource::kOtherNode:
      return "node";
    case TickStore::RowSource::kOtherSite:
      return "site";
    case TickStore::RowSource::kClients:
      break;
  }
  return {};
}

void record_flushes_of_new_slots(Tick& tick) {
  const FeedTable& table = tick.feeds().table();
  if (table.epoch == 0) return;  // no slot has come to this shard
  const std::map<uint16_t, SlotRanges> flushes =
      take_unreported_flushes(tick.store_to_write(), table.slots);
  if (flushes.empty()) return;
  const std::string version = next_feed_version(tick);
  for (const FeedTable::Entry& entry : table.entries) {
    const auto flush = flushes.find(entry.feed.db);
    if (flush == flushes.end() || !entry.feed.wants(FeedEvent::kFlush)) continue;
    FeedTransaction transaction(entry, version);
    transaction.add(name_of(FeedEvent::kFlush), flush->second);
    transaction.finish(tick.feeds());
  }
}

class Recording {
 public:
  Recording(Tick& tick, bool by_command) : tick_(tick), by_command_(by_command) {}

  void run() {
    for (const NotedKey& key : keys_of(notes_)) {
      // A command such as DBSIZE drains the expired keys of all slots, also of one that is still arriving.
      const bool is_written = key.first_row != nullptr || !key.parts.empty();
      // The step of a spool continues a command, also if the node has just given up its claim.
      const bool is_clients = by_command_ || tick_.key_changes().were_announced;
      if ((is_clients && is_written) || table_.slots.contains(key.slot)) compare(key);
    }
    if (changes_.empty() && std::ranges::none_of(notes_, is_about_database)) return;
    record_flushes_of_new_slots(tick_);
    const std::string version = next_feed_version(tick_);
    for (const FeedTable::Entry& feed : table_.entries) add_entries(feed, version);
  }

 private:
  struct Change {
    uint16_t db = 0;  // as clients see it
    KeyChange change;
  };

  void compare(const NotedKey& key) {
    const uint16_t db = *store_.databases().logical(key.db);
    const auto wants_values = [&](const FeedTable::Entry& entry) {
      return entry.feed.has_values && entry.feed.db == db && entry.feed.matches(key.key);
    };
    KeyComparison comparison(tick_, key,
                             {.with_values = std::ranges::any_of(table_.entries, wants_values),
                              .counts_rewrites = by_command_});
    if (comparison.has_expired()) changes_.push_back({db, {FeedEvent::kExpired, key.key}});
    std::optional<KeyChange> change = comparison.change();
    if (!change) return;
    change->cause = key.expired_fields.empty() ? cause_of(store_.source()) : "expiry";
    changes_.push_back({db, *std::move(change)});
  }

  // A flush comes first: the changes are those of the keys that it has left, or that came after it.
  void add_entries(const FeedTable::Entry& entry, std::string_view version) {
    const Feed& feed = entry.feed;
    if (feed.db >= store_.shared().databases.count) return;  // the node has fewer databases now
    FeedTransaction transaction(entry, version);
    const auto has_note = [&](NoteKind kind) {
      return std::ranges::any_of(notes_, [&](const FeedNote& note) {
        return note.kind == kind && note.db == store_.databases().physical(feed.db);
      });
    };
    const bool is_replaced = has_note(NoteKind::kReplaced);
    if ((is_replaced || has_note(NoteKind::kFlushed)) && feed.wants(FeedEvent::kFlush)) {
      transaction.add(name_of(FeedEvent::kFlush), table_.slots);
      if (is_replaced) {
        begin_feed_listing(tick_, feed);
      } else {
        note_unreported_flush(store_, feed.db, SlotRanges::all().difference(table_.slots));
      }
    }
    for (const auto& [db, change] : changes_) {
      if (db == feed.db && feed.wants(change.event) && feed.matches(change.key))
        transaction.add(change);
    }
    transaction.finish(tick_.feeds());
  }

  Tick& tick_;
  const bool by_command_;
  TickStore& store_ = tick_.store_to_write();
  const FeedTable& table_ = tick_.feeds().table();
  const std::vector<FeedNote> notes_ = tick_.feeds().take_notes();
  std::vector<Change> changes_;
};

// One write for all, as a series of XADD has it.
void append_to_stream(Tick& tick, const FeedTable::Entry& feed,
                      std::span<const FeedEntry* const> entries) {
  Stream stream(tick, kLibraryDb, feed.stream_key);
  const uint64_t now_ms = tick.store().shared().clock.wall_ms();
  EntryId last = stream.last_id();
  std::vector<std::string> previous_ids;
  previous_ids.reserve(entries.size());  // `texts` points into it
  std::vector<std::string_view> texts;
  std::vector<size_t> ends;  // of each entry in `texts`
  std::vector<Stream::NewEntry> added;
  for (const FeedEntry* const entry : entries) {
    for_each_entry_field(entry->fields, [&](std::string_view text) { texts.push_back(text); });
    texts.insert(texts.end(), {"prev", previous_ids.emplace_back(last.text())});
    ends.push_back(texts.size());
    const std::optional<EntryId> id = stream.automatic_id(last, now_ms);
    assert(id.has_value());  // no client sets an id, and create_feeds() has left room
    last = *id;
    added.push_back({last, {}});
  }
  for (size_t i = 0, begin = 0; i < added.size(); begin = ends[i++])
    added[i].fields = std::span(texts).subspan(begin, ends[i] - begin);
  // A spool may be removing the oldest entries, or copying them. Later appends catch up, a step at a time.
  constexpr uint64_t kMaxCatchUpEntries = 256;
  if (is_feed_locked(tick, feed.feed)) return stream.add(added);
  stream.add_and_trim(
      added, {.max_length = feed.feed.max_length, .limit = added.size() + kMaxCatchUpEntries});
}

void append_feed_entries(Tick& tick) {
  std::map<std::string_view, std::vector<const FeedEntry*>> by_stream;
  for (const FeedEntry& entry : tick.feeds().take_entries())
    by_stream[entry.feed->stream_key].push_back(&entry);
  for (const auto& [key, entries] : by_stream)
    append_to_stream(tick, *entries.front()->feed, entries);
}

void write_hex(uint64_t number, std::span<char> digits) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  for (auto digit = digits.rbegin(); digit != digits.rend(); ++digit, number >>= 4)
    *digit = kDigits[number & 0xF];
}

}  // namespace

void install_feed_recorder(Keyspace& keyspace) {
  keyspace.feeds().set_recorder(
      {[](Tick& tick, bool by_command) { Recording(tick, by_command).run(); },
       append_feed_entries});
}

Status report_flushes_of_new_slots(Keyspace& keyspace) {
  Tick tick(keyspace);
  tick.begin_command(keyspace.clock().wall_ms(), ReadTier::kDisk);
  tick.begin_background_write();
  record_flushes_of_new_slots(tick);
  return tick.error().ok() ? tick.commit() : tick.error();
}

void FeedTransaction::add(std::string_view event, const SlotRanges& slots) {
  std::string& fields = entries_.emplace_back();
  add_entry_field(&fields, "event", event);
  add_entry_field(&fields, "slots", slots.text());
  add_entry_field(&fields, "version", version_);
}

void FeedTransaction::finish(TickFeeds& feeds) {
  size_t more = entries_.size();
  for (std::string& fields : entries_) {
    if (--more != 0) add_entry_field(&fields, "more", std::to_string(more));
    feeds.add_entry({&feed_, std::move(fields)});
  }
  entries_.clear();
}

// The clocks of two shards may differ, so the epoch comes first.
std::string next_feed_version(Tick& tick) {
  constexpr size_t kDigits = 2 * sizeof(uint64_t);
  TickStore& store = tick.store_to_write();
  std::string version(2 * kDigits + 1, '-');
  write_hex(tick.feeds().table().epoch, std::span(version).first(kDigits));
  write_hex(store.stamp_above(store.shared().versions.reign_floor()),
            std::span(version).last(kDigits));
  return version;
}

}  // namespace syntropy
