// RowOrder: the living elements of a sorted set, list or stream that lies in one row, by rank.
//
// The row has them in the order of their names. That is the order of a list or stream. Of a sorted set
// only as much is sorted as a read needs: nothing for a rank, and one end for a short range there. A
// sorted set whose order is often read keeps it (storage/keyspace/memo/score_ranks.h).
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "storage/base/row_block.h"
#include "storage/keyspace/memo/score_ranks.h"
#include "storage/row/collection.h"

namespace syntropy {

class RowOrder {
 public:
  /// As OrderedReader::Visitor.
  using Visitor = std::function<bool(std::string_view name, std::string_view value)>;

  /// Without elements.
  RowOrder() = default;
  /// `row` is checked, and its bytes must outlive this. `block` holds that row, or is null.
  explicit RowOrder(const RowView& row, const RowBlock* block = nullptr)
      : has_scores_(has_scores(row.kind)),
        size_(living_count(row)),
        count_(element_count(row)),
        elements_(encoded_elements(row)),
        block_(block) {}

  uint64_t size() const { return size_; }
  /// The value of a living element.
  std::optional<std::string_view> find(std::string_view name) const;
  /// How many elements sort below `key`: an encoded score and a member, or a place.
  uint64_t rank(std::string_view key) const;
  /// Visits the ranks from `from` on, before `to`, which must exist.
  void walk(uint64_t from, uint64_t to, bool backwards, const Visitor& visit) const;

 private:
  struct Entry {
    uint64_t score;  // sorts as the encoded one does; 0 in a list
    ElementView element;

    // Names ascend through the row, so their addresses sort as they do.
    bool operator<(const Entry& other) const {
      return score != other.score ? score < other.score
                                  : element.name.data() < other.element.name.data();
    }
  };

  ElementIndex index_by_rank() const;
  void walk_list(uint64_t from, uint64_t to, const Visitor& visit) const;
  std::optional<ScoreRanks> kept_ranks() const;
  void put_in_order() const;

  bool has_scores_ = false;
  uint32_t size_ = 0;
  uint32_t count_ = 0;  // with the tombstones
  std::string_view elements_;
  const RowBlock* block_ = nullptr;
  mutable std::vector<Entry> entries_;  // made when first needed
  mutable bool is_sorted_ = false;      // entries_ is made
};

}  // namespace syntropy
