#include "server/cluster/sets/leader_mark.h"

#include <algorithm>
#include <cassert>
#include <functional>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

constexpr uint16_t kMarkLane = UINT16_MAX;

void read_lineage_id(ByteReader* reader, LineageId* id) {
  std::string_view bytes;
  reader->read_bytes(LineageId::kBytes, &bytes);
  *id = LineageId::from_bytes(bytes).value_or(LineageId());
}

}  // namespace

std::string encode_mark(const LeaderMark& mark) {
  std::string batch;
  batch.reserve(sizeof(kMarkLane) + sizeof(mark));
  put_fixed16_le(&batch, kMarkLane);
  put_fixed64_le(&batch, mark.process);
  batch.append(mark.lineage.bytes());
  put_fixed64_le(&batch, mark.start);
  batch.append(mark.previous.bytes());
  put_fixed64_le(&batch, mark.reported);
  return batch;
}

std::optional<LeaderMark> take_mark(std::string* bytes) {
  ByteReader reader(*bytes);
  uint16_t lane = 0;
  if (!reader.read_fixed16_le(&lane) || lane != kMarkLane) return std::nullopt;
  LeaderMark mark;
  reader.read_fixed64_le(&mark.process);
  read_lineage_id(&reader, &mark.lineage);
  reader.read_fixed64_le(&mark.start);
  read_lineage_id(&reader, &mark.previous);
  if (!reader.read_fixed64_le(&mark.reported)) return std::nullopt;
  bytes->erase(0, bytes->size() - reader.rest().size());
  return mark;
}

Marker::Unreported::Unreported(Marker& marker, uint64_t offset) : marker_(marker) {
  const std::lock_guard lock(marker_.mutex_);
  entry_ = marker_.unreported_.insert(offset);
}

Marker::Unreported::~Unreported() {
  const std::lock_guard lock(marker_.mutex_);
  marker_.unreported_.erase(entry_);
  marker_.reported_.notify_all();
}

uint64_t Marker::first_unreported(const Unreported* except) const {
  assert(except == nullptr || &except->marker_ == this);
  auto first = unreported_.begin();
  if (except != nullptr && first == except->entry_) ++first;
  return first == unreported_.end() ? UINT64_MAX : *first;
}

void Marker::await_receipts(uint64_t offset, std::chrono::milliseconds timeout) {
  std::unique_lock lock(mutex_);
  reported_.wait_for(lock, timeout, [&] { return first_unreported(nullptr) >= offset; });
}

std::optional<LeaderMark> Marker::mark(const LogPosition& position, const ClusterGate& gate,
                                       const Unreported* own) {
  const History& history = position.history;
  if (history.empty()) return std::nullopt;
  LeaderMark mark;
  mark.lineage = history.back().id;
  mark.start = history.back().start;
  if (history.size() > 1) mark.previous = history[history.size() - 2].id;
  if (mark.term() == 0 || !gate.has_committed(WriteAcks::kMajority, mark.term(), mark.start))
    return std::nullopt;
  const std::lock_guard lock(mutex_);
  // No other process has written the first lineage that this one marks.
  mark.process = last_ ? last_->process : std::hash<std::string_view>()(mark.lineage.bytes());
  mark.reported = std::min(position.offset, first_unreported(own));
  return last_ = mark;
}

std::optional<LeaderMark> Marker::last() const {
  const std::lock_guard lock(mutex_);
  return last_;
}

}  // namespace syntropy
