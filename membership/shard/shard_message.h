// What the nodes of one shard say to each other (shard_group.h).
//
// wire_size gives the bytes of a message's encoding by this schema, without the frame around it.
// Zero fields are not written, and a config is as in shard_config.h.
//
//   ShardCall   { bytes shard = 1; uint64 term = 2; bytes config = 3; uint64 epoch = 4;
//                 bool caught_up = 5; uint64 beat = 6; bool yields = 7; log
//                 bool to_witness = 12; }
//   ShardAnswer { bytes shard = 1; uint64 promised = 2; bytes config = 3; uint64 epoch = 4;
//                 bool recovering = 5; uint64 beat = 6; bool from_witness = 7; log }
//   log :=        uint64 log_term = 8; uint64 log_offset = 9; bool log_is_whole = 10;
//
// Thread safety: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <variant>

#include "membership/shard/leadership.h"
#include "membership/shard/shard_config.h"

namespace syntropy {

/// From a candidate or a leader: promise this term, and store this config if it is newer.
struct ShardCall {
  NodeId shard;
  Term term = 0;  // never 0
  ShardConfig config = {};
  uint64_t epoch = 0;  // with which a replica would claim its primary's slots; 0: a primary calls
  bool caught_up = false;   // the receiver has all that it may have acknowledged before
  uint64_t beat = 0;        // a leader's time in ms, plus 1; 0: a candidate calls
  bool yields = false;      // the leader has given up its lease for the rest of the term
  LogMark log = {};         // the caller's
  bool to_witness = false;  // it is for the witness that the receiver hosts for the shard
};

/// The receiver's ShardState after a call. It is stored before it is sent.
struct ShardAnswer {
  NodeId shard;
  Term promised = 0;
  ShardConfig config = {};
  uint64_t epoch = 0;
  bool recovering = false;
  uint64_t beat = 0;          // the call's, if the sender keeps to that leader; else 0
  LogMark log = {};           // the sender's
  bool from_witness = false;  // it is from the witness that the sender hosts for the shard
};

using ShardMessage = std::variant<ShardCall, ShardAnswer>;

size_t wire_size(const ShardCall& message);
size_t wire_size(const ShardAnswer& message);
size_t wire_size(const ShardMessage& message);

}  // namespace syntropy
