#include "storage/keyspace/large/page_read_ahead.h"

#include <xxhash.h>

#include <algorithm>

#include "storage/base/coding.h"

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

std::string PageReadAhead::key_of(uint64_t number) const {
  std::string key = first_key_;
  store_be<uint32_t>(&key[key.size() - sizeof(uint32_t)], static_cast<uint32_t>(number));
  return key;
}

// Stops at a page that is missing.
void PageReadAhead::take(uint64_t from, uint64_t to) {
  first_ = from;
  held_.clear();
  size_t bytes = 0;
  rows_.walk(key_of(from), key_of(to), [&](std::string_view key, std::string_view value) {
    if (key != key_of(first_ + held_.size())) return false;
    held_.push_back(RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value));
    bytes += held_.back()->footprint();
    return bytes < kMaxBytes;
  });
}

}  // namespace syntropy
