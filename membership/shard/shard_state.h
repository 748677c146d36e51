// ShardState: what a node must remember of its shard over a restart (shard_group.h).
//
//   state := format:u8=1 shard:20 promised:varint epoch:varint recovering:u8 config
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "membership/shard/shard_config.h"
#include "storage/base/status.h"

namespace syntropy {

struct ShardState {
  NodeId shard;        // that the other fields are about; no node: nothing is remembered
  Term promised = 0;   // the node's acknowledgements count for this term alone; never falls
  uint64_t epoch = 0;  // the highest for which it has voted to replace a primary; 0: none
  /// The node may lack writes that it has acknowledged, or promises that it has given. That is so
  /// until a leader finds that it has caught up.
  bool recovering = true;
  ShardConfig config = {};

  bool operator==(const ShardState&) const = default;
};

std::string encode(const ShardState& state);
/// kCorruption when the bytes are not what encode() writes.
Result<ShardState> decode_shard_state(std::string_view bytes);

}  // namespace syntropy
