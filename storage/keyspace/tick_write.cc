// The writing half of a tick: every function here works on the overlay, under the keyspace's lock.
#include <algorithm>
#include <cassert>

#include "storage/base/hlc.h"
#include "storage/base/last_stamp.h"
#include "storage/keyspace/collection_writer.h"
#include "storage/keyspace/commit/database_order.h"
#include "storage/keyspace/large/part_expiry.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/large/string_pieces.h"
#include "storage/keyspace/partial_row.h"
#include "storage/keyspace/sites/history_writer.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/keyspace/spool/spool_writer.h"
#include "storage/keyspace/tick.h"
#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/sites/decimal.h"
#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

// Writes to `head` the beginning of a kString or a collection that gets another expiry. Returns the end
// of the row, which stays.
std::string_view write_expiring_head(const SharedState& shared, RowView row, Version version,
                                     uint64_t expires_at_ms, std::string* head) {
  if (is_collection(row.kind)) {
    ExpiringHead changed =
        expire_head(row, version, expires_at_ms, shared.keeps_dead_rows(), shared.site.is_linked());
    *head = std::move(changed.head);
    return changed.elements;
  }
  // With other sites, the expiry gets a version of its own, so that it undoes no write of theirs.
  if (!shared.keeps_dead_rows()) row.version = version;
  head->clear();
  encode_row({row.kind, row.version, expires_at_ms, {}, version}, head);
  return row.payload;
}

}  // namespace

void Tick::write_key(RowPlace& at, const RowView& row) {
  ++key_changes_;
  store_to_write().write_row(at, row);
}

bool Tick::refuses_feed(uint16_t db, std::string_view key) {
  if (feeds_.named(db, key) == nullptr) return false;
  fail(feed_is_protected());
  return true;
}

// Has the effects of get(), if it finds the row.
std::optional<PartialRow> Tick::get_partial(uint16_t db, std::string_view key) {
  std::optional<PartialRow> partial = PartialRow::find(store_, db, key);
  if (!partial || !key_locks_.allows(key)) return std::nullopt;
  note_use(partial->place(), /*is_live=*/true);
  ++lookups_.found;
  return partial;
}

void Tick::prepare_put(uint16_t db, std::string_view key) {
  if (!store_.has_ghost(db, key)) return (void)get(db, key);
  if (lock_.is_held()) key_locks_.allows(key);
}

void Tick::put(uint16_t db, std::string_view key, RowKind kind, std::string_view payload,
               uint64_t expires_at_ms) {
  if (expires_at_ms != 0 && expires_at_ms <= expiry_.now_ms()) {
    erase(db, key);
    return;
  }
  if (!key_locks_.allows(key) || refuses_feed(db, key)) return;
  // Other sites may add to a number meanwhile. Any other text replaces all that is older.
  const bool is_number = is_linked() && kind == RowKind::kString && is_decimal(payload);
  RowPlace& at = is_number ? store_.locate(db, key) : store_.locate_replaced(db, key);
  if (!at.known) return;  // the command will be run again, or fail
  note_overwrite(at);
  if (is_number) {
    ++key_changes_;
    return HistoryWriter(store_to_write(), at).assign(payload, expires_at_ms);
  }
  if (kind == RowKind::kString && payload.size() > shared_.part_limits.string_bytes) {
    ++key_changes_;
    return StringPieces::create(store_to_write(), at, key, payload, expires_at_ms);
  }
  write_key(at, RowView{kind, store_.next_version(at), expires_at_ms, payload});
}

void Tick::note_expired(const RowPlace& at, const RowView& row) {
  if (shared_.is_follower) return;  // only the leader decides that a key is gone
  if (row.expires_at_ms == 0 || !is_there(row, databases_.flush_stamp(at.db))) return;
  rows_.note_uncommitted();
  if (expired_.empty() || expired_.back().first != at.row_key) {
    expired_.emplace_back(at.row_key, at.row);
  }
}

bool Tick::bury_expired_keys() {
  if (expired_.empty()) return false;
  begin_command(expiry_.now_ms(), ReadTier::kDisk);
  begin_write();
  // The notes stay until commit(), so a second call reports them again.
  for (const auto& [row_key, found] : expired_) {
    const Result<RowPlace*> at = store_.locate_given(row_key);
    if (!at.ok() || !(*at)->row || (*at)->row->value() != found->value()) continue;
    if (shared_.spools->is_locked(decode_row_key(row_key)->key, /*for_writing=*/true)) continue;
    bury_expired(**at);
  }
  return true;
}

// No client has deleted the key, and another site may have replaced its expiry in time.
void Tick::bury_expired(RowPlace& at) {
  const RowView row = *decode_row(at.row->value());
  if (is_linked() && is_collection(row.kind)) {
    // A hash that has died with its last field has nothing to record.
    const std::string key(decode_row_key(at.row_key)->key);
    CollectionWriter(store_, at, key, row.kind).let_lapse();
  } else if (is_scalar(row.kind) && is_linked()) {
    HistoryWriter(store_, at).let_lapse();
  } else {
    store_.write_row(at, RowView{RowKind::kTombstone, store_.next_version(at), 0, {}});
  }
}

// False: there is no collection of that kind at the place, not even a dead one.
bool Tick::clear_collection_at(RowPlace& at, std::string_view key, RowKind kind) {
  CollectionWriter writer(store_to_write(), at, key, kind);
  if (!writer.has_own_row()) return false;
  if (long_command_.allow_write(store_.part_summary(at.row_key, kind).listed, 0)) writer.clear();
  return true;
}

void Tick::erase_with_history(RowPlace& at, std::string_view key) {
  if (!at.known || !rows_.ok() || !key_locks_.allows(key)) return;
  ++key_changes_;
  const RowKind kind = at.row ? peek_kind(at.row->value()) : RowKind::kTombstone;
  if (!is_collection(kind) || !clear_collection_at(at, key, kind))
    HistoryWriter(store_to_write(), at).remove();
}

// A spool has one collection. False: it has one already, or the key is no large one.
bool Tick::spool_removals(uint16_t db, std::string_view key) {
  SpoolWriter& spool = *long_command_.spool();
  const std::optional<RowView> head = get(db, key);
  if (!head || !is_spread(*head) || spool.has_target()) return false;
  const Parts parts(store_, {databases_.physical(db), key, head->kind});
  if (long_command_.fits_tick(parts.summary().listed)) return false;
  key_changes_ += spool.edit(db, key, head->kind);
  for (uint64_t position = 0; position < PartDirectory::kEnd && rows_.ok();) {
    for (const std::string& name : parts.names_from(&position))
      spool.add({name, ElementChange::What::kRemove, {}});
  }
  return true;
}

bool Tick::erase(uint16_t db, std::string_view key) {
  if (refuses_feed(db, key)) return false;
  if (SpoolWriter* const spool = long_command_.spool()) {
    if (is_linked() && spool_removals(db, key)) return true;
    const bool is_there = get(db, key).has_value();
    spool->erase(db, key);
    key_changes_ += is_there;
    return is_there;
  }
  const bool is_there = get(db, key).has_value();
  if (is_linked()) {
    erase_with_history(rows_.located(), key);
    return is_there;
  }
  if (!is_there) return false;
  write_key(rows_.located(),
            RowView{RowKind::kTombstone, store_.next_version(rows_.located()), 0, {}});
  return true;
}

std::optional<uint64_t> Tick::expiry_of(uint16_t db, std::string_view key) {
  if (const auto partial = get_partial(db, key)) return key_expiry(partial->beginning());
  const std::optional<RowView> row = get(db, key);
  return row ? std::optional(key_expiry(*row)) : std::nullopt;
}

bool Tick::set_expiry(uint16_t db, std::string_view key, uint64_t expires_at_ms) {
  if (expires_at_ms != 0 && expires_at_ms <= expiry_.now_ms()) return erase(db, key);
  if (refuses_feed(db, key)) return false;
  if (std::optional<PartialRow> partial = get_partial(db, key)) {
    const RowView& row = partial->beginning();
    const Version version = store_to_write().next_version(partial->place(), row);
    const std::string_view kept = write_expiring_head(shared_, row, version, expires_at_ms, &buffer_);
    partial->replace_beginning(buffer_.append(kept));
    ++key_changes_;
    return true;
  }
  std::optional<RowView> row = get(db, key);
  if (!row) return false;
  if (layout_of(row->kind) == Layout::kLongString) {
    ++key_changes_;
    StringPieces(store_to_write(), rows_.located().db, key, *row)
        .set_expiry(rows_.located(), expires_at_ms);
    return true;
  }
  RowPlace& at = rows_.located();
  // A string without a history needs none for its expiry, which has a version of its own.
  if (is_linked() && !row->history.empty()) {
    ++key_changes_;
    HistoryWriter(store_to_write(), at).set_expiry(expires_at_ms);
    return true;
  }
  const Version version = store_.next_version(at, *row);
  if (is_collection(row->kind) || row->kind == RowKind::kString) {
    const std::string_view kept = write_expiring_head(shared_, *row, version, expires_at_ms, &buffer_);
    const Splice splice{0, at.row->value_bytes() - kept.size(), buffer_};
    // All elements stay, and so does their index.
    store_to_write().splice_row(at, {&splice, 1}, {at.row->memo(), at.row->memo_room()});
    ++key_changes_;
    return true;
  }
  std::string payload;
  if (const Status set = set_row_expiry(&*row, version, expires_at_ms, &payload); !set.ok()) {
    rows_.fail(set);
    return false;
  }
  write_key(at, *row);
  return true;
}

Result<int64_t> Tick::increment(uint16_t db, std::string_view key, int64_t delta) {
  std::optional<RowView> row = get(db, key);
  if (!rows_.located().known) return int64_t{0};
  if (is_linked()) {
    Result<int64_t> sum = row ? counter_value(*row) : int64_t{0};
    if (!sum.ok()) return sum;
    if (__builtin_add_overflow(*sum, delta, &*sum))
      return Status::unavailable("the counter does not fit into 64 bits");
    ++key_changes_;
    HistoryWriter(store_to_write(), rows_.located()).add(std::to_string(delta));
    return sum;
  }
  RowView counter{RowKind::kCounter, {}, 0, {}};
  if (row) {
    counter.version = row->version;
    counter.expires_at_ms = row->expires_at_ms;
  } else {
    counter.version = store_.origin_version(rows_.located());
  }
  const RowView zero{RowKind::kString, counter.version, 0, "0"};
  std::string& payload = buffer_;
  HlcStamp floor = std::max(store_.write_floor(rows_.located()), counter.version.stamp);
  // Earlier increments may be above the clock. counter_add() would pass them without telling the clock.
  if (row && shared_.versions.ahead() > shared_.versions.last()) {
    if (const Result<HlcStamp> newest = newest_stamp_of(*row); newest.ok())
      floor = std::max(floor, *newest);
  }
  const HlcStamp stamp = store_.stamp_above(floor);
  const WriterId writer = shared_.versions.writer();
  Result<int64_t> sum = counter_add(row ? *row : zero, writer, stamp, delta, &payload);
  if (sum.ok()) {
    counter.payload = payload;
    write_key(rows_.located(), counter);
    return sum;
  }
  if (!sum.status().is(StatusCode::kIncomplete)) return sum;
  // This writer's running total is full: begins again from the sum.
  Result<int64_t> value = counter_value(*row);
  if (!value.ok()) return value;
  payload = std::to_string(*value + delta);
  write_key(rows_.located(), RowView{RowKind::kString, store_.next_version(rows_.located()),
                                     row->expires_at_ms, payload});
  return *value + delta;
}

void Tick::put_sum(uint16_t db, std::string_view key, std::string_view sum) {
  const std::optional<RowView> row = get(db, key);
  RowPlace& at = rows_.located();
  if (at.known && is_linked() && is_decimal(sum)) {
    std::optional<std::string> before;
    if (!row) before = "0";
    if (row && is_scalar(row->kind)) before = history_of(*row, HistoryUse::kKey).number();
    if (before) {
      ++key_changes_;
      return HistoryWriter(store_to_write(), at).add(subtract_decimals(sum, *before));
    }
  }
  put(db, key, RowKind::kString, sum, row ? row->expires_at_ms : 0);
}

Version Tick::next_version(uint16_t db, std::string_view key) {
  if (SpoolWriter* const spool = long_command_.spool()) return spool->next_version();
  const RowPlace& at = store_.locate(db, key);
  const Version version = store_to_write().next_version(at);
  store_.note_used_stamp(at, version.stamp);
  return version;
}

size_t Tick::change_elements(uint16_t db, std::string_view key, RowKind kind,
                             std::span<ElementChange> changes) {
  if (refuses_feed(db, key)) return 0;
  if (SpoolWriter* const spool = long_command_.spool()) {
    key_changes_ += spool->edit(db, key, kind);
    for (const ElementChange& change : changes) spool->add(change);
    return changes.size();
  }
  RowPlace& at = store_.locate(db, key);
  // Otherwise the command will be run again, or fail.
  if (!at.known || !key_locks_.allows(key) || !long_command_.allow_changes(changes)) return 0;
  const size_t changed = CollectionWriter(store_to_write(), at, key, kind).change(changes);
  key_changes_ += changed != 0;
  return changed;
}

void Tick::put_elements(uint16_t db, std::string_view key, RowKind kind,
                        std::span<ElementChange> elements, uint64_t expires_at_ms) {
  if (refuses_feed(db, key)) return;
  if (SpoolWriter* const spool = long_command_.spool()) {
    ++key_changes_;
    spool->replace(db, key, kind, expires_at_ms);
    for (const ElementChange& element : elements) spool->add(element);
    return;
  }
  RowPlace& at = store_.locate(db, key);
  if (!at.known || !key_locks_.allows(key) || !long_command_.allow_changes(elements)) return;
  note_overwrite(at);
  const bool is_past = expires_at_ms != 0 && expires_at_ms <= now_ms();
  const auto is_alive = [this](const ElementChange& element) {
    return element.expires_at_ms == 0 || element.expires_at_ms > now_ms();
  };
  // At a linked site, the new value keeps the elements that other sites add meanwhile.
  if (is_linked() && !is_past && std::ranges::any_of(elements, is_alive)) {
    if (clear_collection_at(at, key, kind)) {
      for (ElementChange& element : elements) element.is_unique = false;
    }
    const uint64_t changes = key_changes_;
    if (rows_.ok() && change_elements(db, key, kind, elements) != 0 && expires_at_ms != 0)
      set_expiry(db, key, expires_at_ms);
    key_changes_ = changes + 1;
    return;
  }
  if (!is_past &&
      CollectionWriter(store_to_write(), at, key, kind).replace(elements, expires_at_ms)) {
    ++key_changes_;
  } else {
    erase(db, key);
  }
}

void Tick::flush_db(uint16_t db) {
  assert(lock_.is_exclusive());
  if (is_linked()) {
    return fail(Status::invalid_argument(
        "a linked site can't flush a database: 'syntropy site flush' deletes the keys at all sites"));
  }
  key_changes_ += key_count(db);
  // Above the rows, too, that a clock far ahead of ours has stamped.
  databases_.flush(databases_.physical(db), store_.stamp_above(shared_.versions.ahead()));
  feeds_.note_database(FeedNote::Kind::kFlushed, databases_.physical(db));
  rows_.forget_located();
  rows_.note_uncommitted();
}

void Tick::swap_dbs(uint16_t a, uint16_t b) {
  assert(lock_.is_exclusive());
  if (is_linked()) return fail(Status::invalid_argument("a linked site can't swap databases"));
  databases_.swap(a, b);
  for (const uint16_t db : {a, b}) {
    if (a != b) feeds_.note_database(FeedNote::Kind::kReplaced, databases_.physical(db));
  }
  if (shared_.member_log != nullptr) note_database_swap(store_);
  ++key_changes_;
  rows_.forget_located();
  rows_.note_uncommitted();
}

uint64_t Tick::drain_expired(uint64_t limit) {
  assert(lock_.is_exclusive());
  if (!shared_.may_drain()) return 0;
  // The timer would do this work otherwise, so it is no part of a request.
  const RequestBudget::Scope no_request(nullptr);
  const TickRows::Charging unpaid(rows_, nullptr);
  const size_t before = expiry_.drained().size();
  const Status collected = expiry_.drain_due(limit);
  if (!collected.ok()) rows_.fail(collected);
  const uint64_t drained = expiry_.drained().size() - before;
  if (drained != 0) rows_.note_uncommitted();
  const std::span<const DueKey> expired = std::span(expiry_.drained()).subspan(before);
  if (shared_.interest.in_fills != 0) {
    // Any of them may be a stream, whose groups' clients wait no longer.
    for (const DueKey& due : expired) store_.note_filled(decode_row_key(due.row_key)->key);
  }
  if (shared_.parts.any && !shared_.keeps_dead_rows()) {
    // Compaction may take these rows from now on, so their parts must learn that they are dead.
    const TickRows::UseDisk disk(rows_);
    for (const DueKey& due : expired) {
      const RowPlace at = rows_.find(due.db, due.row_key);
      const std::optional<RowKind> kind = at.row ? kind_of_parts(at.row->value()) : std::nullopt;
      if (kind) follow_head(store_, due.row_key, *kind);
    }
  }
  return drained + drain_parts(store_, limit - drained);
}

}  // namespace syntropy
