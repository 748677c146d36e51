// SourceStream: the replication stream of one of the source's shards, read as a replica reads it. It
// never waits for bytes.
//
// It acknowledges the offset 0. So the source's WAIT never counts the tool as a copy of the data.
// Its min-replicas-to-write does count the tool, and LiveMove warns of that.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "server/migration/redis_upstream.h"
#include "server/protocol/client/node_connection.h"
#include "tools/cli/follow/follow_state.h"

namespace syntropy {

class SourceStream {
 public:
  /// Gets each event but kMore. position() is already behind a command. An error ends the reading.
  using Visitor = std::function<Status(RedisUpstream::Event event, const RedisUpstream& upstream)>;

  SourceStream(NodeAddress primary, StreamPosition position)
      : primary_(std::move(primary)), position_(std::move(position)) {}

  /// Connects if need be, and reads what has come, up to about `max_bytes`. Returns how many bytes
  /// that were. After an error of its own it has no connection. kInvalidArgument: the source refuses
  /// for good, or its dump can't be read.
  Result<uint64_t> read(uint64_t max_bytes, const Visitor& visit);
  void set_slots(SlotRanges slots) { position_.slots = std::move(slots); }

  const NodeAddress& primary() const { return primary_; }
  const StreamPosition& position() const { return position_; }
  bool is_streaming() const { return upstream_ && upstream_->is_streaming(); }

 private:
  Status connect();
  Status send_output();
  Status take_events(const Visitor& visit);
  Status broken(const Status& why);

  NodeAddress primary_;
  StreamPosition position_;
  std::optional<ClientSocket> socket_;
  std::optional<RedisUpstream> upstream_;
  std::string output_;
  std::string buffer_;
  uint64_t heard_ms_ = 0;  // steady
  uint64_t acknowledged_ms_ = 0;
};

}  // namespace syntropy
