// Collections in a tick: storage/row/collection_edit.h says what becomes of the row, this says under
// which terms.
#include <algorithm>
#include <cassert>

#include "storage/keyspace/checked_row.h"
#include "storage/keyspace/tick.h"
#include "storage/row/collection.h"
#include "storage/row/collection_edit.h"

namespace syntropy {
namespace {

// Just below a version: above all that was written before it.
Version all_before(Version version) { return {version.stamp - 1, UINT64_MAX}; }

}  // namespace

// A collection whose elements have gone one by one is still the same: what another node has added to
// it meanwhile counts.
bool Tick::goes_on(const RowPlace& at, RowKind kind) {
  if (!at.row) return false;
  const Result<RowView> row = decode_row(at.row->value());
  if (!row.ok() || row->kind != kind || row->version.stamp <= databases_.flush_stamp(at.db))
    return false;
  const uint64_t expires_at_ms = key_expiry(*row);
  return (expires_at_ms == 0 || expires_at_ms > expiry_.now_ms()) &&
         !expiry_.stays_dead(*row, at.row_key);
}

Result<size_t> Tick::change_elements(uint16_t db, std::string_view key, RowKind kind,
                                     std::span<ElementChange> changes) {
  RowPlace& at = store_.locate(db, key);
  if (!at.known) return size_t{0};  // the command will be run again, or fail
  EditTerms terms;
  terms.version = store_.next_version(at);
  terms.now_ms = expiry_.now_ms();
  terms.has_copies = shared_.has_copies();
  terms.settled = store_.purge_floor(at);
  terms.unheard = shared_.versions.unheard_up_to();
  std::optional<RowView> present;
  if (goes_on(at, kind)) {
    present = *decode_row(at.row->value());
    const Status checked = check_payload(*at.row.get(), *present);
    if (!checked.ok()) return checked;
    const HlcStamp flushed = databases_.flush_stamp(at.db);
    if (flushed != 0) terms.cleared = {flushed, UINT64_MAX};
  } else {
    terms.cleared = store_.death_at(at);
  }
  // What expires in this very millisecond, or when the clock has just been set back, dies above its time.
  if (terms.version.stamp <= terms.cleared.stamp) {
    terms.version.stamp = store_.stamp_above(terms.cleared.stamp);
  }
  const Result<EditedCollection> edited = edit_collection(kind, present, changes, terms);
  if (!edited.ok()) return edited.status();
  if (edited->changed == 0) return size_t{0};
  if (edited->living == 0 && !terms.has_copies) {
    if (at.row) write_key(at, RowView{RowKind::kTombstone, terms.version, 0, {}});
  } else {
    ++key_changes_;
    store_.write_encoded(at, edited->row);
  }
  return edited->changed;
}

Status Tick::put_elements(uint16_t db, std::string_view key, RowKind kind,
                          std::span<ElementChange> elements, uint64_t expires_at_ms) {
  if (elements.empty() || (expires_at_ms != 0 && expires_at_ms <= expiry_.now_ms())) {
    erase(db, key);
    return {};
  }
  RowPlace& at = store_.locate(db, key);
  if (!at.known) return {};
  EditTerms terms;
  terms.version = store_.next_version(at);
  terms.cleared = all_before(terms.version);
  terms.now_ms = expiry_.now_ms();
  terms.has_copies = shared_.has_copies();
  const Result<EditedCollection> made = edit_collection(kind, std::nullopt, elements, terms);
  if (!made.ok()) return made.status();
  if (made->living == 0) {
    erase(db, key);
    return {};
  }
  ++key_changes_;
  const RowView row = *decode_row(made->row);
  store_.write_encoded(at, expires_at_ms == 0 ? made->row
                                              : expire_collection(row, terms.version, expires_at_ms,
                                                                  terms.has_copies));
  return {};
}

void Tick::put_copy(uint16_t db, std::string_view key, const RowView& value) {
  assert(is_collection(value.kind));
  RowPlace& at = store_.locate(db, key);
  if (!at.known) return;
  const Version version = store_.next_version(at);
  ++key_changes_;
  store_.write_encoded(at, renew_collection(value, version, all_before(version), key_expiry(value),
                                            expiry_.now_ms(), shared_.has_copies()));
}

}  // namespace syntropy
