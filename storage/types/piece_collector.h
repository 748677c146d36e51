// PieceCollector: gathers the exported elements of one value into pieces of about a given size.
//
// Thread safety: one thread.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>

#include "storage/base/value_content.h"
#include "storage/types/types.h"

namespace syntropy {

class PieceCollector {
 public:
  using PieceVisitor = std::function<void(const ValueContent& piece)>;

  /// `take` gets each piece but the last, and must outlive this.
  PieceCollector(const ValueType& type, size_t piece_bytes, const PieceVisitor& take)
      : piece_bytes_(piece_bytes), take_(take) {
    piece_.type = type.shape;
    if (type.is_own) piece_.own_type = type.name;
  }

  /// Takes a whole text, or the next element of a collection that is no stream.
  void add(const ExportedElement& element) {
    if (is_text(piece_.type)) {
      piece_.text = element.value;
      return;
    }
    if (bytes_ >= piece_bytes_) {
      take_(piece_);
      piece_.elements.clear();
      bytes_ = 0;
    }
    bytes_ += element.name.size() + element.value.size() + kElementCostBytes;
    piece_.elements.push_back(element.copy());
  }

  /// The last piece. It is empty only if nothing was added.
  ValueContent finish() && { return std::move(piece_); }

 private:
  static constexpr size_t kElementCostBytes = 128;  // added for each element, to bound their number

  const size_t piece_bytes_;
  const PieceVisitor& take_;
  ValueContent piece_;
  size_t bytes_ = 0;  // of the elements in `piece_`
};

}  // namespace syntropy
