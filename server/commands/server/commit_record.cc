#include "server/commands/server/commit_record.h"

#include <utility>

#include "storage/log/backup_item.h"

namespace syntropy {

void CommitRecord::reset(SlotRanges slots, uint64_t offset) {
  commits_.clear();
  bytes_ = 0;
  taken_slots_ = std::move(slots);
  offset_ = offset;
}

void CommitRecord::push(Commit commit) {
  bytes_ += commit.bytes();
  commits_.push_back(std::move(commit));
}

void CommitRecord::pop() {
  Commit& commit = commits_.front();
  if (commit.new_slots) taken_slots_ = *std::move(commit.new_slots);
  bytes_ -= commit.bytes();
  commits_.pop_front();
}

void CommitRecord::add(uint64_t time_ms, uint64_t offset, std::string items) {
  offset_ = offset;
  if (!items.empty()) push({time_ms, offset, std::move(items)});
}

void CommitRecord::change_slots(uint64_t time_ms, const SlotRanges& slots) {
  std::string encoded;
  slots.encode(&encoded);
  Commit commit{time_ms, offset_, {}, slots};
  put_backup_item(&commit.items, {BackupItem::Kind::kSlots, 0, {}, encoded});
  push(std::move(commit));
}

void CommitRecord::discard_up_to(uint64_t offset) {
  while (!commits_.empty() && commits_.front().offset <= offset) pop();
}

CommitRecord::Chunk CommitRecord::take() {
  constexpr size_t kChunkBytes = size_t{8} << 20;
  Chunk chunk;
  while (!commits_.empty() && chunk.items.size() < kChunkBytes) {
    const Commit& commit = commits_.front();
    if (commit.new_slots && !chunk.items.empty()) break;
    put_backup_item(&chunk.items, {BackupItem::Kind::kTime, commit.time_ms});
    chunk.items += commit.items;
    chunk.offset = commit.offset;
    pop();
  }
  chunk.slots = taken_slots_;
  if (commits_.empty()) {
    chunk.offset = offset_;
  } else {
    chunk.next_ms = commits_.front().time_ms;
  }
  return chunk;
}

}  // namespace syntropy
