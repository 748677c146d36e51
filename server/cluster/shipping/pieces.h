// Requests and replies of any size, as Pieces (message.h).
//
// Thread safety: one thread at a time.
#pragma once

#include <cassert>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/cluster/shipping/message.h"

namespace syntropy::shipping {

/// A whole request or reply.
struct Parcel {
  Topic topic = Topic::kSnapshot;
  std::string bytes = {};
};

/// Appends at least one Piece, each of at most `max_bytes`.
inline void add_pieces(const Parcel& parcel, size_t max_bytes, std::vector<Message>* messages) {
  std::string_view rest = parcel.bytes;
  do {
    const std::string_view part = rest.substr(0, max_bytes);
    rest.remove_prefix(part.size());
    messages->emplace_back(Piece{parcel.topic, rest.empty(), std::string(part)});
  } while (!rest.empty());
}

/// Puts parcels together, and keeps them in their order.
class ParcelQueue {
 public:
  /// A sound peer stays far below both bounds. The longest parcel holds one row.
  static constexpr size_t kMaxParcels = 1024;
  static constexpr uint64_t kMaxBytes = uint64_t{2} << 30;

  /// False: the topic changes within a parcel, or the queue is beyond its bounds. It is then of no further use.
  bool add(const Piece& piece) {
    if (!is_last_open_) parcels_.push_back({.topic = piece.topic});
    bytes_ += piece.bytes.size();
    if (parcels_.back().topic != piece.topic || parcels_.size() > kMaxParcels || bytes_ > kMaxBytes)
      return false;
    parcels_.back().bytes.append(piece.bytes);
    is_last_open_ = !piece.is_last;
    return true;
  }
  bool empty() const { return parcels_.empty(); }
  bool has_whole() const { return parcels_.size() > (is_last_open_ ? 1 : 0); }
  /// The oldest parcel. has_whole() must hold.
  Parcel take() {
    assert(has_whole());
    Parcel parcel = std::move(parcels_.front());
    parcels_.pop_front();
    bytes_ -= parcel.bytes.size();
    return parcel;
  }

 private:
  std::deque<Parcel> parcels_;
  bool is_last_open_ = false;
  uint64_t bytes_ = 0;
};

}  // namespace syntropy::shipping
