#include "tools/cli/feed/feed_order.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <utility>

namespace syntropy {

FeedOrder::FeedOrder(const std::vector<Position>& positions) {
  for (const Position& position : positions) shards_.push_back({position, position.id});
}

std::optional<EntryId> FeedOrder::next_read(size_t shard) const {
  const Shard& at = shards_.at(shard);
  return at.entries.empty() ? std::optional(at.last_taken_or_passed) : std::nullopt;
}

void FeedOrder::add(size_t shard, std::vector<FeedItem> entries, bool is_at_end) {
  Shard& at = shards_.at(shard);
  assert(at.entries.empty());
  std::ranges::move(entries, std::back_inserter(at.entries));
  at.read_number = ++reads_;
  at.is_at_end = is_at_end;
}

std::optional<size_t> FeedOrder::due_shard() const {
  std::optional<size_t> lowest;
  for (size_t i = 0; i < shards_.size(); ++i) {
    if (shards_[i].entries.empty()) continue;
    if (!lowest || shards_[i].entries.front().version < shards_[*lowest].entries.front().version)
      lowest = i;
  }
  const auto may_have_earlier = [&](const Shard& other) {
    return other.entries.empty() &&
           (!other.is_at_end || other.read_number < shards_[*lowest].read_number);
  };
  return lowest && std::ranges::none_of(shards_, may_have_earlier) ? lowest : std::nullopt;
}

std::optional<FeedOrder::Run> FeedOrder::take_run() {
  const std::optional<size_t> shard = due_shard();
  if (!shard) return std::nullopt;
  Shard& at = shards_[*shard];
  Run run{*shard, {}, {}};
  do {
    FeedItem entry = std::move(at.entries.front());
    at.entries.pop_front();
    const EntryId passed = std::exchange(at.last_taken_or_passed, entry.id);
    const bool has_gap = entry.previous > passed;
    // A replaced primary has handed this entry over. Its successor has its own entries for what it took
    // of that write. A version may also fall after a restore, but that entry follows the last one.
    const bool is_late =
        !has_gap && entry.version < at.taken.version && entry.previous != at.taken.id;
    if (is_late) continue;
    at.taken = {entry.id, entry.version};
    run.items.push_back({std::move(entry), has_gap ? std::optional(passed) : std::nullopt});
  } while (due_shard() == shard);
  run.end = at.last_taken_or_passed;
  return run;
}

bool FeedOrder::is_at_end() const {
  return std::ranges::all_of(
      shards_, [](const Shard& shard) { return shard.is_at_end && shard.entries.empty(); });
}

}  // namespace syntropy
