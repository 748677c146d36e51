#include "storage/keyspace/commit/derived_events.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "storage/keyspace/field_expiry.h"
#include "storage/keyspace/large/parts.h"
#include "storage/row/counter.h"
#include "storage/row/joinable.h"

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

// Encoded. A damaged collection has none.
std::string_view elements_in(const RowView& row) {
  const Result<CollectionView> view = parse_collection(row);
  return view.ok() ? view->elements : std::string_view();
}

using Elements = std::map<std::string_view, RowView>;  // by name

Elements elements_by_name(const RowView& row) {
  Elements elements;
  ElementReader reader(elements_in(row));
  for (ElementView element; reader.next(&element);) elements[element.name] = element.row();
  return elements;
}

class Deriver {
 public:
  explicit Deriver(TickStore& store)
      : store_(store),
        are_named_(has_named_events(changes_)),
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
    // A key is new before its elements come, and deleted after they have gone.
    look_at_rows(&Deriver::look_at_birth,
                 [&](const Overlay::Entry& entry) { return !are_named_ || has_expired(entry); });
    look_at_rows(&Deriver::look_at_part,
                 [](const Overlay::Entry& entry) { return has_subkey(entry.current->key()); });
    look_at_rows(&Deriver::look_at_key, [](const Overlay::Entry&) { return true; });
    named_.insert(named_.begin(), std::make_move_iterator(changes_.events.begin()),
                  std::make_move_iterator(changes_.events.end()));
    changes_.events = std::move(named_);
    std::ranges::sort(changed_);
    changes_.changed.assign(changed_.begin(), std::unique(changed_.begin(), changed_.end()));
  }

 private:
  template <class Filter>
  void look_at_rows(void (Deriver::*look)(const Overlay::Entry&), const Filter& matters) {
    store_.rows().overlay().for_each([&](const Overlay::Entry& entry) {
      if (!matters(entry) || !turn_to(entry.current->key())) return;
      if (!entry.base || !entry.base->is_partial()) return (this->*look)(entry);
      // The row was changed in place, so the row before is gone.
      changed_.push_back(key_.key);
    });
  }

  // False: clients don't see the row's database.
  bool turn_to(std::string_view row_key) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    if (!key.ok()) return false;
    key_ = *key;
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

  void look_at_birth(const Overlay::Entry& entry) {
    if (has_expired(entry)) add_expiry(row_of(entry.base));
    if (are_named_) return;
    if (!existed(entry) && exists(entry)) add(kNewKeyEvent, "new");
    if (existed(entry) && !entry.removed())
      note_spreading(row_of(entry.base), row_of(entry.current));
  }

  // The elements of a row that is spread get new parts, but they are no news.
  void note_spreading(const RowView& before, const RowView& after) {
    if (before.kind == after.kind && is_spread(after) && !is_spread(before))
      spread_[{key_.db, key_.key, after.kind}] = elements_by_name(before);
  }

  // Takes the element of the part at hand out of `spread_`. nullopt: it isn't there.
  std::optional<RowView> take_spread_element() {
    const auto row = spread_.find({key_.db, key_.key, owner_of(key_).kind});
    if (row == spread_.end()) return std::nullopt;
    const Elements::node_type element = row->second.extract(name_of(key_));
    return element ? std::optional(element.mapped()) : std::nullopt;
  }

  void look_at_part(const Overlay::Entry& entry) {
    const RowView before = row_of(entry.base);
    if (entry.removed() && before.expires_at_ms == 0) return;  // its head tells, unless it was dead
    changed_.push_back(key_.key);
    if (replaces_due_field(before, entry.current->key())) add(kHashEvent, "hexpired");
    if (are_named_ || entry.removed()) return;
    compare_elements(owner_of(key_).kind, name_of(key_), take_spread_element().value_or(before),
                     row_of(entry.current));
  }

  void look_at_key(const Overlay::Entry& entry) {
    const bool is_there = exists(entry);
    if (!entry.base_counted && !is_there) return;
    changed_.push_back(key_.key);
    // A live row is removed only when its slot has moved away.
    if (are_named_ || entry.removed()) return;
    const RowView before = existed(entry) ? row_of(entry.base) : RowView{};
    const RowView after = row_of(entry.current);
    const bool same_expiry = key_expiry(before) == key_expiry(after);
    if (is_collection(after.kind)) {
      compare_collections(before, after);
    } else if (is_there) {
      compare_rows(before, after);
    }
    if (!is_there && existed(entry)) add(kGenericEvent, "del");
    if (is_there && !same_expiry) add(kGenericEvent, key_expiry(after) == 0 ? "persist" : "expire");
  }

  void compare_rows(const RowView& before, const RowView& after) {
    const ChangeEvents& events = kind_entry(after.kind).events;
    if (was_written(before, after)) add(events.type, events.written);
  }

  void compare_collections(const RowView& before, const RowView& after) {
    if (is_spread(after)) {
      // What is left has got no part.
      for (const auto& [name, row] : spread_[{key_.db, key_.key, after.kind}])
        compare_elements(after.kind, name, row, {});
      return;
    }
    std::vector<ElementPair> differences = differing_elements(
        before.kind == after.kind ? elements_in(before) : std::string_view(), elements_in(after));
    const auto stays = [](const ElementPair& one) { return !one.after.empty(); };
    std::stable_partition(differences.begin(), differences.end(), stays);  // removals come last
    for (const ElementPair& one : differences)
      compare_elements(after.kind, one.name, row_of(one.before), row_of(one.after));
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
  const bool are_named_;
  std::vector<KeyEvent> named_;
  std::vector<KeyEvent> of_fields_;  // the members below point into its keys
  std::vector<std::string_view> changed_;
  std::set<std::tuple<uint16_t, std::string_view, std::string_view>> told_;
  // Of the rows that the commit spreads, by physical database, key and kind: what they had before.
  std::map<std::tuple<uint16_t, std::string_view, RowKind>, Elements> spread_;
  RowKeyView key_;  // of the row at hand
  uint16_t db_ = 0;
};

}  // namespace

void keep_rows_for_events(TickStore& store) {
  Overlay& overlay = store.rows().overlay();
  if (!has_named_events(store.changes())) return overlay.make_whole();
  overlay.join_splices();
  overlay.for_each_as_written([now_ms = store.expiry().now_ms()](Overlay::Entry& entry) {
    if (entry.current->is_partial() && row_of(entry.base).expired(now_ms)) entry.make_whole();
  });
}

void derive_key_changes(TickStore& store) { Deriver(store).run(); }

}  // namespace syntropy
