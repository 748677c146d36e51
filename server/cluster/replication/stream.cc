#include "server/cluster/replication/stream.h"

#include <cassert>
#include <utility>

#include "storage/log/log_record.h"

namespace syntropy {

size_t StreamSender::room() const {
  // A whole piece or none: else each small acknowledgement would make a small piece.
  if (finished_ || in_flight_ + options_.piece_bytes > options_.window_bytes) return 0;
  return options_.piece_bytes;
}

void StreamSender::push(std::string bytes) {
  assert(!bytes.empty() && !finished_);
  const auto add = [this](std::string piece) {
    const uint64_t offset = std::exchange(next_, next_ + piece.size());
    in_flight_ += piece.size();
    unacknowledged_.push_back({offset, std::move(piece), false});
  };
  if (bytes.size() <= options_.piece_bytes) return add(std::move(bytes));
  for (size_t at = 0; at < bytes.size(); at += options_.piece_bytes)
    add(bytes.substr(at, options_.piece_bytes));
}

void StreamSender::finish() {
  assert(!finished_);
  finished_ = true;
  unacknowledged_.push_back({next_, {}, true});
}

void StreamSender::acknowledged(uint64_t received, TimeMs now) {
  while (!unacknowledged_.empty()) {
    const StreamPiece& oldest = unacknowledged_.front();
    if (oldest.offset + oldest.bytes.size() + (oldest.last ? 1 : 0) > received) return;
    in_flight_ -= oldest.bytes.size();
    unacknowledged_.pop_front();
    if (sent_ > 0) --sent_;
    progress_ = now;
  }
}

void StreamSender::collect(TimeMs now, std::vector<StreamPiece>* pieces) {
  if (sent_ == 0) {
    progress_ = now;
  } else if (now >= next_deadline()) {
    sent_ = 0;
    progress_ = now;
  }
  for (; sent_ < unacknowledged_.size(); ++sent_) pieces->push_back(unacknowledged_[sent_]);
}

TimeMs StreamSender::next_deadline() const {
  return sent_ == 0 ? UINT64_MAX : progress_ + options_.retry_ms;
}

Status RecordReceiver::accept(const StreamPiece& piece) {
  const uint64_t end = piece.offset + piece.bytes.size();
  if (piece.offset > expected_ || finished_) return {};  // a gap: it will be sent again
  if (end > expected_) {
    buffer_.append(piece.bytes, expected_ - piece.offset);
    expected_ = end;
    Result<size_t> more = whole_log_records(untaken().substr(whole_));
    if (!more.ok()) return more.status();
    whole_ += *more;
  }
  if (piece.last && end == expected_) {
    if (whole_ != untaken().size()) return Status::corruption("a stream of records is cut off");
    finished_ = true;
  }
  return {};
}

std::string RecordReceiver::take(size_t max_bytes, uint64_t end,
                                 size_t (*weight)(std::string_view record)) {
  assert(has_records());
  size_t size = 0;
  size_t counted = 0;
  while (size < whole_) {
    const Result<size_t> next = log_record_size(untaken().substr(size));
    assert(next.ok() && *next > 0);  // accept() has seen to it
    counted += weight != nullptr ? weight(untaken().substr(size, *next)) : *next;
    if (size > 0 && (counted > max_bytes || taken_ + size >= end)) break;
    size += *next;
  }
  std::string records(untaken().substr(0, size));
  skipped_ += size;
  // A replica that lags has a full window here. It must not move all of that for each commit.
  if (skipped_ >= untaken().size()) buffer_.erase(0, std::exchange(skipped_, 0));
  whole_ -= size;
  taken_ += size;
  return records;
}

uint64_t RecordReceiver::received() const {
  if (has_records()) return taken_;
  return expected_ + (finished_ ? 1 : 0);
}

}  // namespace syntropy
