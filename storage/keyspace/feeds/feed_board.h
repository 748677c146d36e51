// FeedBoard: the feeds of a keyspace as of its last commit, and the slots whose changes they record.
//
// Thread safety: any thread. note_row() and load() need the keyspace's lock, held exclusively, once there
// are ticks. A FeedTable never changes.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/row/feeds/feed_rows.h"

namespace syntropy {

class Engine;
class Tick;

/// The part of feeds that knows the types of values, and so lies above the keyspace (storage/feed/).
/// Both functions report errors to the tick.
struct FeedRecorder {
  /// Turns the notes of the tick's TickFeeds into entries. `by_command`: a client's command has made them.
  void (*record)(Tick& tick, bool by_command) = nullptr;
  /// Appends the entries that are not in their streams yet.
  void (*append)(Tick& tick) = nullptr;
};

struct FeedTable {
  struct Entry {
    Feed feed;
    std::string stream_key;  // in kLibraryDb
  };

  /// Null: there is no such feed. All databases here are those that clients see.
  const Entry* find(uint16_t db, std::string_view name) const;
  /// Whether a feed matches the key.
  bool watches(uint16_t db, std::string_view key) const;

  std::vector<Entry> entries;            // ascending by stream_key
  SlotRanges slots = SlotRanges::all();  // that this node's shard serves
  uint64_t epoch =
      0;  // of the shard's claim to `slots`; each later owner of one has a greater epoch
};

class FeedBoard {
 public:
  bool has_feeds() const { return has_feeds_.load(std::memory_order_acquire); }
  /// Grows with each new table.
  uint64_t serial() const { return serial_.load(std::memory_order_acquire); }
  /// Never null.
  std::shared_ptr<const FeedTable> table() const;
  /// Whether a client's key names the stream of a feed.
  bool names_feed(uint16_t db, std::string_view key) const {
    return has_feeds() && table()->find(db, key) != nullptr;
  }

  /// Reads all definitions. Errors are the engine's.
  Status load(Engine& engine);
  /// Takes a committed definition. `row` is empty if it was removed. An ill-formed row defines no feed.
  void note_row(std::string_view row_key, std::string_view row);
  /// A member of a cluster calls this before its clients learn of other slots or another epoch.
  void set_claim(const SlotRanges& slots, uint64_t epoch);

  /// Call it before the first tick. Without a recorder, each commit that changes a watched key fails.
  void set_recorder(FeedRecorder recorder) { recorder_ = recorder; }
  const FeedRecorder& recorder() const { return recorder_; }

 private:
  void publish(FeedTable table);

  mutable std::mutex mutex_;  // guards table_
  std::shared_ptr<const FeedTable> table_ = std::make_shared<FeedTable>();
  std::atomic<uint64_t> serial_{1};
  std::atomic<bool> has_feeds_{false};
  FeedRecorder recorder_;
};

}  // namespace syntropy
