#include "storage/keyspace/commit/derived_events.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "storage/keyspace/commit/change_record.h"
#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/row/counter.h"
#include "storage/row/joinable.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

// A row that isn't there is a tombstone.
RowView row_of(std::string_view encoded) {
  if (encoded.empty()) return {};
  const Result<RowView> row = decode_row(encoded);
  return row.ok() ? *row : RowView{};
}

RowView row_of(const RowRef& block) { return block ? row_of(block->leading_bytes()) : RowView{}; }

bool is_named(const KeyEvent& event) { return event.client != kExpiryClient; }

// Whether the rows have only to tell which keys have changed or expired.
bool has_named_events(const KeyChanges& changes) {
  return changes.are_named || std::ranges::any_of(changes.events, is_named);
}

bool is_dead(const RowView& row) { return row.kind == RowKind::kTombstone; }

// Whether more of a live first row has changed than its expiry.
bool was_written(const RowView& before, const RowView& after) {
  switch (layout_of(after.kind)) {
    case Layout::kPlain:
      return before.kind != after.kind || before.payload != after.payload ||
             before.expires_at_ms == after.expires_at_ms;
    case Layout::kCounter: {
      const Result<int64_t> was = counter_value_saturated(before);
      return !was.ok() || *was != *counter_value_saturated(after);
    }
    case Layout::kJoinable:
      return !before.payload.ends_with(parse_joinable(after)->state);
    case Layout::kCollection:
    case Layout::kLongString:
    case Layout::kPiece:
      break;  // its elements or pieces cause the events
  }
  return false;
}

// Whether the row has a history, and its last write has added to it.
bool is_increment(const RowView& row) {
  if (row.history.empty()) return false;
  const ValueHistory history = history_of(row, HistoryUse::kKey);
  const HlcStamp assigned = history.base().version.stamp;
  return std::ranges::any_of(history.writers, [assigned](const WriterHistory& writes) {
    return writes.increments.all.stamp > assigned;
  });
}

class Deriver {
 public:
  Deriver(TickStore& store, OldRows old_rows)
      : store_(store),
        names_writes_(old_rows == OldRows::kIntact && !has_named_events(changes_)),
        named_(std::exchange(changes_.events, {})) {}

  void run() {
    changes_.rearranged = store_.databases().rearranged();
    const TickRows::UseDisk disk(store_.rows());
    add_expired_fields();
    for (const DueKey& due : store_.expiry().drained()) {
      if (!due.leaves_count || !turn_to(due.row_key)) continue;
      changed_.push_back(key_.key);
      add_expiry(row_of(drained_row(due)));
    }
    store_.rows().overlay().for_each_as_written([&](const Overlay::Entry& entry) {
      if (!turn_to(entry.current->key())) return;
      key_.subkey.empty() ? look_at_first_row(entry) : look_at_part(entry);
    });
    if (names_writes_) {
      ChangeRecord record(store_);
      for (const WrittenKey& key : record.keys()) name_writes(record, key);
    }
    named_.insert(named_.begin(), std::make_move_iterator(changes_.events.begin()),
                  std::make_move_iterator(changes_.events.end()));
    changes_.events = std::move(named_);
    std::ranges::sort(changed_);
    changes_.changed.assign(changed_.begin(), std::unique(changed_.begin(), changed_.end()));
  }

 private:
  // False: clients don't see the row's database.
  bool turn_to(std::string_view row_key) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    return key.ok() && turn_to(*key);
  }
  bool turn_to(const RowKeyView& key) {
    key_ = key;
    const std::optional<uint16_t> db = store_.databases().logical(key_.db);
    db_ = db.value_or(0);
    return db.has_value();
  }

  void add(EventClass type, std::string_view name) {
    if (told_.emplace(db_, key_.key, name).second)
      changes_.events.push_back({type, name, db_, std::string(key_.key)});
  }

  // These are no events of commands, so the rows of the same commit still give theirs.
  void add_expired_fields() {
    if (std::ranges::all_of(named_, is_named)) return;
    const auto noted = std::stable_partition(named_.begin(), named_.end(), is_named);
    of_fields_.assign(noted, named_.end());
    named_.erase(noted, named_.end());
    for (const KeyEvent& event : of_fields_) {
      db_ = event.db;
      key_.key = event.key;
      changed_.push_back(key_.key);
      add(event.type, event.name);
    }
  }

  // As it was before the commit.
  RowRef drained_row(const DueKey& due) {
    const Overlay::Entry* const entry = store_.rows().overlay().find(due.hash, due.row_key);
    return entry != nullptr ? entry->base : store_.rows().find(due.db, due.row_key).row;
  }

  void add_expiry(const RowView& row) {
    if (!dies_with_last_field(row)) return add(kExpiredEvent, "expired");
    add(kHashEvent, "hexpired");
    add(kGenericEvent, "del");
  }

  // Whether the tick has written over a field of a large hash between its time and the drain.
  bool replaces_due_field(const RowView& before, std::string_view row_key) {
    return kind_entry(owner_of(key_).kind).elements_expire &&
           before.expired(store_.expiry().now_ms()) &&
           Parts(store_, owner_of(key_)).life(before, row_key) == Life::kCounted;
  }

  bool has_expired(const Overlay::Entry& entry) const {
    return entry.base_expiring && entry.base_expires_at_ms <= store_.expiry().now_ms();
  }
  bool existed(const Overlay::Entry& entry) const {
    return entry.base_counted && !has_expired(entry);
  }
  bool exists(const Overlay::Entry& entry) const {
    return !entry.removed() && store_.counts(row_of(entry.current), entry.db, entry.current->key());
  }

  void look_at_first_row(const Overlay::Entry& entry) {
    if (has_expired(entry)) add_expiry(row_of(entry.base));
    if (entry.base_counted || exists(entry)) changed_.push_back(key_.key);
  }

  void look_at_part(const Overlay::Entry& entry) {
    const RowView before = row_of(entry.base);
    if (entry.removed() && before.expires_at_ms == 0) return;  // its head tells, unless it was dead
    changed_.push_back(key_.key);
    if (replaces_due_field(before, entry.current->key())) add(kHashEvent, "hexpired");
  }

  // A key is new before its elements come, and deleted after they have gone.
  void name_writes(ChangeRecord& record, const WrittenKey& key) {
    if (!turn_to(RowKeyView{.db = key.db, .key = key.key, .subkey = {}})) return;
    // A live first row is removed only when its slot has moved away.
    const bool was_there = key.block != nullptr && existed(*key.first_row);
    const bool is_there = key.block != nullptr && exists(*key.first_row);
    const RowView before = was_there ? row_of(key.first_row->base) : RowView{};
    const RowView after = was_there || is_there ? row_of(beginning_of(*key.block)) : RowView{};
    if (is_there && !was_there) add(kNewKeyEvent, "new");
    using enum ChangeRecord::OldValue;
    name_elements(record.elements_of(key, was_there ? kContinues : kGone), after);
    if (is_there && !is_collection(after.kind)) compare_rows(before, *key.block);
    if (was_there && !is_there) add(kGenericEvent, "del");
    if (is_there && key_expiry(before) != key_expiry(after))
      add(kGenericEvent, key_expiry(after) == 0 ? "persist" : "expire");
  }

  void compare_rows(const RowView& before, const RowBlock& block) {
    const RowRef copy = block.is_partial() ? block.make_whole() : RowRef();
    const RowView after = row_of(copy ? copy->value() : block.value());
    const ChangeEvents& events = kind_entry(after.kind).events;
    if (!was_written(before, after)) return;
    add(events.type,
        is_increment(after) ? kind_entry(RowKind::kCounter).events.written : events.written);
  }

  // `first` is the key's new first row. It is a tombstone unless clients see that row change.
  void name_elements(std::vector<WrittenElement> elements, const RowView& first) {
    const auto stays = [](const WrittenElement& element) { return !element.after.empty(); };
    std::stable_partition(elements.begin(), elements.end(), stays);  // removals come last
    for (const WrittenElement& element : elements) {
      const RowView before = row_of(element.before);
      // The next write of a row drops its expired fields, which clients have lost before.
      if (!stays(element) && before.expired(store_.expiry().now_ms())) continue;
      const bool is_seen = !element.is_part ? element.owner == first.kind
                                            : stays(element) || was_alive(element, before, first);
      if (is_seen) compare_elements(element.owner, element.name, before, row_of(element.after));
    }
  }

  // Whether the removal of a part takes an element from clients. Most parts that are removed have been
  // dead, or go with their head.
  bool was_alive(const WrittenElement& part, const RowView& before, const RowView& head) const {
    if (is_spread(head)) return part.owner == head.kind && before.version > floor_of(head);
    // A long write has written its head in an earlier commit.
    const SharedState& shared = store_.shared();
    return shared.parts.has_locks && shared.spools->is_locked(key_.key, /*for_writing=*/false);
  }

  void compare_elements(RowKind kind, std::string_view name, const RowView& before,
                        const RowView& after) {
    const bool goes = is_dead(after);
    const bool is_same = before.version == after.version && before.payload == after.payload &&
                         before.expiry_version == after.expiry_version;
    if (goes ? is_dead(before) : is_same) return;
    const ChangeEvents& events = kind_entry(kind).events;
    std::string_view event = goes ? events.removed : events.written;
    if (events.of_element != nullptr) event = events.of_element(name, is_dead(before), goes);
    if (!event.empty()) add(events.type, event);
  }

  TickStore& store_;
  KeyChanges& changes_ = store_.changes();
  const bool names_writes_;  // false: only the keys that have changed or expired are found
  std::vector<KeyEvent> named_;
  std::vector<KeyEvent> of_fields_;  // the members below point into its keys
  std::vector<std::string_view> changed_;
  std::set<std::tuple<uint16_t, std::string_view, std::string_view>> told_;
  RowKeyView key_;  // of the row at hand
  uint16_t db_ = 0;
};

}  // namespace

void derive_key_changes(TickStore& store, OldRows old_rows) { Deriver(store, old_rows).run(); }

}  // namespace syntropy
