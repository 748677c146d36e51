// PartDirectory: the names of the listed parts of one value. The parts themselves are spread over their
// slot; this is how they are enumerated, and chosen at random.
//
// It is a hash table of small pages that grows and shrinks one page at a time (Litwin: "Linear hashing",
// VLDB 1980). Every access is a point read, which the row cache serves and a worker can fetch. An
// ordered index would need iterators, which get slower with every deletion that they pass.
//
// Each name has a *position*, a 32-bit hash, and each page holds one range of positions. So a position
// is a cursor that stays good however the table changes.
//
// Thread safety: as the tick. Reads that fail are reported to the TickRows.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/large/page_read_ahead.h"
#include "storage/keyspace/tick_rows.h"
#include "storage/row/part_records.h"

namespace syntropy {

class PartDirectory {
 public:
  /// The end of all positions.
  static constexpr uint64_t kEnd = uint64_t{1} << 32;

  /// Changes keep `listed`, `name_bytes`, `pages` and `stored_pages` of the summary up to date.
  /// All arguments must outlive this.
  PartDirectory(TickRows& rows, const PartOwner& owner, std::string_view head_key,
                PartSummary& summary)
      : rows_(rows), owner_(owner), head_key_(head_key), summary_(summary) {}

  struct Page {
    RowRef record;
    std::vector<std::string_view> names;  // point into the record
  };
  /// `number` is below PartSummary::pages. In a snapshot, pages in a row are the quickest.
  Page read(uint64_t number) const;
  /// The number of the page that has the name, if any has. There is at least one page.
  uint64_t page_of(std::string_view name) const { return page_at(position_of(name)); }
  /// The names from `*position` to the end of its page; moves it there.
  Page read_on(uint64_t* position) const;

  /// False if the name was there already.
  bool add(std::string_view name);
  /// False if it wasn't there.
  bool remove(std::string_view name);
  /// Adds the names, or removes them. Reads and writes every page once.
  void rebuild(std::span<const std::string_view> names, bool removes);
  /// Takes constant time: the pages stay in the store until they are used again or trimmed.
  void clear();
  /// Erases unused pages until at most `most` are stored.
  void trim(uint64_t most);

 private:
  uint32_t position_of(std::string_view name) const;
  uint64_t page_at(uint32_t position) const;
  std::string_view key_of(uint64_t number) const;
  RowRef load(uint64_t number) const;
  void write(uint64_t number, const std::vector<std::string_view>& names);
  void change(const Page& page, const Splice& names);
  uint64_t pages_wanted() const;
  void split();
  void join();

  TickRows& rows_;
  const PartOwner& owner_;
  const std::string_view head_key_;
  PartSummary& summary_;
  mutable std::string key_;                            // of the page that was named last
  mutable std::unique_ptr<PageReadAhead> read_ahead_;  // null until a snapshot is read
};

}  // namespace syntropy
