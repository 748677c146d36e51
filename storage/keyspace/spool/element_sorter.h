// ElementSorter: sorts the elements of a command's result by a key. In a tick that spools, its memory
// is bounded: sorted runs go to the store, and are merged at the end. In any other tick, all stays in
// memory.
//
// Thread safety: as the tick. A run that can't be written or read fails the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/tick.h"

namespace syntropy {

class ElementSorter {
 public:
  /// Both arguments are valid during the call only.
  using Visitor = std::function<void(std::string_view key, std::string_view value)>;

  enum class Order : uint8_t { kAscending, kDescending };

  /// `tick` must outlive this.
  explicit ElementSorter(Tick& tick, Order order = Order::kAscending);

  void add(std::string_view key, std::string_view value);
  /// Shows all elements, sorted by the bytes of their keys. In either order, elements with the same key
  /// come as they were added. Call it once.
  void drain(const Visitor& visit);

 private:
  struct Entry {
    uint64_t key_prefix = 0;  // its first eight bytes, flipped for kDescending
    size_t begin = 0;         // in bytes_: the key, then the value
    uint32_t key_bytes = 0;
    uint32_t value_bytes = 0;
  };
  struct Run {
    uint32_t next_piece = 0;
    uint32_t end_piece = 0;
  };

  bool comes_before(std::string_view key, size_t number, std::string_view other_key,
                    size_t other_number) const;
  void drain_memory(const Visitor& visit);
  void write_run();
  void merge_runs(const Visitor& visit);

  SpoolWriter* const spool_;  // null: nothing leaves the memory
  const size_t max_bytes_;
  const Order order_;
  std::string bytes_;
  std::vector<Entry> entries_;
  std::vector<Run> runs_;
};

}  // namespace syntropy
