// What the nodes of one shard say to each other (shard_group.h). Only nodes that read
// FormatLevel::kTerms get these messages.
//
// wire_size gives the bytes of a message's encoding by this schema, without the frame around it.
// Zero fields are not written, and a config is as in shard_config.h.
//
//   ShardCall   { bytes shard = 1; uint64 term = 2; bytes config = 3; uint64 epoch = 4;
//                 bool caught_up = 5; }
//   ShardAnswer { bytes shard = 1; uint64 promised = 2; bytes config = 3; uint64 epoch = 4;
//                 bool recovering = 5; }
//
// Thread safety: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <variant>

#include "membership/shard/shard_config.h"

namespace syntropy {

/// From a candidate or a leader: promise this term, and store this config if it is newer.
struct ShardCall {
  NodeId shard;
  Term term = 0;  // never 0
  ShardConfig config = {};
  uint64_t epoch = 0;  // with which a replica would claim its primary's slots; 0: a primary calls
  bool caught_up = false;  // the receiver has all that it may have acknowledged before
};

/// The receiver's ShardState after a call. It is stored before it is sent.
struct ShardAnswer {
  NodeId shard;
  Term promised = 0;
  ShardConfig config = {};
  uint64_t epoch = 0;
  bool recovering = false;
};

using ShardMessage = std::variant<ShardCall, ShardAnswer>;

size_t wire_size(const ShardCall& message);
size_t wire_size(const ShardAnswer& message);
size_t wire_size(const ShardMessage& message);

}  // namespace syntropy
