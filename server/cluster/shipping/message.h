// What a primary and a replica say to each other, on one stream that the replica opens.
//
//   replica                                   primary
//           <-------------------------------  LogOffer        the replica makes its plan (follow_plan.h)
//   SnapshotRequest ----------------------->                  only if the log can't bring it level
//           <-------------------------------  SnapshotOffer
//   Piece ... ----------------------------->                  a tail to set aside, then the snapshot's requests
//           <-------------------------------  Piece ...       one reply for each request, in their order
//   FollowRequest ------------------------->                  its log is now a synced prefix of the primary's
//           <-------------------------------  Append ...
//   AppendAck ... ------------------------->
//   CheckRequest -------------------------->                  now and then: are the rows equal? (root_check.h)
//           <-------------------------------  Fingerprint
//   CheckPassed --------------------------->
//
// A stream loses nothing and keeps its order, so nothing is sent twice. After any fault the replica opens a new
// stream, and both begin again from what their stores hold. A side that has been quiet sends a Heartbeat. The
// primary may end the conversation at any time with Refused.
//
// Each message is one frame of the bus (rpc/frame.h). Its type is 16 plus its index in Message.
//
//   LogOffer        := begin:varint position
//   SnapshotRequest := (nothing)
//   SnapshotOffer   := committed:varint position
//   Piece           := topic:u8 is_last:u8 bytes:rest
//   FollowRequest   := promise buffer_bytes:varint position
//   Append          := offset:varint log_end:varint committed:varint bytes:rest
//   AppendAck       := taken:varint synced:varint promise
//   Heartbeat       := (nothing)
//   Refused         := reason:u8 detail:rest
//   CheckRequest    := (nothing)
//   Fingerprint     := offset:varint sum:u64?
//   CheckPassed     := (nothing)
//   position        := offset:varint history                  (storage/engine/lineage.h)
//   promise         := term:varint recovering:u8
//
// Check: the AppendAck of 300 bytes taken and 5 synced, with term 2, is type 22 and AC 02 05 02 00.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "membership/shard/leadership.h"
#include "server/cluster/replication/stream_pipe.h"
#include "storage/base/status.h"
#include "storage/engine/lineage.h"

namespace syntropy::shipping {

/// The primary's first message. It keeps its log from `begin` on while the replica gets ready.
struct LogOffer {
  LogPosition position = {};  // its last lineage is the primary's own
  uint64_t begin = 0;

  bool operator==(const LogOffer&) const = default;
};

struct SnapshotRequest {
  bool operator==(const SnapshotRequest&) const = default;
};

/// The primary has frozen its records at `position`, and has synced its log up to there.
struct SnapshotOffer {
  LogPosition position = {};
  /// Below the snapshot's offset only if the shard can't commit without this replica.
  uint64_t committed = 0;

  bool operator==(const SnapshotOffer&) const = default;
};

/// What a request and its reply are about. The numbers are sent.
enum class Topic : uint8_t {
  kSnapshot = 0,  // server/cluster/snapshot/snapshot_transfer.h
  kTail = 1,      // rows to set aside (member_store.h); the reply is empty
};

/// A part of a request or a reply. The cores don't look into the bytes.
struct Piece {
  Topic topic = Topic::kSnapshot;
  bool is_last = true;
  std::string bytes = {};

  bool operator==(const Piece&) const = default;
};

/// The replica has synced all of its log, and asks for what follows.
struct FollowRequest {
  LogPosition position = {};
  Promise promise = {};
  uint64_t buffer_bytes = 0;  // Options::buffer_bytes

  bool operator==(const FollowRequest&) const = default;
};

/// The next bytes of the log, cut anywhere. Without bytes it only tells the commit point.
struct Append {
  uint64_t offset = 0;     // of the first byte
  uint64_t log_end = 0;    // of the primary's log
  uint64_t committed = 0;  // as far as the primary knows
  std::string bytes = {};

  bool operator==(const Append&) const = default;
};

struct AppendAck {
  uint64_t taken = 0;    // the primary may send one window beyond this offset
  uint64_t synced = 0;   // at most `taken`
  Promise promise = {};  // what the replica had stored when it sent this

  bool operator==(const AppendAck&) const = default;
};

struct Heartbeat {
  bool operator==(const Heartbeat&) const = default;
};

/// Why a primary ends a conversation. The numbers are sent.
enum class Refusal : uint8_t {
  kNotAdmitted = 0,    // the node may not follow this primary
  kOutOfPlace = 1,     // a message doesn't fit the conversation so far
  kNoPrefix = 2,       // the replica's log is not a prefix of the primary's
  kLogIsGone = 3,      // the primary's log doesn't reach back to the replica's end any more
  kLogUnreadable = 4,  // the primary can't read its log there, so the replica needs a snapshot
  kStoreFailed = 5,    // the primary could not freeze its records, read them, or set rows aside
  kTimedOut = 6,
};

struct Refused {
  Refusal reason = Refusal::kNotAdmitted;
  std::string detail = {};  // a sentence for the operator

  bool operator==(const Refused&) const = default;
};

struct CheckRequest {
  bool operator==(const CheckRequest&) const = default;
};

/// Stands for the records of a store whose log is applied up to `offset`.
struct Fingerprint {
  uint64_t offset = 0;
  std::optional<uint64_t> sum =
      {};  // unset: the store can't tell now, as while its trees are rebuilt

  bool operator==(const Fingerprint&) const = default;
};

/// The replica has had the primary's last Fingerprint at its offset.
struct CheckPassed {
  bool operator==(const CheckPassed&) const = default;
};

using Message = std::variant<LogOffer, SnapshotRequest, SnapshotOffer, Piece, FollowRequest, Append,
                             AppendAck, Heartbeat, Refused, CheckRequest, Fingerprint, CheckPassed>;

ReplicationFrame encode_frame(const Message& message);
/// kCorruption: the type is unknown, the bytes are ill-formed, or the offsets contradict each other.
Result<Message> decode_message(uint8_t type, std::string_view payload);

}  // namespace syntropy::shipping
