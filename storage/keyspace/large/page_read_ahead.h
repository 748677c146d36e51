// PageReadAhead: reads the pages of one directory (part_directory.h) from a snapshot.
//
// The row cache doesn't serve a snapshot, so each lookup searches the table files anew. When a reader goes
// from each page to the next, this class takes the following pages too, in one walk. It takes at most
// as many as the reader has read in a row. So a reader that stops early wastes at most half of the work.
//
// Memory: kMaxBytes, and one more page.
//
// Thread safety: as the tick. If a page that was asked for can't be read, the TickRows has the error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/tick_rows.h"

namespace syntropy {

class PageReadAhead {
 public:
  /// So many pages in a row are looked up one by one. A walk costs a few lookups to begin.
  static constexpr uint64_t kMinRun = 16;
  static constexpr size_t kMaxBytes = size_t{256} << 10;

  /// `rows` must outlive this. `key` is the key of any page.
  PageReadAhead(TickRows& rows, std::string key) : rows_(rows), key_(std::move(key)) {}

  /// The record of the page; empty if there is none. The directory has `pages` pages.
  RowRef read(uint64_t number, uint64_t pages);

 private:
  std::string_view key_of(uint64_t number);
  bool holds(uint64_t number) const { return number >= first_ && number - first_ < held_.size(); }
  void take(uint64_t from, uint64_t to);

  TickRows& rows_;
  std::string key_;     // of the page that was named last
  uint64_t epoch_ = 0;  // TickRows::epoch() at the last read
  uint64_t next_ = 0;   // the page behind the last one read
  uint64_t run_ = 0;    // so many pages were read in a row, up to that one
  uint64_t first_ = 0;  // the number of the first page held
  std::vector<RowRef> held_;
};

}  // namespace syntropy
