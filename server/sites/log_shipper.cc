#include "server/sites/log_shipper.h"

#include <algorithm>
#include <cassert>
#include <unordered_map>
#include <utility>

#include "storage/row/sites/collection_delta.h"

namespace syntropy {
namespace {

SiteRow row_to_send(std::string_view row_key, std::string_view value, const KnownWrites& known) {
  constexpr size_t kMinDeltaBytes = 256;
  const RowView row = *decode_row(value);
  // A row that has forgotten a deletion which the peer may lack tells of it only by what is missing.
  const bool may_be_delta = value.size() >= kMinDeltaBytes && is_collection(row.kind) &&
                            !is_spread(row) &&
                            parse_collection(row)->head.purged <= known.all_up_to;
  std::optional<std::string> delta;
  if (may_be_delta) delta = make_delta(row, [&known](Version write) { return known.has(write); });
  if (!delta) return {std::string(row_key), std::string(value)};
  return {std::string(row_key), std::move(*delta), hash_of_row(row_key, value)};
}

}  // namespace

LogShipper::LogShipper(ReplicationLog& log, uint64_t offset, const EchoTable& echoes,
                       const LinkTerms& terms)
    : log_(log), offset_(offset), echoes_(echoes), terms_(terms) {
  if (log.covers(offset)) reader_.emplace(log, offset, LogReader::For::kOtherSite);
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
    if (!reader_) reader_.emplace(log_, from, LogReader::For::kOtherSite);
    const Result<std::string> read = reader_->read(std::min<uint64_t>(bytes, end - from));
    if (!read.ok() || read->empty()) {
      reader_.reset();
      return Status::not_found("the backlog doesn't reach that far");
    }
    unread_ += *read;
  }
  return size_t{0};
}

Result<LogShipper::Batch> LogShipper::next(uint64_t end, size_t bytes, const KnownWrites& known) {
  const Result<size_t> whole = read_records(end, bytes);
  if (!whole.ok()) return whole.status();
  std::vector<std::pair<std::string_view, std::string_view>> rows;
  constexpr size_t kUsualRowBytes = 128;
  std::unordered_map<std::string_view, size_t> places;  // in `rows`
  places.reserve(std::min(*whole, bytes) / kUsualRowBytes);
  for (std::string_view rest(unread_.data(), *whole); !rest.empty();) {
    const size_t size = *log_record_size(rest);
    std::shared_ptr<const EchoTable::Entry> echo =
        (offset_ < fed_end_ ? *fed_echoes_ : echoes_).find(offset_);
    if (echo && !echo->spares(terms_.peer)) echo.reset();
    LogRecordReader reader(rest.substr(0, size));
    LogItem item;
    Result<bool> more = reader.next(&item);
    for (; more.ok() && *more; more = reader.next(&item)) {
      if (item.is_patch())
        return Status::unavailable("the log has a patch from before this site was linked");
      if (item.kind != LogItem::Kind::kRow || !terms_.outgoing.admits(item.row_key)) continue;
      if (echo && echo->has(hash_of_row(item.row_key, item.row_value))) continue;
      const auto [place, is_new] = places.try_emplace(item.row_key, rows.size());
      if (is_new) rows.emplace_back();
      rows[place->second] = {item.row_key, item.row_value};
    }
    if (!more.ok()) return more.status();
    rest.remove_prefix(size);
    offset_ += size;
  }
  Batch batch;
  batch.rows.reserve(rows.size());
  for (const auto& [row_key, value] : rows) {
    const SiteRow& row = batch.rows.emplace_back(row_to_send(row_key, value, known));
    batch.bytes += row.key.size() + row.value.size();
  }
  unread_ = unread_.substr(*whole);
  return batch;
}

}  // namespace syntropy
