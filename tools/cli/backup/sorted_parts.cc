// The records of the store. No row key begins with another one, so the parts of a value follow their head.
//
//   key                                    value
//   head_row_key                           the head
//   head_row_key kind:u8 score? name       the part; the score only in a sorted set
#include "tools/cli/backup/sorted_parts.h"

#include <optional>
#include <utility>

#include "storage/base/slot.h"
#include "storage/row/local_keys.h"
#include "storage/row/part.h"
#include "storage/row/score.h"
#include "storage/types/piece_collector.h"
#include "tools/cli/backup/row_loader.h"

namespace syntropy {
namespace {

constexpr size_t kSortedPartsBatchBytes = size_t{1} << 20;
constexpr char kRestoringLargeValues[] = "restoring large values";

size_t score_bytes_of(RowKind kind) { return has_scores(kind) ? kScoreBytes : 0; }

}  // namespace

// Walks the parts that belong to one head, in their sorted order.
class SortedParts::PartCursor {
 public:
  /// `records` stands at the head, and must outlive this.
  explicit PartCursor(EngineIterator& records)
      : records_(records), head_key_(records.key()), head_row_(records.value()) {
    const RowKeyView key = *decode_row_key(head_key_);
    head_ = {key.db, key.key, *decode_row(head_row_)};
    floor_ = part_floor(head_.row, kind());
    next();
  }
  PartCursor(const PartCursor&) = delete;
  PartCursor& operator=(const PartCursor&) = delete;

  const std::string& head_key() const { return head_key_; }
  const std::string& head_row() const { return head_row_; }
  const StoredValue& head() const { return head_; }
  RowKind kind() const { return head_.row.kind; }

  /// False behind the last part, and after an error.
  bool valid() const { return records_.valid() && records_.key().starts_with(head_key_); }
  Status status() const { return records_.status(); }
  // The views are valid until next().
  std::string_view name() const {
    return records_.key().substr(head_key_.size() + 1 + score_bytes_of(kind()));
  }
  std::string_view encoded() const { return records_.value(); }
  RowView row() const { return *decode_row(encoded()); }

  void next() {
    for (records_.next(); valid() && !belongs();) records_.next();
  }

 private:
  bool belongs() const {
    return static_cast<RowKind>(records_.key()[head_key_.size()]) == kind() &&
           row().version > floor_;
  }

  EngineIterator& records_;
  const std::string head_key_;
  const std::string head_row_;
  StoredValue head_;  // points into the two strings
  Version floor_;
};

Status SortedParts::add(std::string_view row_key, std::string_view row) {
  const RowKeyView key = *decode_row_key(row_key);
  if (key.subkey.empty()) {
    batch_->put(row_key, row);
  } else {
    const PartOwner owner = owner_of(key);
    std::string sort_key = owner.head_key();
    sort_key += static_cast<char>(owner.kind);
    sort_key += decode_row(row)->payload.substr(0, score_bytes_of(owner.kind));
    batch_->put(sort_key.append(name_of(key)), row);
  }
  return batch_->bytes() < kSortedPartsBatchBytes ? Status() : flush();
}

Status SortedParts::flush() {
  const Status written = batch_->empty() ? Status() : store_->write(*batch_);
  batch_->clear();
  return written.ok() ? store_->health() : written;
}

Status SortedParts::for_each(const BackupPulse& pulse, const Visitor& visit) {
  if (Status flushed = flush(); !flushed.ok()) return flushed;
  const auto records = store_->iterate({}, std::string(kRowKeysEnd), nullptr);
  for (records->seek({}); records->valid();) {
    // Only the key of a head is a row key. This part has no head, or the visitor has not read it.
    if (!decode_row_key(records->key()).ok()) {
      records->next();
      continue;
    }
    PartCursor parts(*records);
    const bool needs_reader = !is_collection(parts.kind()) || is_sequence(parts.kind());
    Status done = needs_reader ? visit_merged(parts, pulse, visit) : visit_exported(parts, visit);
    if (done.ok()) done = pulse(kRestoringLargeValues, slot_of_row(parts.head_key()), kSlotCount);
    if (!done.ok()) return done;
  }
  return records->status();
}

Status SortedParts::visit_exported(PartCursor& parts, const Visitor& visit) const {
  const auto export_pieces = [&](size_t piece_bytes,
                                 const RestoredValue::PieceVisitor& take) -> Result<ValueContent> {
    const uint64_t now_ms = now_ms_();
    PieceCollector pieces(type_of(parts.kind()), piece_bytes, take);
    DigitsBuffer digits;
    for (; parts.valid(); parts.next()) {
      const RowView part = parts.row();
      if (part.expired(now_ms)) continue;
      pieces.add(export_element(parts.kind(), parts.name(), part, &digits));
    }
    if (!parts.status().ok()) return parts.status();
    return std::move(pieces).finish();
  };
  const StoredValue& head = parts.head();
  if (head.row.expired(now_ms_())) return {};
  return visit({head.physical_db, head.key, key_expiry(head.row), export_pieces});
}

Status SortedParts::visit_merged(PartCursor& parts, const BackupPulse& pulse,
                                 const Visitor& visit) {
  constexpr uint64_t kPartsPerPulse = 256;
  RowLoader loader(keyspace_);
  Status done = loader.add(parts.head_key(), parts.head_row());
  for (uint64_t count = 1; done.ok() && parts.valid(); parts.next(), ++count) {
    done = loader.add(part_row_key(parts.head_key(), parts.kind(), parts.name()), parts.encoded());
    if (done.ok() && count % kPartsPerPulse == 0)
      done = pulse(kRestoringLargeValues, slot_of_row(parts.head_key()), kSlotCount);
  }
  if (done.ok()) done = parts.status();
  if (done.ok()) done = loader.commit();
  if (!done.ok()) return done;
  Tick tick(keyspace_);
  tick.begin_command(now_ms_(), ReadTier::kDisk);
  const std::optional<StoredValue> value =
      find_value(tick, parts.head().physical_db, parts.head().key);
  return value ? visit(RestoredValue::of(tick, *value)) : tick.error();
}

}  // namespace syntropy
