#include "storage/engine/logged/dirty_order.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "storage/base/coding.h"
#include "storage/base/prefetch.h"

namespace syntropy {
namespace {

// Merging two runs up to this length takes about a millisecond, for which a reader may have to wait.
constexpr size_t kMaxMergedRun = size_t{1} << 17;
// A cursor asks the processor for the entry that comes so many places later in a run.
constexpr ptrdiff_t kEntryPrefetchDistance = 4;

std::array<uint64_t, 2> prefix_of_key(std::string_view key) {
  char padded[2 * sizeof(uint64_t)] = {};
  key.copy(padded, sizeof(padded));
  return {load_be<uint64_t>(padded), load_be<uint64_t>(padded + sizeof(uint64_t))};
}

struct ByKey {
  bool operator()(const OrderedEntry& a, const OrderedEntry& b) const {
    if (a.prefix[0] != b.prefix[0]) return a.prefix[0] < b.prefix[0];
    if (a.prefix[1] != b.prefix[1]) return a.prefix[1] < b.prefix[1];
    return a.entry->key() < b.entry->key();
  }
};

}  // namespace

size_t rank_in_run(const DirtyRun& run, std::string_view key) {
  const std::array<uint64_t, 2> prefix = prefix_of_key(key);
  const auto found = std::partition_point(run.begin(), run.end(), [&](const OrderedEntry& item) {
    return item.prefix != prefix ? item.prefix < prefix : item.entry->key() < key;
  });
  return static_cast<size_t>(found - run.begin());
}

void DirtyOrder::add(const DirtyEntry* entry) {
  const std::lock_guard lock(unsorted_mutex_);
  unsorted_.push_back(entry);
}

DirtyRuns DirtyOrder::runs() {
  const std::lock_guard lock(runs_mutex_);
  std::vector<const DirtyEntry*> added;
  {
    const std::lock_guard unsorted_lock(unsorted_mutex_);
    added.swap(unsorted_);
  }
  if (added.empty()) return runs_;
  DirtyRun run;
  run.reserve(added.size());
  for (const DirtyEntry* entry : added) run.push_back({prefix_of_key(entry->key()), entry});
  std::sort(run.begin(), run.end(), ByKey());
  while (!runs_.empty() && runs_.back()->size() <= 2 * run.size() &&
         runs_.back()->size() + run.size() <= kMaxMergedRun) {
    DirtyRun merged(runs_.back()->size() + run.size());
    std::merge(runs_.back()->begin(), runs_.back()->end(), run.begin(), run.end(), merged.begin(),
               ByKey());
    run = std::move(merged);
    runs_.pop_back();
  }
  runs_.push_back(std::make_shared<const DirtyRun>(std::move(run)));
  return runs_;
}

bool DirtyCursor::comes_after(const Position& a, const Position& b) {
  if (a.at->prefix != b.at->prefix) return a.at->prefix > b.at->prefix;
  const int order = a.at->entry->key().compare(b.at->entry->key());
  return order != 0 ? order > 0 : a.layer > b.layer;
}

void DirtyCursor::add(const DirtyRuns& runs, size_t layer) {
  for (const std::shared_ptr<const DirtyRun>& run : runs) sources_.push_back({run, layer});
}

void DirtyCursor::seek(std::string_view key) {
  heap_.clear();
  for (const auto& [run, layer] : sources_) {
    const size_t rank = rank_in_run(*run, key);
    if (rank < run->size()) heap_.push_back({run->data() + rank, run->data() + run->size(), layer});
  }
  std::make_heap(heap_.begin(), heap_.end(), comes_after);
}

void DirtyCursor::next() {
  const auto order = [](const Position& a, const Position& b) { return comes_after(a, b); };
  std::pop_heap(heap_.begin(), heap_.end(), order);
  Position& moved = heap_.back();
  if (++moved.at == moved.end) return heap_.pop_back();
  if (moved.end - moved.at > kEntryPrefetchDistance) {
    prefetch_line(moved.at[kEntryPrefetchDistance].entry);
  }
  std::push_heap(heap_.begin(), heap_.end(), order);
}

}  // namespace syntropy
