#include "server/sites/log_shipper.h"

#include <algorithm>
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

// Returns how many bytes of `unread_` are whole records.
Result<size_t> LogShipper::read_records(uint64_t end, size_t bytes) {
  while (reader_->offset() < end) {
    const Result<std::string> read =
        reader_->read(std::min<uint64_t>(bytes, end - reader_->offset()));
    if (!read.ok()) return read.status();
    if (read->empty()) return Status::not_found("the log was cut");
    unread_ += *read;
    Result<size_t> whole = whole_log_records(unread_);
    if (!whole.ok() || *whole != 0) return whole;
  }
  return size_t{0};
}

Result<LogShipper::Batch> LogShipper::next(uint64_t end, size_t bytes, const KnownWrites& known) {
  const Result<size_t> whole = read_records(end, bytes);
  if (!whole.ok()) return whole.status();
  std::vector<std::pair<std::string_view, std::string_view>> rows;
  std::unordered_map<std::string_view, size_t> places;  // in `rows`
  for (std::string_view rest(unread_.data(), *whole); !rest.empty();) {
    const size_t size = *log_record_size(rest);
    std::shared_ptr<const EchoTable::Entry> echo = echoes_.find(offset_);
    if (echo && !echo->spares(terms_.peer)) echo.reset();
    LogRecordReader reader(rest.substr(0, size));
    LogItem item;
    Result<bool> more = reader.next(&item);
    for (; more.ok() && *more; more = reader.next(&item)) {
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
  for (const auto& [row_key, value] : rows) {
    const SiteRow& row = batch.rows.emplace_back(row_to_send(row_key, value, known));
    batch.bytes += row.key.size() + row.value.size();
  }
  unread_ = unread_.substr(*whole);
  return batch;
}

}  // namespace syntropy
