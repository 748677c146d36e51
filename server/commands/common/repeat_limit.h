// RepeatLimit: bounds the reply of a command that answers each of its arguments, such as MGET.
//
// A request that names one large value a million times asks for more memory than there is. Once the reply
// is large, each answer is multiplied by how often its name is still to come. If that exceeds
// kMaxRepeatedBytes, an error replaces the reply. Names that are given once are never refused.
//
// Thread safety: as handlers.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "server/protocol/resp/reply.h"

namespace syntropy {

inline constexpr uint64_t kMaxRepeatedBytes = uint64_t{512} << 20;

class RepeatLimit {
 public:
  /// Before the first byte of the reply. Both arguments must outlive this.
  RepeatLimit(ReplyWriter& reply, std::span<const std::string_view> names)
      : reply_(reply), names_(names), begin_(reply.size()), answered_(begin_) {}

  /// Call this after the answer to each name, in their order. False: the reply is the error now.
  bool admit() {
    const size_t index = next_++;
    const size_t bytes = reply_.size() - std::exchange(answered_, reply_.size());
    return answered_ - begin_ <= kUncheckedBytes || admit_in_large_reply(index, bytes);
  }

 private:
  static constexpr size_t kUncheckedBytes = size_t{16} << 20;

  bool admit_in_large_reply(size_t index, uint64_t bytes) {
    if (counts_.empty()) {
      for (const std::string_view name : names_.subspan(index)) ++counts_[name];
    }
    const uint64_t count = std::exchange(counts_[names_[index]], 1);
    repeated_bytes_ += bytes * (count - 1);
    if (repeated_bytes_ <= kMaxRepeatedBytes) return true;
    reply_.truncate(begin_);
    reply_.error("ERR the reply would repeat more than 512 MiB; give each name only once");
    return false;
  }

  ReplyWriter& reply_;
  const std::span<const std::string_view> names_;
  const size_t begin_;
  size_t answered_;  // where the last answer ends
  size_t next_ = 0;
  uint64_t repeated_bytes_ = 0;
  std::unordered_map<std::string_view, uint64_t> counts_;  // 1 once a name is accounted for
};

}  // namespace syntropy
