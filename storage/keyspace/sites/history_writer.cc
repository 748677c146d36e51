#include "storage/keyspace/sites/history_writer.h"

#include <algorithm>
#include <string>

#include "storage/row/sites/history_format.h"

namespace syntropy {
namespace {

// A row that a wrong clock has drained is dead for clients, so its expiry counts as passed.
uint64_t time_of_write(TickStore& store, const RowPlace& at) {
  const Result<RowView> row = at.row ? decode_row(at.row->value()) : RowView();
  const bool is_drained = at.row && row.ok() && store.expiry().stays_dead(*row, at.row_key);
  return std::max(store.expiry().now_ms(), is_drained ? row->expires_at_ms : 0);
}

}  // namespace

HistoryWriter::HistoryWriter(TickStore& store, RowPlace& at)
    : store_(store),
      at_(at),
      stored_(at.row),
      terms_{store.next_version(at), store.purge_floor(at), time_of_write(store, at)} {
  const Result<RowView> row = stored_ ? decode_row(stored_->value()) : RowView();
  if (!row.ok() || row->version.stamp <= store.databases().flush_stamp(at.db)) return;
  if (is_scalar(row->kind)) {
    history_ = history_of(*row, HistoryUse::kKey);
  } else {
    const Result<HlcStamp> newest = newest_stamp_of(*row);
    history_.version = history_.cleared = all_up_to(newest.ok() ? *newest : row->version.stamp);
  }
}

void HistoryWriter::assign(std::string_view value, uint64_t expires_at_ms) {
  history_.assign(terms_, value, expires_at_ms);
  write();
}

void HistoryWriter::remove() {
  history_.remove(terms_);
  write();
}

void HistoryWriter::add(std::string_view delta) {
  history_.add(terms_, delta);
  write();
}

void HistoryWriter::set_expiry(uint64_t expires_at_ms) {
  history_.set_expiry(terms_, expires_at_ms);
  write();
}

void HistoryWriter::let_lapse() {
  history_.let_lapse(terms_);
  write();
}

void HistoryWriter::write() {
  std::string row;
  encode_history_row(history_, &row);
  store_.write_encoded(at_, row);
}

}  // namespace syntropy
