#include "storage/keyspace/large/page_read_ahead.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/row/part_records.h"

namespace syntropy {

RowRef PageReadAhead::read(uint64_t number, uint64_t pages) {
  if (std::exchange(epoch_, rows_.epoch()) != rows_.epoch()) {
    held_.clear();
    run_ = 0;
  }
  if (std::exchange(next_, number + 1) != number) run_ = 0;
  if (run_ >= kMinRun && !holds(number)) take(number, std::min(number + run_, pages));
  ++run_;
  return holds(number) ? held_[number - first_] : rows_.record(key_of(number));
}

std::string_view PageReadAhead::key_of(uint64_t number) {
  return renumber_record_key(&key_, number);
}

// Stops at a page that is missing or can't be read. That fails no command: the reader may not need the
// page. If it does, read() looks the page up, and the lookup fails.
void PageReadAhead::take(uint64_t from, uint64_t to) {
  first_ = from;
  held_.clear();
  size_t bytes = 0;
  const std::string begin(key_of(from));
  const std::string end(key_of(to));
  (void)rows_.try_walk(begin, end, [&](std::string_view key, std::string_view value) {
    if (key != key_of(first_ + held_.size())) return false;
    held_.push_back(RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value));
    bytes += held_.back()->footprint();
    return bytes < kMaxBytes;
  });
}

}  // namespace syntropy
