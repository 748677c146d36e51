// ElementSplices: the elements of a changed collection, as splices of the old ones. The caller names what
// stays and what is new, in their order. A command's edit and a replica's patch both make them.
//
// Thread safety: one thread.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstddef>
#include <string_view>

#include "storage/base/splices/splice.h"
#include "storage/row/collection.h"

namespace syntropy {

class ElementSplices {
 public:
  explicit ElementSplices(std::string_view old_elements) : old_(old_elements) {}

  void reserve_new(size_t bytes) { new_bytes_.reserve(bytes); }

  /// `elements` are some of the old ones.
  void add_old(std::string_view elements) {
    if (elements.empty()) return;
    end_splice(static_cast<size_t>(elements.data() - old_.data()));
    kept_to_ += elements.size();
  }

  void add_new(std::string_view name, std::string_view value) {
    const size_t size = element_bytes(name, value);
    new_bytes_.resize(new_bytes_.size() + size, boost::container::default_init);
    ByteWriter writer(new_bytes_.data() + new_bytes_.size() - size);
    write_element(&writer, name, value);
  }

  /// The splices of the whole row. `head` replaces the `old_head_bytes` before the elements.
  Splices finish(size_t old_head_bytes, std::string_view head) {
    end_splice(old_.size());
    splices_.push_back({0, old_head_bytes, head});
    const char* added = new_bytes_.data();
    for (const Gap& gap : gaps_) {
      splices_.push_back({old_head_bytes + gap.offset, gap.dropped, {added, gap.added}});
      added += gap.added;
    }
    return {splices_.data(), splices_.size()};
  }

 private:
  // A splice whose added bytes are the next of new_bytes_, which may still move.
  struct Gap {
    size_t offset;
    size_t dropped;
    size_t added;
  };

  // Old elements go on at `offset`.
  void end_splice(size_t offset) {
    if (offset == kept_to_ && new_bytes_.size() == placed_) return;
    gaps_.push_back({kept_to_, offset - kept_to_, new_bytes_.size() - placed_});
    kept_to_ = offset;
    placed_ = new_bytes_.size();
  }

  const std::string_view old_;
  size_t kept_to_ = 0;  // in old_
  size_t placed_ = 0;   // so many of new_bytes_ belong to gaps
  boost::container::small_vector<char, 256> new_bytes_;
  boost::container::small_vector<Gap, 4> gaps_;
  boost::container::small_vector<Splice, 5> splices_;
};

}  // namespace syntropy
