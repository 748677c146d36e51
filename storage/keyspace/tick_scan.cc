#include "storage/keyspace/tick_scan.h"

#include "storage/base/coding.h"

namespace syntropy {
namespace {

std::string begin_of_stretch(uint16_t slot, uint16_t db) {
  std::string position;
  encode_row_position(slot, db, 0, &position);
  return position;
}

}  // namespace

TickScan::TickScan(Engine& engine, Overlay& overlay, uint16_t physical_db, const std::string& lower,
                   uint16_t end_slot)
    : db_(physical_db),
      end_(begin_of_stretch(end_slot, 0)),
      stored_(engine.iterate(lower, end_, nullptr)),
      overlay_(overlay),
      order_(overlay.by_key()),
      written_(order_.lower_bound(lower)) {
  stored_->seek(lower);
  find_current();
}

void TickScan::next() {
  if (!at_written_) {
    stored_->next();
  } else {
    // The written row replaces a stored one of the same key.
    if (stored_->valid() && stored_->key() == written_->first) stored_->next();
    ++written_;
  }
  find_current();
}

// Rows are ordered by slot first, so each slot has a stretch of this database.
std::string TickScan::next_stretch(uint16_t slot, uint16_t area) const {
  return begin_of_stretch(static_cast<uint16_t>(area < db_ ? slot : slot + 1), db_);
}

void TickScan::skip_other_databases() {
  while (stored_->valid()) {
    Result<RowKeyView> at = decode_row_key(stored_->key());
    if (!at.ok()) {
      status_ = at.status();
      return;
    }
    const uint16_t area = at->subkey.empty() ? at->db : kPartsArea;
    if (area == db_) return;
    stored_->seek(next_stretch(at->slot, area));
  }
  status_ = stored_->status();
}

bool TickScan::is_written_next() const {
  return status_.ok() && written_ != order_.end() && written_->first < end_ &&
         (!stored_->valid() || written_->first <= stored_->key());
}

// Goes no further than the next stored row, so that a short scan passes few entries.
void TickScan::skip_written() {
  while (is_written_next()) {
    const std::string& key = written_->first;
    const auto area = load_be<uint16_t>(key.data() + sizeof(uint16_t));
    if (area != db_) {
      written_ = order_.lower_bound(next_stretch(load_be<uint16_t>(key.data()), area));
      continue;
    }
    const Overlay::Entry& entry = overlay_.entry(written_->second);
    if (entry.current && !entry.removed()) return;
    // A row that the tick has removed hides the one that is still stored.
    if (entry.current && stored_->valid() && stored_->key() == key) {
      stored_->next();
      skip_other_databases();
    }
    ++written_;
  }
}

void TickScan::find_current() {
  skip_other_databases();
  skip_written();
  at_written_ = is_written_next();
  at_end_ = !at_written_ && !(status_.ok() && stored_->valid());
  if (at_end_) return;
  row_key_ = at_written_ ? std::string_view(written_->first) : stored_->key();
  value_ = at_written_ ? overlay_.entry(written_->second).current->value() : stored_->value();
  Result<RowKeyView> key = decode_row_key(row_key_);
  if (!key.ok()) {
    status_ = key.status();
    at_end_ = true;
    return;
  }
  key_ = *key;
}

}  // namespace syntropy
