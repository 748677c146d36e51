// How a batch of a replica set's link (relay_links.h) lies in frames of the bus: any number of type 17,
// and a last one of type 16.
//
// Thread safety: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "rpc/frame.h"

namespace syntropy {

inline constexpr uint8_t kLastRelayFrame = kFirstMessageType;
inline constexpr uint8_t kEarlierRelayFrame = kFirstMessageType + 1;
inline constexpr size_t kRelayFrameBytes = size_t{256} << 10;
/// Of a batch that arrives. A longer one ends its link.
inline constexpr size_t kMaxRelayBatchBytes = size_t{4} << 30;

/// `rest` is what is left to send of a batch.
inline FrameView next_batch_frame(std::string_view rest) {
  return {rest.size() <= kRelayFrameBytes ? kLastRelayFrame : kEarlierRelayFrame,
          rest.substr(0, kRelayFrameBytes)};
}

/// Returns whether the batch is whole now. kCorruption: the frame doesn't belong to a batch.
inline Result<bool> add_batch_frame(const FrameView& frame, std::string* batch) {
  if ((frame.type != kLastRelayFrame && frame.type != kEarlierRelayFrame) ||
      batch->size() + frame.payload.size() > kMaxRelayBatchBytes) {
    return Status::corruption("a batch of requests or replies is ill-formed, or longer than 4 GiB");
  }
  batch->append(frame.payload);
  return frame.type == kLastRelayFrame;
}

}  // namespace syntropy
