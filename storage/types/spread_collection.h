// SpreadCollection: CollectionReader's way to elements that are parts (storage/keyspace/large/parts.h). The
// functions mean what they do there.
//
// Thread safety: as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "storage/keyspace/large/parts.h"
#include "storage/types/collection_reader.h"

namespace syntropy {

class SpreadCollection {
 public:
  using Visitor = CollectionReader::Visitor;

  /// The tick has read the owner's head, which is alive. It and the key must outlive this.
  SpreadCollection(Tick& tick, const PartOwner& owner)
      : tick_(tick), owner_(owner), parts_(tick.store(), owner) {}

  /// Listing so many members of a set or sorted set costs about as much as reading one part.
  static constexpr uint64_t kMembersPerRead = 8;

  uint64_t size() const;
  /// Of all names together.
  uint64_t name_bytes() const { return parts_.summary().name_bytes; }
  /// Of the directory.
  uint64_t pages() const { return parts_.summary().pages; }
  const PartDirectory& directory() const { return parts_.directory(); }
  std::optional<RowView> find(std::string_view name) const;
  bool contains(std::string_view name) const { return living(parts_.find(name)).has_value(); }
  void for_each(const Visitor& visit) const;
  void list_names(const Visitor& visit) const;
  void for_each_name(const std::function<bool(std::string_view name)>& visit) const;
  /// for_each() of a set or sorted set, for a caller that does little with each member.
  void list_members(const Visitor& visit) const;
  uint64_t scan(uint64_t cursor, uint64_t count, const Visitor& visit) const;
  /// One at random; size() isn't 0. nullopt: the command can't go on.
  std::optional<NamedValue> any(Random& random) const;

 private:
  std::optional<RowView> living(const RowPlace& at) const;
  bool is_alive(const RowView& part, std::string_view row_key) const;
  void visit_listed(std::string_view name, const Visitor& visit) const;
  void visit_part(std::string_view name, const RowPlace& at, const Visitor& visit) const;
  void visit_names(std::span<const std::string_view> names, std::vector<RowPlace>* places,
                   const Visitor& visit) const;
  template <class NextPage>
  void visit_pages(const NextPage& next_page, const Visitor& visit) const;
  void walk_pages(uint64_t from, uint64_t to, const Visitor& visit) const;
  bool fills_its_slot() const;
  void walk_slot(const Visitor& visit) const;
  void walk_order(const Visitor& visit) const;
  void visit_all(const Visitor& visit) const;
  void fail() const;

  Tick& tick_;
  TickRows& rows_ = tick_.store().rows();
  const PartOwner owner_;
  const Parts parts_;
  mutable std::optional<uint64_t> size_;
};

}  // namespace syntropy
