// NameTable: a set of names in memory, each with a number: 0 for the first that was added, and so on.
// It takes three allocations in all, where a std::unordered_set takes one or two for each name.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace syntropy {

class NameTable {
 public:
  /// The memory that reserve() takes for so many names, of so many bytes together.
  static uint64_t bytes_for(uint64_t names, uint64_t name_bytes);
  /// Before the first add().
  void reserve(size_t names, size_t name_bytes);

  size_t size() const { return ends_.size(); }
  /// The number of the name, and whether it is new.
  std::pair<size_t, bool> add(std::string_view name);
  /// nullopt: it wasn't added.
  std::optional<size_t> find(std::string_view name) const;
  /// Valid until the next add().
  std::string_view name(size_t number) const;

 private:
  struct Slot {
    uint32_t hash = 0;
    uint32_t number = 0;  // of the name, plus 1; 0: the slot is free
  };

  size_t slot_of(uint32_t hash, std::string_view wanted) const;
  void rehash(size_t slots);

  std::string names_;         // one after the other
  std::vector<size_t> ends_;  // of each in names_
  std::vector<Slot> slots_;   // open addressing; at most half are taken
};

}  // namespace syntropy
