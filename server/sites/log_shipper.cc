#include "server/sites/log_shipper.h"

#include <algorithm>
#include <cassert>
#include <unordered_map>
#include <utility>

#include "storage/row/sites/collection_delta.h"

namespace syntropy {
namespace {

// The rows of one batch, in the order of the log. It points into the records.
class BatchRows {
 public:
  explicit BatchRows(size_t log_bytes) {
    constexpr size_t kUsualRowBytes = 128;
    places_.reserve(log_bytes / kUsualRowBytes);
  }

  /// The item is a row, or a patch with its hash. If it can, it takes the place of the key's last one.
  void add(const LogItem& item) {
    const auto [place, is_new] = places_.try_emplace(item.row_key, rows_.size());
    if (is_new) rows_.emplace_back();
    Row* row = &rows_[place->second];
    if (!item.is_patch()) {
      *row = {item.row_key, item.row_value};
      return;
    }
    if (!row->whole.empty() || !row->delta.add(item.row_value)) {
      place->second = rows_.size();
      row = &rows_.emplace_back();
      row->delta.add(item.row_value);
    }
    row->key = item.row_key;
    row->whole_hash = item.whole_hash;
  }
  /// The row has changed by an item that is not sent. A delta across that item would have outdated elements.
  void skip(const LogItem& item) { places_.erase(item.row_key); }

  LogShipper::Batch finish(const IsKnownWrite& is_known) const {
    LogShipper::Batch batch;
    batch.rows.reserve(rows_.size());
    for (const Row& row : rows_) {
      std::string value = row.delta.empty() ? std::string(row.whole) : row.delta.finish(is_known);
      batch.bytes += row.key.size() + value.size();
      batch.rows.push_back({std::string(row.key), std::move(value), row.whole_hash});
    }
    return batch;
  }

 private:
  struct Row {
    std::string_view key;
    std::string_view whole;  // empty: it is a delta
    DeltaBuilder delta = {};
    uint64_t whole_hash = 0;  // as in SiteRow
  };

  std::vector<Row> rows_;
  std::unordered_map<std::string_view, size_t> places_;  // of each key's last row
};

}  // namespace

LogShipper::LogShipper(SiteLog& log, uint64_t offset, const EchoTable& echoes,
                       const LinkTerms& terms, HlcStamp peer_clock)
    : log_(log), offset_(offset), echoes_(echoes), terms_(terms), peer_clock_(peer_clock) {
  if (log.covers(offset)) reader_.emplace(log, offset);
}

void LogShipper::feed(LogSegment segment) {
  assert(segment.begin <= offset_ && offset_ < segment.begin + segment.records.size());
  reader_.reset();
  fed_echoes_ = std::move(segment.echoes);
  fed_end_ = segment.begin + segment.records.size();
  unread_ = segment.records.substr(offset_ - segment.begin);
}

// Returns how many bytes of `unread_` are the records of the next batch.
Result<size_t> LogShipper::read_records(uint64_t end, size_t bytes) {
  while (offset_ < end) {
    size_t whole = 0;
    while (whole < bytes && offset_ + whole < end) {
      const Result<size_t> size = log_record_size(std::string_view(unread_).substr(whole));
      if (!size.ok()) return size.status();
      if (*size == 0) break;
      whole += *size;
    }
    if (whole != 0) return whole;
    const uint64_t from = offset_ + unread_.size();
    if (!reader_) reader_.emplace(log_, from);
    const Result<std::string> read = reader_->read(std::min<uint64_t>(bytes, end - from));
    if (!read.ok() || read->empty()) {
      reader_.reset();
      return Status::not_found("the backlog doesn't reach that far");
    }
    unread_ += *read;
  }
  return size_t{0};
}

Result<LogShipper::Batch> LogShipper::next(uint64_t end, size_t bytes) {
  const Result<size_t> whole = read_records(end, bytes);
  if (!whole.ok()) return whole.status();
  BatchRows rows(std::min(*whole, bytes));
  for (std::string_view rest(unread_.data(), *whole); !rest.empty();) {
    const size_t size = *log_record_size(rest);
    std::shared_ptr<const EchoTable::Entry> echo =
        (offset_ < fed_end_ ? *fed_echoes_ : echoes_).find(offset_);
    if (echo && !echo->spares(terms_.peer, terms_.peer_writer)) echo.reset();
    LogRecordReader reader(rest.substr(0, size));
    LogItem item;
    Result<bool> more = reader.next(&item);
    for (; more.ok() && *more; more = reader.next(&item)) {
      if (!terms_.outgoing.admits(item.row_key)) continue;
      const bool is_row = !item.is_patch();
      const bool is_echo =
          echo && echo->has(is_row ? hash_of_row(item.row_key, item.row_value) : item.whole_hash);
      // The peer must still get the write that has lost in this merge, to count it and to keep it.
      if (echo && is_row && !is_collection(peek_kind(item.row_value))) rows.skip(item);
      is_echo ? rows.skip(item) : rows.add(item);
    }
    if (!more.ok()) return more.status();
    rest.remove_prefix(size);
    offset_ += size;
  }
  // The patch of a merge has the peer's own writes. The peer may have lost those from before this round.
  Batch batch = rows.finish([this](Version write) {
    return write.writer == terms_.peer_writer && write.stamp > peer_clock_;
  });
  unread_ = unread_.substr(*whole);
  return batch;
}

}  // namespace syntropy
