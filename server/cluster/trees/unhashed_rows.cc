#include "server/cluster/trees/unhashed_rows.h"

#include <xxhash.h>

#include <utility>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

bool is_long_row(const RowBlock* row) {
  return row != nullptr && row->value_bytes() >= RowBlock::kMinPartialBytes;
}

// No mark if there is no row.
RowMark mark_changed(const RowBlock* row) {
  if (row == nullptr) return {};
  const auto slot = load_be<uint16_t>(row->key().data());
  const auto hash = load_be<uint32_t>(row->key().data() + 2 * sizeof(uint16_t));
  return mark_row(slot, hash, row->digest());
}

}  // namespace

std::optional<MarkChange> UnhashedRows::stage(const RowChange& change, bool may_defer) {
  const auto [before, after] = change;
  if (before != nullptr && before->is_ghost()) {
    const auto listed = find(before->hash(), before->key());
    if (listed != rows_.end()) return stage_leaving(listed, after);
  }
  if (before == nullptr || !is_long_row(before))
    return MarkChange{mark_changed(before), mark_changed(after)};
  may_defer = may_defer && is_long_row(after);
  if (may_defer && before->tag() == epoch_) return std::nullopt;
  if (const auto listed = find(before->hash(), before->key()); listed != rows_.end()) {
    before->set_tag(epoch_);
    if (may_defer) return std::nullopt;
    return stage_leaving(listed, after);
  }
  const RowMark mark = mark_changed(before);
  // A row that was just read from a table is unlikely to change again soon.
  const bool pays = may_defer && after->is_partial() && before->log_sequence() != 0;
  if (!pays || rows_.size() + entering_.size() >= kMaxRows || bytes_ >= kMaxBytes) {
    return MarkChange{mark, mark_changed(after)};
  }
  entering_.emplace_back(before->hash(),
                         Row{std::string(before->key()), mark, after->value_bytes()});
  return MarkChange::of_unhashed(position_of(mark.element));
}

MarkChange UnhashedRows::stage_leaving(Rows::iterator listed, const RowBlock* after) {
  leaving_.push_back(listed);
  return {listed->second.mark, mark_changed(after)};
}

void UnhashedRows::commit() {
  for (const Rows::iterator row : leaving_) erase(row);
  for (auto& [hash, row] : entering_) {
    bytes_ += row.bytes;
    rows_.emplace(hash, std::move(row));
  }
  size_.store(rows_.size(), std::memory_order_release);
  abort();
}

void UnhashedRows::abort() {
  entering_.clear();
  leaving_.clear();
}

void UnhashedRows::clear() {
  abort();
  ++epoch_;
  rows_.clear();
  bytes_ = 0;
  size_.store(0, std::memory_order_release);
}

std::vector<std::string> UnhashedRows::some_keys(size_t count) const {
  std::vector<std::string> keys;
  for (auto row = rows_.begin(); row != rows_.end() && keys.size() < count; ++row)
    keys.push_back(row->second.key);
  return keys;
}

std::optional<RowMark> UnhashedRows::remove(std::string_view row_key) {
  const auto listed = find(XXH3_64bits(row_key.data(), row_key.size()), row_key);
  if (listed == rows_.end()) return std::nullopt;
  const RowMark mark = listed->second.mark;
  erase(listed);
  return mark;
}

UnhashedRows::Rows::iterator UnhashedRows::find(uint64_t hash, std::string_view key) {
  if (const auto row = rows_.find(hash); row == rows_.end() || row->second.key == key) return row;
  for (auto [row, end] = rows_.equal_range(hash); row != end; ++row) {
    if (row->second.key == key) return row;
  }
  return rows_.end();
}

void UnhashedRows::erase(Rows::iterator row) {
  bytes_ -= row->second.bytes;
  ++epoch_;
  rows_.erase(row);
  size_.store(rows_.size(), std::memory_order_release);
}

}  // namespace syntropy
