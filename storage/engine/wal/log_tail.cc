#include "storage/engine/wal/log_tail.h"

#include <algorithm>
#include <cassert>

namespace syntropy {
namespace {

constexpr size_t kTailChunkBytes = size_t{64} << 10;

}  // namespace

// The lock is taken for each chunk, so that a reader never waits for a long commit.
void LogTail::append(uint64_t offset, std::string_view bytes) {
  while (!bytes.empty()) {
    const std::lock_guard lock(mutex_);
    assert(chunks_.empty() || chunks_.back().end() == offset);
    if (chunks_.empty() || chunks_.back().bytes.size() == kTailChunkBytes)
      chunks_.emplace_back(offset).bytes.reserve(kTailChunkBytes);
    std::string& chunk = chunks_.back().bytes;
    const std::string_view part = bytes.substr(0, kTailChunkBytes - chunk.size());
    chunk.append(part);
    bytes.remove_prefix(part.size());
    offset += part.size();
  }
}

void LogTail::trim(uint64_t synced) {
  const std::lock_guard lock(mutex_);
  while (chunks_.size() > kKeptBytes / kTailChunkBytes && chunks_.front().end() <= synced)
    chunks_.pop_front();
}

void LogTail::truncate(uint64_t offset) {
  const std::lock_guard lock(mutex_);
  while (!chunks_.empty() && chunks_.back().begin >= offset) chunks_.pop_back();
  if (!chunks_.empty() && chunks_.back().end() > offset)
    chunks_.back().bytes.resize(offset - chunks_.back().begin);
}

std::optional<std::string> LogTail::read(uint64_t offset, uint64_t max_bytes) const {
  const std::lock_guard lock(mutex_);
  auto chunk = std::ranges::upper_bound(chunks_, offset, {}, &Chunk::end);
  if (chunk == chunks_.end() || chunk->begin > offset) return std::nullopt;
  const uint64_t wanted = std::min(max_bytes, chunks_.back().end() - offset);
  std::string bytes;
  bytes.reserve(wanted);
  for (; bytes.size() < wanted; ++chunk)
    bytes.append(chunk->bytes, offset + bytes.size() - chunk->begin, wanted - bytes.size());
  return bytes;
}

}  // namespace syntropy
