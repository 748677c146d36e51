// RandomWriter: writes what makes a log hard to follow: patches, keys that a batch changes twice, compressed
// commits, and changes of long rows that happen in place or become patch chains.
#pragma once

#include <xxhash.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "storage/base/random.h"
#include "storage/engine/logged/dirty_set.h"
#include "tests/storage/engine/logged_contents.h"

namespace syntropy::testing {

class RandomWriter {
 public:
  /// Gets the batch before it is written, and what the store has after it.
  using Prepare = std::function<void(EngineBatch&, Contents)>;

  explicit RandomWriter(uint64_t seed) : random_(seed) {}

  /// `contents`: what the engine has. Returns what Engine::write() does.
  Status write(Engine& engine, Contents contents, const Prepare& prepare) {
    const std::unique_ptr<EngineBatch> batch = engine.new_batch();
    std::deque<BlockChange> changes;
    if (random_.one_in(2)) {
      for (uint64_t left = 1 + random_.below(4); left > 0; --left) change_row(*batch, &contents);
    } else {
      const uint64_t first = random_.below(kLongRows);
      for (uint64_t row = first + random_.below(2) + 1; row-- > first;)
        change_long_row("long" + std::to_string(row % kLongRows), *batch, &changes, &contents);
    }
    prepare(*batch, std::move(contents));
    if (Status written = engine.write(*batch); !written.ok()) return written;
    for (const BlockChange& change : changes) {
      cache_[std::string(change.current->key())] = change.current;
      chained_writes_ += change.current->log_number() == kChainedNumber ? 1 : 0;
    }
    return {};
  }

  /// To be called when the engine has changed in another way.
  void drop_cache() { cache_.clear(); }
  uint64_t chained_writes() const { return chained_writes_; }

 private:
  static constexpr uint64_t kLongRows = 6;

  static RowRef block_of(const std::string& key, std::string_view value) {
    return RowBlock::make(XXH3_64bits(key.data(), key.size()), key, value);
  }

  void change_row(EngineBatch& batch, Contents* contents) {
    const std::string key = (random_.one_in(4) ? kPage : "row") + std::to_string(random_.below(15));
    const PriorValue prior = contents->contains(key) ? PriorValue::kSimilar : PriorValue::kAbsent;
    std::string& value = (*contents)[key];
    value.replace(random_.below(value.size() + 1), random_.below(value.size() > 300 ? 99 : 25),
                  std::to_string(random_.next()));
    if (key.starts_with(kPage) && random_.one_in(3)) value = value.substr(0, 99) + repeats(600);
    if (random_.one_in(4)) {
      batch.erase_block(block_of(key, {}), prior);
      contents->erase(key);
    } else {
      batch.put_block(block_of(key, value), prior);
    }
  }

  // As a tick does it, with the row cache.
  void change_long_row(const std::string& key, EngineBatch& batch, std::deque<BlockChange>* changes,
                       Contents* contents) {
    static constexpr std::string_view kBytes = "xyxy0123456789012345678901234567890123456789";
    std::string& value = (*contents)[key];
    if (value.empty() || random_.one_in(60)) {
      batch.put(key, value = repeats(2100 + random_.below(500)));
      cache_.erase(key);
      return;
    }
    RowRef& cached = cache_[key];
    if (!cached) cached = block_of(key, value);
    cached->set_cached(RowBlock::Cached::kHidden);
    // Half of the changes are of one byte with two values, so a row often returns to a former value.
    Splice splice{100, 1, kBytes.substr(random_.below(2), 1)};
    if (random_.one_in(2)) {
      splice = {random_.below(value.size() - 50), random_.below(40),
                kBytes.substr(random_.below(4), random_.below(40))};
    }
    value.replace(splice.offset, splice.dropped, splice.added);
    changes->push_back(
        {.base = cached, .current = cached->make_partial({&splice, 1}), .is_base_kept = true});
    batch.replace_block(&changes->back(), PriorValue::kSimilar);
  }

  SeededRandom random_;
  std::map<std::string, RowRef> cache_;  // of long rows
  uint64_t chained_writes_ = 0;
};

}  // namespace syntropy::testing
