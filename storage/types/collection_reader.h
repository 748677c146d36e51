// CollectionReader: the hash, set or sorted set at a key, as a command reads it: without what was deleted or has
// expired, and whether it lies in one row or in parts.
//
// If a read fails, or needs the disk and may not use it, elements are left out and the tick says so. The
// command's result is then discarded.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/random.h"
#include "storage/keyspace/tick.h"
#include "storage/row/collection.h"
#include "storage/types/stored_value.h"
#include "storage/types/string_value.h"

namespace syntropy {

class SpreadCollection;

/// An element, copied. A set's member has no value.
struct NamedValue {
  std::string name;
  std::string value;
};

class CollectionReader {
 public:
  /// Both arguments are valid during the call only.
  using Visitor = std::function<void(std::string_view name, const RowView& row)>;

  /// Reads the key, which must outlive this. Valid until the key is written or the command ends.
  CollectionReader(Tick& tick, uint16_t db, std::string_view key, RowKind kind);
  /// The same, of a checked first row that the caller has read.
  CollectionReader(Tick& tick, const StoredValue& value);

  /// The key holds something that isn't of that kind. Then there are no elements.
  bool is_other_type() const { return is_other_type_; }
  bool exists() const { return exists_; }
  /// Of one that exists().
  RowKind kind() const { return owner_.kind; }
  /// For storage/types/ alone. Null: the elements are in the row.
  const SpreadCollection* spread() const;
  /// Constant time, unless elements expire.
  size_t size() const;

  /// The row of an element, valid until the command ends.
  std::optional<RowView> find(std::string_view name) const;
  bool contains(std::string_view name) const;

  /// Visits all, as many as size() says. Those in one row ascend by name. Of a member of a set or
  /// sorted set, only the payload of the row is given.
  void for_each(const Visitor& visit) const;
  /// The same, in the same order, for a caller that looks only at the names.
  void list_names(const Visitor& visit) const;
  /// The names in any order, while `visit` returns true. It reads little beyond the last one.
  void for_each_name(const std::function<bool(std::string_view name)>& visit) const;
  /// Visits about `count` from `cursor` on, which is 0 at first; all, if they are in one row. Returns
  /// where to go on, or 0 at the end. An element that is there throughout is visited at least once.
  uint64_t scan(uint64_t cursor, uint64_t count, const Visitor& visit) const;

  /// So many different elements, or all; each as likely as any other.
  std::vector<NamedValue> sample(uint64_t count, Random& random) const;
  /// Calls `take` with so many, of which any may come several times, while it returns true.
  void draw(uint64_t count, Random& random,
            const std::function<bool(const NamedValue&)>& take) const;

 private:
  void read(const StoredValue& value);
  std::vector<NamedValue> all() const;
  std::vector<ElementView> living_in_row() const;
  bool draws_singly(uint64_t count) const;
  std::optional<NamedValue> any(Random& random) const;
  bool is_alive(const RowView& row) const {
    return row.kind != RowKind::kTombstone && !row.expired(tick_->now_ms());
  }

  Tick* tick_;
  PartOwner owner_;
  bool is_other_type_ = false;
  bool exists_ = false;
  CollectionView view_;
  const RowBlock* block_ = nullptr;                         // that view_ points into, if known
  mutable std::shared_ptr<const SpreadCollection> spread_;  // made when it is first needed
  mutable uint32_t looks_ = 0;
  mutable std::vector<ElementView> index_;  // all in the row, after some looks
};

}  // namespace syntropy
