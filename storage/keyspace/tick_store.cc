#include "storage/keyspace/tick_store.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/base/compare_short.h"
#include "storage/base/last_stamp.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/memo/row_memo.h"
#include "storage/keyspace/size_ledger.h"
#include "storage/row/counter.h"
#include "storage/row/library_row.h"
#include "storage/row/life.h"
#include "storage/row/stream_elements.h"

namespace syntropy {

// A command names its key several times.
const std::string& TickStore::first_row_key(uint16_t physical_db, std::string_view key) {
  if (!is_first_row_key(row_key_, physical_db, key)) turn_to_key(physical_db, key);
  return row_key_;
}

void TickStore::turn_to_key(uint16_t physical_db, std::string_view key) {
  if (const auto prefetched = prefetcher_.take(physical_db, key)) {
    assign_short(&row_key_, prefetched->row_key);
    row_key_hash_ = prefetched->hash;
    return;
  }
  row_key_.resize(first_row_key_bytes(key));
  write_first_row_key(row_key_.data(), physical_db, key);
  row_key_hash_ = XXH3_64bits(row_key_.data(), row_key_.size());
}

RowPlace& TickStore::locate(uint16_t db, std::string_view key) {
  const uint16_t physical_db = databases_.physical(db);
  const std::string& row_key = first_row_key(physical_db, key);
  return rows_.locate(physical_db, row_key_hash_, row_key);
}

// The sizes that eviction keeps are exact, and a ghost's size is not.
bool TickStore::uses_ghosts() const {
  return !shared_.sizes || shared_.sizes->state() == SizeLedger::State::kOff;
}

RowPlace& TickStore::locate_replaced(uint16_t db, std::string_view key) {
  const uint16_t physical_db = databases_.physical(db);
  const BlindWrite write{databases_.flush_stamp(physical_db), shared_.versions.last()};
  const std::string& row_key = first_row_key(physical_db, key);
  return rows_.locate(physical_db, row_key_hash_, row_key, uses_ghosts() ? &write : nullptr);
}

bool TickStore::has_ghost(uint16_t db, std::string_view key) {
  const std::string& row_key = first_row_key(databases_.physical(db), key);
  return uses_ghosts() && shared_.cache.has_ghost(row_key_hash_, row_key);
}

Result<RowPlace*> TickStore::locate_given(std::string_view row_key) {
  // A merge names its row several times, and to check a key costs two hashes.
  RowPlace& last = rows_.located();
  if (last.known && last.db < shared_.databases.count && equal_short(last.row_key, row_key))
    return &last;
  const Result<RowKeyView> key = decode_row_key(row_key);
  if (!key.ok()) return key.status();
  return locate_given(*key, row_key);
}

Result<RowPlace*> TickStore::locate_given(const RowKeyView& key, std::string_view row_key) {
  if (key.db >= shared_.databases.count && !is_library_row(row_key)) {
    return Status::invalid_argument("a row of database " + std::to_string(key.db) +
                                    ", of which this node has " +
                                    std::to_string(shared_.databases.count));
  }
  RowPlace& at = rows_.locate(key.db, row_key);
  if (!at.known) return rows_.outcome();
  return &at;
}

bool TickStore::live(const RowView& row, uint16_t physical_db, std::string_view row_key) {
  return is_there(row, databases_.flush_stamp(physical_db)) && !row.expired(expiry_.now_ms()) &&
         !expiry_.stays_dead(row, row_key) &&
         (!is_spread(row) || part_summary(row_key, row.kind).has_living(row, expiry_.now_ms()));
}

// By the row alone.
bool TickStore::may_count(const RowView& row, uint16_t physical_db,
                          std::string_view row_key) const {
  const auto is_drained = [&] { return expiry_.watermark().covers(row.expires_at_ms, row_key); };
  return life_of(row, databases_.flush_stamp(physical_db), is_drained) == Life::kCounted &&
         !has_subkey(row_key) && !is_library_row(row_key);
}

bool TickStore::counts(const RowView& row, uint16_t physical_db, std::string_view row_key) {
  if (!may_count(row, physical_db, row_key)) return false;
  if (!is_spread(row)) return true;
  const TickRows::UseDisk disk(rows_);
  return part_summary(row_key, row.kind).has_living(row, 0);
}

bool TickStore::is_counted(const RowView& row, uint16_t physical_db, std::string_view row_key) {
  if (!may_count(row, physical_db, row_key) || expiry_.drained_early(row, row_key)) return false;
  if (!is_spread(row)) return true;
  turn_to_summary(row_key, row.kind);
  return decode_summary(rows_.committed_record(last_.hash, last_.key)).has_living(row, 0);
}

void TickStore::turn_to_summary(std::string_view head_row_key, RowKind kind) {
  const std::string_view key = last_.key;
  if (key.ends_with(static_cast<char>(kind)) &&
      equal_short({key.data() + 1, key.size() - 2}, head_row_key)) {
    return;
  }
  set_part_record_key(kPartSummaryPrefix, head_row_key, kind, &last_.key);
  last_.hash = XXH3_64bits(last_.key.data(), last_.key.size());
  last_.epoch = 0;
}

PartSummary TickStore::part_summary(std::string_view head_row_key, RowKind kind) {
  turn_to_summary(head_row_key, kind);
  if (last_.epoch == rows_.epoch()) return last_.summary;
  last_.summary = decode_summary(rows_.record(last_.hash, last_.key));
  last_.epoch = rows_.ok() ? rows_.epoch() : 0;
  return last_.summary;
}

void TickStore::write_summary(std::string_view head_row_key, RowKind kind,
                              const PartSummary& summary) {
  turn_to_summary(head_row_key, kind);
  if (summary.rows == 0) return rows_.set_record(last_.key, {});
  write_part_summary(rows_.draft_record(last_.key, kPartSummaryRecordBytes),
                     database_of_row(head_row_key), summary);
  last_.summary = summary;
  last_.epoch = rows_.ok() ? rows_.epoch() : 0;
}

PartSummary TickStore::decode_summary(const RowRef& record) {
  if (!record) return {};
  const Result<PartSummary> summary = decode_part_summary(record->value());
  if (summary.ok()) return *summary;
  rows_.fail_at(owner_of_record(record->key())->key, summary.status());
  return {};
}

void TickStore::count_anew(uint16_t physical_db, const std::string& head_row_key) {
  const RowPlace at = rows_.find(physical_db, head_row_key);
  if (at.written || !at.row) return;
  const Result<RowView> head = decode_row(at.row->value());
  if (!head.ok() || !is_spread(*head) || !may_count(*head, physical_db, head_row_key)) return;
  note_filled(head_row_key, at.row->value());
  rows_.overlay().set(entry_over(at), at.row);
  rows_.forget_located();
}

HlcStamp TickStore::stamp_above(HlcStamp floor) {
  // Other nodes would refuse what is written above it.
  if (floor >= kLastStamp) {
    rows_.fail(Status::unavailable(
        "the stored row has the last stamp possible, so it cannot be overwritten"));
  }
  if (!shares_date_ || date_ms_ == 0) date_ms_ = shared_.clock.wall_ms();
  return shared_.versions.stamp_above(floor, date_ms_);
}

void TickStore::note_used_stamp(const RowPlace& at, HlcStamp stamp) {
  if (stamp > shared_.versions.last()) used_ = {stamp, at.row_key};
}

HlcStamp TickStore::write_floor(const RowPlace& at) const {
  const HlcStamp used = used_.stamp != 0 && at.row_key == used_.row_key ? used_.stamp : 0;
  return std::max({used, databases_.flush_stamp(at.db), shared_.versions.reign_floor(),
                   purge_floor(at), databases_.purged_up_to(), shared_.site.floor(),
                   shared_.moves.floor.load(std::memory_order_relaxed)});
}

Version TickStore::next_version(const RowPlace& replaced) {
  if (replaced.row) {
    const Result<RowView> row = decode_row(replaced.row->value());
    if (row.ok()) return next_version(replaced, *row);
  }
  return Version{stamp_above(write_floor(replaced)), shared_.versions.writer()};
}

Version TickStore::next_version(const RowPlace& at, const RowView& replaced) {
  // Stamps that came from elsewhere may be ahead of our clock, and our write must win.
  const Result<HlcStamp> newest = newest_stamp_of(replaced);
  const HlcStamp floor = std::max(write_floor(at), newest.ok() ? *newest : replaced.version.stamp);
  return Version{stamp_above(floor), shared_.versions.writer()};
}

// A counter that begins where no live row was gets a version that every site would choose, so
// that two that begin it apart from each other hold one counter, and not two of which one is lost.
// It is above what was purged, or an old row that comes back with another node would replace it.
Version TickStore::origin_version(const RowPlace& at) const {
  const HlcStamp flushed = databases_.flush_stamp(at.db);
  const Version origin{std::max({flushed, purge_floor(at), shared_.site.floor(),
                                 shared_.moves.floor.load(std::memory_order_relaxed)}) +
                           1,
                       0};
  if (!at.row) return origin;
  Result<RowView> dead = decode_row(at.row->value());
  if (!dead.ok() || dead->version.stamp <= flushed) return origin;
  Version death = dead->version;
  if (dead->kind != RowKind::kTombstone) {
    death = Version{std::max(dead->version.stamp + 1, counter_last_since(*dead)), 0};
    // Not of what was drained before its time: see storage/upkeep/active_expiry.cc.
    if (dead->expired(expiry_.now_ms())) {
      death = std::max(death, Version{hlc_stamp(dead->expires_at_ms, 0), 0});
    }
  }
  return std::max(origin, death);
}

Version TickStore::death_at(const RowPlace& at) const {
  // What this site has purged, another one may still have: dead parts, which only a head keeps dead.
  const HlcStamp purged =
      shared_.site.is_linked() ? purged_up_to(load_be<uint16_t>(at.row_key.data())) : 0;
  const HlcStamp gone = std::max(
      {purged, databases_.flush_stamp(at.db), shared_.moves.floor.load(std::memory_order_relaxed)});
  const Version floor = gone == 0 ? Version{} : Version{gone, UINT64_MAX};
  if (!at.row) return floor;
  const Result<RowView> dead = decode_row(at.row->value());
  if (!dead.ok()) return floor;
  const Version expired =
      dead->expired(expiry_.now_ms()) ? Version{hlc_stamp(dead->expires_at_ms, 0), 0} : Version{};
  return std::max({floor, floor_under(*dead), expired});
}

Overlay::Entry TickStore::entry_over(const RowPlace& replaced) {
  Overlay::Entry fresh;
  if (replaced.written) return fresh;
  fresh.base = replaced.row;
  fresh.db = replaced.db;
  if (!replaced.row) return fresh;
  if (has_subkey(replaced.row_key)) return fresh;
  Result<RowView> base = decode_row(replaced.row->value());
  fresh.base_counted = base.ok() && is_counted(*base, replaced.db, replaced.row_key);
  fresh.base_expires_at_ms = base.ok() ? base->expires_at_ms : 0;
  fresh.base_expiring = fresh.base_counted && fresh.base_expires_at_ms != 0;
  return fresh;
}

void TickStore::write_row(RowPlace& at, const RowView& row) {
  RowRef block = RowBlock::make_draft(at.hash, at.row_key, encoded_bytes(row), memo_room_of(row));
  ByteWriter writer(block->draft());
  syntropy::write_row(&writer, row);
  write_block(at, std::move(block));
}

void TickStore::splice_row(RowPlace& at, Splices splices) {
  splice_row(at, splices, {{}, at.row->memo_room()});
}

void TickStore::splice_row(RowPlace& at, Splices splices, const NewMemo& memo) {
  const RowBlock& row = *at.row.get();
  const bool is_whole = row.value_bytes() < RowBlock::kMinPartialBytes;
  RowRef block = is_whole ? row.make_spliced(splices, memo) : row.make_partial(splices, memo);
  if (!is_whole && !may_stay_partial(at, *block.get())) block = block->make_whole();
  if (block->is_partial() && !at.written && shared_.site.is_linked() &&
      !may_log_patch_of(row, at.db))
    rows_.set_logged_bytes(rows_.logged_bytes() + block->value_bytes());
  write_block(at, std::move(block));
}

bool TickStore::may_log_patch_of(const RowBlock& base, uint16_t physical_db) const {
  // The sender of foreign rows may lack their bases.
  if (source_ == RowSource::kOtherNode) return false;
  if (base.is_ghost() || physical_db == kLibraryDb) return false;
  // Another site may have replaced the base, and ranges of bytes can't be merged.
  if (!shared_.site.is_linked() || !is_collection(peek_kind(base.leading_bytes()))) return false;
  const Result<RowView> row = decode_row(base.value());
  return row.ok() && row->version.stamp > databases_.flush_stamp(physical_db);
}

// Whether the commit finds all that it needs in the leading bytes.
bool TickStore::may_stay_partial(const RowPlace& at, const RowBlock& partial) const {
  if (!is_collection(peek_kind(partial.leading_bytes()))) return true;
  const Result<RowView> after = decode_row(partial.leading_bytes());
  return !has_expiring_elements(*after) && !has_expiring_elements(*decode_row(at.row->value())) &&
         !has_older_elements(*after, databases_.flush_stamp(at.db));
}

void TickStore::write_encoded(RowPlace& at, std::string_view row) {
  write_block(at, make_block(at.hash, at.row_key, row));
}

void TickStore::write_block(RowPlace& at, RowRef block) {
  constexpr RowKind kNone = RowKind::kTombstone;
  const RowKind had = at.row ? kind_of_parts(at.row->value()).value_or(kNone) : kNone;
  const RowKind has = kind_of_parts(block->leading_bytes()).value_or(kNone);
  if (shared_.interest.in_fills != 0 && at.row && is_stream_in_row(at.row->value()))
    note_filled(decode_row_key(at.row_key)->key);  // if it is gone, its groups stop waiting
  set_row(at, std::move(block));
  if (had != kNone) follow_head(*this, at.row_key, had);
  if (has != kNone && has != had) follow_head(*this, at.row_key, has);
}

void TickStore::write_head(RowPlace& at, std::string_view row) {
  set_row(at, RowBlock::make(at.hash, at.row_key, row));
}

void TickStore::set_row(RowPlace& at, RowRef block) {
  if (shared_.site.is_edge() && source_ == RowSource::kClients) {
    if (Status allowed = shared_.site.check_write(at.row_key); !allowed.ok())
      rows_.fail(std::move(allowed));
  }
  note_filled(at.row_key, block->leading_bytes());
  if (feeds_.is_active()) feeds_.note_write(at);
  rows_.set_block(at, entry_over(at), std::move(block));
}

void TickStore::note_filled(std::string_view row_key, std::string_view row) {
  if (shared_.interest.in_fills == 0 || !is_ordered(decode_row(row)->kind)) return;
  note_filled(decode_row_key(row_key)->key);
}

void TickStore::note_filled(std::string_view key) {
  if (shared_.interest.in_fills == 0) return;
  key = client_name_of(key);
  if (changes_.filled.empty() || changes_.filled.back() != key) changes_.filled.emplace_back(key);
}

void TickStore::remove_row(RowPlace& at, HlcStamp up_to) {
  if (feeds_.is_active()) feeds_.note_write(at);
  rows_.set(at, entry_over(at), {}, up_to);
}

}  // namespace syntropy
