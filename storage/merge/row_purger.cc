#include "storage/merge/row_purger.h"

#include <algorithm>
#include <cassert>
#include <string>
#include <vector>

#include "storage/base/last_stamp.h"
#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/large/parts.h"
#include "storage/keyspace/large/string_pieces.h"
#include "storage/merge/background_commit.h"
#include "storage/row/collection.h"

namespace syntropy {

Result<bool> RowPurger::purge_row(std::string_view row_key, HlcStamp stamp, LiveRow alive) {
  if (stamp == UINT64_MAX) return Status::corruption("purge: the stamp is no time");
  const Result<RowPlace*> at = store_.locate_given(row_key);
  if (!at.ok()) return at.status();
  if (!(*at)->row || stamp == 0) return false;
  const Result<RowView> row = decode_row((*at)->row->value());
  if (!row.ok()) return row.status();
  const Result<HlcStamp> newest = newest_stamp_of(*row);
  if (!newest.ok()) return newest.status();
  if (*newest > stamp) return false;
  const RowKeyView key = *decode_row_key(row_key);
  if (!key.subkey.empty()) {
    const bool purged = purge_part(key, **at, *row, stamp, alive);
    return rows_.ok() ? Result<bool>(purged) : rows_.outcome();
  }
  const bool may_live = alive == LiveRow::kKeep;
  if (may_live && store_.live(*row, (*at)->db, row_key)) return false;
  // A node that copies dead parts knows only by the first row that they are dead.
  if (may_live && has_stored_parts(key)) return false;
  if (!rows_.ok()) return rows_.outcome();
  note_purged_key(*newest);
  store_.remove_row(**at, stamp);
  return true;
}

Result<bool> RowPurger::restamp_row(std::string_view row_key, HlcStamp floor) {
  const Result<RowPlace*> place = store_.locate_given(row_key);
  if (!place.ok()) return place.status();
  RowPlace& at = **place;
  if (!at.row || has_subkey(row_key)) return true;
  rows_.pin(at.row);
  const Result<RowView> row = decode_row(at.row->value());
  const Status sound = row.ok() ? check_payload(*at.row.get(), *row) : row.status();
  if (!sound.ok()) return sound;
  if (!store_.live(*row, at.db, row_key)) return true;
  const HlcStamp above = std::max({floor, store_.write_floor(at), *newest_stamp_of(*row)});
  const Version version{store_.stamp_above(above), shared_.versions.writer()};
  bool done = true;
  if (has_parts(*row)) {
    done = restamp_parts(at, *row, floor, version);
  } else if (is_collection(row->kind)) {
    store_.write_encoded(at, renew_collection(*row, version, all_up_to(above), key_expiry(*row),
                                              expiry_.now_ms(), shared_.keeps_dead_rows()));
  } else {
    store_.write_encoded(at, renew_row(*row, version));
  }
  return rows_.ok() ? Result<bool>(done) : rows_.outcome();
}

void RowPurger::note_purged_key(HlcStamp stamp) {
  std::atomic<HlcStamp>& known = shared_.databases.purged_keys_up_to;
  if (stamp > known.load()) known.store(stamp);
}

void RowPurger::raise_purge_watermark(HlcStamp stamp) {
  assert(stamp != UINT64_MAX);
  note_purged_key(stamp);
  if (stamp <= databases_.purged_up_to()) return;
  databases_.set_purged_up_to(stamp);
  rows_.note_uncommitted();
  shared_.versions.follow(stamp);
}

// The checked first row of the key, if it is a head of that kind.
std::optional<RowView> RowPurger::head_of(const PartOwner& owner) {
  const RowPlace at = rows_.find(owner.db, owner.head_key());
  if (!at.row || kind_of_parts(at.row->value()) != owner.kind) return std::nullopt;
  const RowView head = *decode_row(at.row->value());
  if (!check_payload(*at.row.get(), head).ok()) return std::nullopt;
  rows_.pin(at.row);
  return head;
}

// A part whose head hasn't come yet is alive.
bool RowPurger::is_live_part(const RowKeyView& key, const RowPlace& at, const RowView& part) {
  if (part.version.stamp <= databases_.flush_stamp(key.db)) return false;
  Parts parts(store_, owner_of(key));
  parts.follow_head();
  parts.save();
  if (parts.life(part, at.row_key) != Life::kCounted) return false;
  const std::optional<RowView> head = head_of(owner_of(key));
  return !head || !head->expired(expiry_.now_ms());
}

// A node that returns with an older disk has the elements in one row, and must not make parts of those
// that were purged. So the head says that all nodes once knew of the spreading.
void RowPurger::note_spreading_settled(const PartOwner& owner, const RowView& row) {
  CollectionHead head = parse_collection(row)->head;
  if (head.spread > store_.purged_up_to(slot_of(owner.key))) return;
  if (settle_spreading(&head)) rewrite_head(store_, owner, row, std::move(head));
}

bool RowPurger::purge_part(const RowKeyView& key, RowPlace& at, const RowView& part, HlcStamp stamp,
                           LiveRow alive) {
  if (alive == LiveRow::kKeep) {
    // A part keeps its version when its collection is spread. So a node that lacks an old one may
    // not have purged it: it may just not have heard of the spreading.
    const std::optional<RowView> head = head_of(owner_of(key));
    const HlcStamp spread = head && is_spread(*head) ? parse_collection(*head)->head.spread : 0;
    if (spread > std::max(stamp, store_.purged_up_to(key.slot))) return false;
    if (is_live_part(key, at, part)) return false;
    if (head && is_spread(*head) && !shared_.site.only_reads(at.row_key))
      note_spreading_settled(owner_of(key), *head);
  }
  Parts parts(store_, owner_of(key));
  parts.remove(at, name_of(key), stamp);
  parts.save();
  return true;
}

bool RowPurger::has_stored_parts(const RowKeyView& key) {
  if (!shared_.parts.any) return false;
  for (size_t number = 0; number < kKindEntries.size(); ++number) {
    const PartOwner owner{key.db, key.key, static_cast<RowKind>(number)};
    if (may_have_parts(owner.kind) && Parts(store_, owner).summary().rows != 0) return true;
  }
  return false;
}

bool RowPurger::restamp_parts(RowPlace& at, const RowView& head, HlcStamp floor, Version version) {
  const PartOwner owner{at.db, decode_row_key(at.row_key)->key, head.kind};
  if (layout_of(head.kind) == Layout::kLongString) {
    // Pieces have the version of their head, so all get it at once.
    StringPieces::create(store_, at, owner.key,
                         StringPieces(store_, owner.db, owner.key, head).read_sparse(),
                         head.expires_at_ms, floor);
    return true;
  }
  Parts parts(store_, owner);
  const bool done = parts.restamp_some(floor, version);
  parts.save();
  const std::string renewed =
      expire_collection(head, version, key_expiry(head), shared_.keeps_dead_rows());
  // In the end the head is what the flush would make of it.
  std::string cleared;
  clear_collection(*decode_row(renewed), done ? all_up_to(floor) : Version{}, &cleared);
  store_.write_encoded(at, cleared);
  return done;
}

Status purge_rows(Keyspace& keyspace, HlcStamp watermark, std::span<const PurgedRow> rows) {
  if (Status checked = check_stamp(watermark, "purge watermark"); !checked.ok()) return checked;
  return commit_in_background(keyspace, [&](Tick& tick) {
    RowPurger(tick).raise_purge_watermark(watermark);
    for (const PurgedRow& row : rows) {
      const Result<bool> purged = RowPurger(tick).purge_row(row.row_key, row.stamp);
      if (!purged.ok()) return purged.status();
    }
    return Status();
  });
}

Status remove_rows(Keyspace& keyspace, std::span<const PurgedRow> rows) {
  return commit_in_background(keyspace, [&](Tick& tick) {
    for (const PurgedRow& row : rows) {
      const Result<bool> gone =
          RowPurger(tick).purge_row(row.row_key, row.stamp, RowPurger::LiveRow::kRemove);
      if (!gone.ok()) return gone.status();
    }
    return Status();
  });
}

}  // namespace syntropy
