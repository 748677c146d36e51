#include "storage/merge/sites/site_rows.h"

#include <algorithm>
#include <string>

#include "storage/base/last_stamp.h"
#include "storage/json/document_elements.h"
#include "storage/json/item_place.h"
#include "storage/json/stored_text.h"
#include "storage/keyspace/spool/spool_table.h"
#include "storage/merge/row_merger.h"
#include "storage/row/collection.h"
#include "storage/row/library_row.h"
#include "storage/row/part.h"

namespace syntropy {
namespace {

// Level 9 has only members on a path, and only appended items.
bool is_newer_document_element(std::string_view name, const RowView& element) {
  const std::string_view own = name.substr(member_path_of_element(name).size());
  if (element.kind == RowKind::kTombstone || own.empty()) return false;
  const auto form = static_cast<ElementForm>(own.front());
  if (form == ElementForm::kSet) return has_references(decode_set_element(element.payload).text);
  if (form == ElementForm::kItem)
    return element.payload.empty() || !is_appended_place(own.substr(1));
  return form > ElementForm::kItem;
}

// Empty: there is no such row.
Result<std::string> read_site_row(Tick& tick, const std::string& row_key) {
  const RowPlace& at = tick.store_to_write().rows().locate(kLibraryDb, row_key);
  if (!at.known) return tick.error();
  if (!at.row) return std::string();
  const Result<RowView> row = decode_row(at.row->value());
  return row.ok() ? Result<std::string>(std::string(row->payload)) : row.status();
}

Result<HlcStamp> write_site_row(Tick& tick, const std::string& row_key, std::string_view payload) {
  TickStore& store = tick.store_to_write();
  RowPlace& at = store.rows().locate(kLibraryDb, row_key);
  if (!at.known) return tick.error();
  store.write_row(at, {RowKind::kString, store.next_version(at), 0, payload});
  if (!tick.error().ok()) return tick.error();
  return store.shared().versions.last();
}

bool has_keys(Tick& tick) {
  for (uint32_t db = 0; db < tick.store().shared().databases.count; ++db) {
    if (tick.key_count(static_cast<uint16_t>(db)) != 0) return true;
  }
  return false;
}

SiteMarks first_marks(Tick& tick, const SiteList& list) {
  const Site& own = list.own();
  if (own.is_edge())
    return {SlotStamps(own.scope.read_slots(), 0, SiteMarks::kLoaded), SlotStamps()};
  if (own.number != 0) return {};
  // An empty shard that comes after other core sites may replace one that has lost its disks.
  if (!std::ranges::all_of(list.peers(), &Site::is_edge) && !has_keys(tick)) return {};
  return {SlotStamps(SiteMarks::kLoaded), SlotStamps(tick.store().databases().purged_up_to())};
}

Status take_over_list(Tick& tick, std::string_view payload) {
  const Result<SiteList> theirs = decode_site_list(payload);
  const Result<std::string> stored = read_site_row(tick, site_list_row_key());
  if (!theirs.ok() || !stored.ok()) return theirs.ok() ? stored.status() : theirs.status();
  if (stored->empty()) return write_site_list(tick, *theirs);
  Result<SiteList> own = decode_site_list(*stored);
  if (!own.ok()) return own.status();
  // The other one is of an invitation that has loaded nothing, and was replaced.
  if (own->self == theirs->self) own->join(*theirs);
  return write_site_list(tick, *own);
}

Status take_over_marks(Tick& tick, std::string_view payload) {
  const Result<SiteMarks> theirs = decode_site_marks(payload);
  Result<SiteMarks> own = theirs.ok() ? read_site_marks(tick) : theirs.status();
  if (!own.ok()) return own.status();
  own->raise(*theirs);
  return write_site_marks(tick, *own).status();
}

}  // namespace

bool is_unreadable_at_level_9(std::string_view row_key, std::string_view row_value) {
  const Result<RowKeyView> key = decode_row_key(row_key);
  const Result<RowView> row = decode_row(row_value);
  if (!key.ok() || !row.ok()) return false;
  const bool is_part = !key->subkey.empty();
  if ((!is_part && row->kind != RowKind::kJson) || !check_row(*key, *row).ok()) return false;
  if (is_part)
    return owner_of(*key).kind == RowKind::kJson && is_newer_document_element(name_of(*key), *row);
  ElementReader elements(encoded_elements(*row));
  for (ElementView element; elements.next(&element);) {
    if (is_newer_document_element(element.name, element.row())) return true;
  }
  return false;
}

Status write_site_list(Tick& tick, const SiteList& list) {
  const std::string payload = encode_site_list(list);
  if (payload.size() > kMaxSiteListBytes)
    return Status::invalid_argument("the list of sites is full: it has reached 768 KiB");
  const Result<std::string> stored = read_site_row(tick, site_list_row_key());
  if (!stored.ok()) return stored.status();
  Status written = write_site_row(tick, site_list_row_key(), payload).status();
  if (!written.ok()) return written;
  // A store that has loaded nothing may take another invitation.
  const Result<SiteList> before = decode_site_list(*stored);
  if (before.ok() && before->self == list.self) return {};
  return write_site_marks(tick, first_marks(tick, list)).status();
}

void promise_clock(Tick& tick, HlcStamp stamp) { tick.store().shared().versions.promise(stamp); }

Status remove_site_rows(Tick& tick) {
  TickStore& store = tick.store_to_write();
  for (const std::string* const row_key : {&site_list_row_key(), &site_marks_row_key()}) {
    RowPlace& at = store.rows().locate(kLibraryDb, *row_key);
    if (at.known) store.write_row(at, {RowKind::kTombstone, store.next_version(at), 0, {}});
  }
  return tick.error();
}

Result<SiteMarks> read_site_marks(Tick& tick) {
  const Result<std::string> stored = read_site_row(tick, site_marks_row_key());
  if (!stored.ok()) return stored.status();
  return stored->empty() ? SiteMarks() : decode_site_marks(*stored);
}

Result<HlcStamp> write_site_marks(Tick& tick, const SiteMarks& marks) {
  const Result<HlcStamp> clock =
      write_site_row(tick, site_marks_row_key(), encode_site_marks(marks));
  if (!clock.ok()) return clock.status();
  return tick.store().shared().spools->limit_to_pending(*clock);
}

// The row is written anew even if the join changes nothing. So the clocks of this shard pass what the sender
// has promised to other sites.
Status take_over_site_row(Tick& tick, std::string_view row_key, std::string_view row_value) {
  const Result<RowView> row = decode_row(row_value);
  Status sound = row.ok() ? check_stamp(row->version.stamp, "row") : row.status();
  if (!sound.ok()) return sound;
  RowMerger(tick).observe(row->version.stamp);
  return row_key == site_list_row_key() ? take_over_list(tick, row->payload)
                                        : take_over_marks(tick, row->payload);
}

}  // namespace syntropy
