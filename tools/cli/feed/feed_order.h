// FeedOrder: puts the entries of a feed's streams into one order, in which each key's changes come as they
// were made, also across slot moves. It does no I/O.
//
// Versions order a key's changes. An earlier change was committed before a later one could be read. So an
// entry is due if it has the lowest version of all that were read, and each shard without such entries was
// read to its end after this entry had come.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "tools/cli/feed/feed_line.h"

namespace syntropy {

class FeedOrder {
 public:
  /// Where a reader stands in one stream.
  struct Position {
    EntryId id;           // of the last entry that it has had
    std::string version;  // of that entry; empty: unknown
  };

  /// Due entries of one shard, which follow each other.
  struct Run {
    struct Item {
      FeedItem entry;
      std::optional<EntryId> gap_after;  // the entries between that id and this one were trimmed
    };
    size_t shard = 0;
    std::vector<Item> items;  // may be empty, if only late entries were passed
    EntryId end;              // the shard's position behind them
  };

  /// One position for each shard.
  explicit FeedOrder(const std::vector<Position>& positions);

  /// The id behind which the shard has to be read. Unset: it has entries that are not taken yet.
  std::optional<EntryId> next_read(size_t shard) const;
  /// The result of that read, which began after the last call of this. `is_at_end`: the stream had no more.
  void add(size_t shard, std::vector<FeedItem> entries, bool is_at_end);
  /// Unset: nothing is due before the next reads.
  std::optional<Run> take_run();
  /// Whether all streams were at their ends, and all entries are taken.
  bool is_at_end() const;

 private:
  struct Shard {
    Position taken;
    EntryId last_taken_or_passed;
    std::deque<FeedItem> entries = {};
    uint64_t read_number = 0;  // of the read that has brought them, or none; 0: it was never read
    bool is_at_end = false;
  };

  std::optional<size_t> due_shard() const;

  std::vector<Shard> shards_;
  uint64_t reads_ = 0;
};

}  // namespace syntropy
