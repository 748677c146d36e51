#include "storage/keyspace/tick_scan.h"

#include <algorithm>

#include "storage/base/coding.h"
#include "storage/row/life.h"

namespace syntropy {
namespace {

std::string begin_of_stretch(uint16_t slot, uint16_t db) {
  std::string position;
  encode_row_position(slot, db, 0, &position);
  return position;
}

// After a seek the iterator stays within so many slots. It passes over erased keys unseen, and would
// otherwise go through all of them on its way to a row of any database.
constexpr uint32_t kWindowSlots = 16;

// During an overrun a key may be alive without being counted.
TickScan::Content content_to_walk(const SharedState& shared, TickScan::Content wanted) {
  return shared.expiry.overrun_ms.load() != 0 ? TickScan::Content::kRows : wanted;
}

}  // namespace

TickScan::TickScan(SharedState& shared, Overlay& overlay, uint16_t physical_db,
                   const std::string& lower, Content wanted, uint16_t end_slot)
    : db_(physical_db),
      end_slot_(end_slot),
      end_(begin_of_stretch(end_slot, 0)),
      walk_(*shared.slots, physical_db, content_to_walk(shared, wanted)),
      flushed_(shared.databases.at[physical_db].flush_stamp.load()),
      drained_ms_(shared.expiry.watermark_ms.load()),
      stored_(shared.engine.iterate(lower, end_, nullptr)),
      slots_(walk_.slots()),
      overlay_(overlay),
      order_(overlay.by_key()),
      written_(order_.lower_bound(lower)) {
  const auto slot = load_be<uint16_t>(lower.data());
  if (slot < end_slot && slots_[slot] && lower > begin_of_stretch(slot, db_)) {
    seek_stored(lower);
  } else {
    seek_from_slot(slot);
  }
  find_current();
}

TickScan::~TickScan() {
  if (!status_.ok() || ReadAroundDamage::active()) return;
  // The rest of the present slot is unread.
  if (stored_slot_ < end_slot_) without_keys_.reset(stored_slot_);
  if (without_keys_.any()) walk_.note_without_keys(without_keys_);
}

void TickScan::next() {
  if (!at_written_) {
    stored_->next();
  } else {
    // The written row replaces a stored one of the same key.
    if (has_stored_ && stored_->key() == written_->first) stored_->next();
    ++written_;
  }
  find_current();
}

// Rows are ordered by slot first, so each slot has a stretch of this database.
std::string TickScan::next_stretch(uint16_t slot, uint16_t area) const {
  return begin_of_stretch(static_cast<uint16_t>(area < db_ ? slot : slot + 1), db_);
}

// To the database's stretch in the first slot from there on that is worth a look.
void TickScan::seek_from_slot(uint32_t slot) {
  while (slot < end_slot_ && !slots_[slot]) ++slot;
  stored_slot_ = std::min<uint32_t>(slot, end_slot_);
  if (stored_slot_ == end_slot_) return;
  without_keys_.set(slot);
  seek_stored(begin_of_stretch(static_cast<uint16_t>(slot), db_));
}

void TickScan::seek_stored(const std::string& position) {
  stored_slot_ = load_be<uint16_t>(position.data());
  window_end_ = std::min<uint32_t>(stored_slot_ + kWindowSlots, end_slot_);
  stored_->seek_before(position, begin_of_stretch(static_cast<uint16_t>(window_end_), 0));
}

// False only if the row is not counted, and can't be until it is written or recounted.
bool TickScan::may_be_key(std::string_view stored_value) const {
  const Result<RowView> row = decode_row(stored_value);
  const auto is_drained = [&] { return row->expires_at_ms < drained_ms_; };
  return !row.ok() || life_of(*row, flushed_, is_drained) == Life::kCounted;
}

void TickScan::skip_other_databases() {
  has_stored_ = false;
  while (stored_slot_ < end_slot_ && status_.ok()) {
    const bool is_valid = stored_->valid();
    const Result<RowKeyView> at = is_valid ? decode_row_key(stored_->key()) : RowKeyView{};
    status_ = is_valid ? at.status() : stored_->status();
    if (!status_.ok()) return;
    const uint32_t slot = is_valid ? std::min<uint32_t>(at->slot, window_end_) : window_end_;
    // The slots that the iterator has passed have no further row.
    while (stored_slot_ < slot) {
      if (++stored_slot_ < window_end_ && slots_[stored_slot_]) without_keys_.set(stored_slot_);
    }
    const uint16_t area = at->subkey.empty() ? at->db : kPartsArea;
    if (slot == window_end_ || !slots_[slot] || area < db_) {
      seek_from_slot(slot);
    } else if (area > db_) {
      seek_from_slot(slot + 1);
    } else {
      if (without_keys_[slot] && may_be_key(stored_->value())) without_keys_.reset(slot);
      has_stored_ = true;
      return;
    }
  }
}

bool TickScan::is_written_next() const {
  return status_.ok() && written_ != order_.end() && written_->first < end_ &&
         (!has_stored_ || written_->first <= stored_->key());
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
    if (entry.current && has_stored_ && stored_->key() == key) {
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
  at_end_ = !at_written_ && !has_stored_;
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
