// OrderIndex: the listed elements of a spread sorted set, list or stream, in their order and with their ranks.
//
// It is a B+ tree whose inner nodes count the keys below each child. Each node is a part record. So
// every access is a few point reads, and no reader steps over what was deleted.
//
// Invariants
//   1. The nodes have the numbers below PartSummary::nodes, and the root is 0. When a node goes, the last
//      one takes its number.
//   2. No node is empty. Nodes are never joined (Johnson, Shasha: "B-trees with inserts and deletes: why
//      free-at-empty is better than merge-at-half", 1993).
//
// Thread safety: as the tick. Reads that fail are reported to the TickRows; then nothing more is changed.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/keyspace/large/order_node.h"
#include "storage/keyspace/tick_rows.h"
#include "storage/row/part_records.h"

namespace syntropy {

/// What the index holds of an element.
struct OrderEntry {
  /// `row` is alive and checked.
  OrderEntry(RowKind kind, std::string_view name, const RowView& row);
  /// Of an element of a list or stream that is to be removed.
  explicit OrderEntry(std::string_view name) : key(name) {}

  std::string key;    // score and member, or the name
  std::string value;  // of a list or stream: '=' and the element, if that is short
};

class OrderIndex {
 public:
  /// Changes keep `nodes` and `stored_nodes` of the summary up to date. All arguments must outlive this.
  OrderIndex(TickRows& rows, const PartOwner& owner, std::string_view head_key,
             PartSummary& summary)
      : rows_(rows), owner_(owner), head_key_(head_key), summary_(summary) {}

  /// How many keys are below `key`.
  uint64_t rank(std::string_view key) const;

  /// Gets the entries of a leaf from `from` on, before `to`. They are valid during the call. False stops the walk.
  using Visitor = std::function<bool(const OrderNode& leaf, size_t from, size_t to)>;
  /// Visits the ranks from `from` on, before `to`, which must exist; `backwards`: the last leaf first.
  void walk(uint64_t from, uint64_t to, bool backwards, const Visitor& visit) const;

  /// The greatest key; empty if there is none.
  std::string last_key() const;

  /// False if the key was there already. It has the new value then.
  bool put(std::string_view key, std::string_view value) {
    const OrderNode::Entry entry{key, value};
    return put(std::span(&entry, 1)) != 0;
  }
  /// False if it wasn't there.
  bool remove(std::string_view key) {
    const OrderNode::Entry entry{key, {}};
    return remove(std::span(&entry, 1)) != 0;
  }
  // The same for several, of which those that follow each other in one leaf cost one descent. These
  // two return how many keys were new, or were there. remove() ignores the values.
  size_t put(std::span<const OrderNode::Entry> entries);
  size_t remove(std::span<const OrderNode::Entry> entries);
  // As in PartDirectory.
  void clear() { summary_.nodes = 0; }
  void trim(uint64_t most);

 private:
  struct Stored {
    uint32_t number = 0;
    RowRef record;  // empty: it could not be read
    OrderNode node;
  };
  struct Insertion;

  std::string_view key_of(uint64_t number) const;
  Stored read(uint32_t number) const;
  Stored load(uint32_t number) const;
  Stored read_child(const Stored& parent, size_t i) const;
  void fail() const;
  bool walk(const Stored& at, uint64_t from, uint64_t to, bool backwards,
            const Visitor& visit) const;

  size_t search(const OrderNode& node, std::string_view key) const {
    return is_sequence(owner_.kind) ? node.search_ends_first(key) : node.search(key);
  }
  void write(uint32_t number, const OrderNode& node, const OrderNode::Edit& edit);
  void change(const Stored& at, const OrderNode::Edit& edit);
  void write_child(const Stored& parent, size_t i, OrderNode::Child child);
  uint32_t allocate();
  void release(uint32_t number);
  void insert(const Stored& at, Insertion* insertion);
  void insert_into_leaf(const Stored& at, size_t i, Insertion* insertion);
  void grow(const Stored& at, const OrderNode::Edit& edit, Insertion* insertion);
  size_t erase(const Stored& at, std::span<const OrderNode::Entry> entries,
               std::vector<uint32_t>* emptied);
  void release_emptied(std::vector<uint32_t> emptied);

  TickRows& rows_;
  const PartOwner& owner_;
  const std::string_view head_key_;
  PartSummary& summary_;
  mutable std::string key_;  // of the node that was named last
  // A command on a stream descends a dozen times, mostly to the same nodes.
  mutable std::array<Stored, 4> recent_;  // the first one stays; the others take turns
  mutable size_t recent_loads_ = 0;
  mutable uint64_t recent_epoch_ = 0;  // TickRows::epoch() at which these were read
};

}  // namespace syntropy
