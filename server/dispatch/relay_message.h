// What a member of a replica set and its primary say to each other about a client that is passed on
// (relay.h). At the primary, that client is a *guest*. Its *channel* is its id at the member.
//
//   batch   := lane:u16 message*                 lane: the member's I/O thread (little-endian)
//   message := kind:u8 channel:varint number:varint bytes:text         text: as in storage/base/text_coding.h
//
//   state   := hold:u8 login:u8 protocol:u8 replies:u8 acks:u8 flags:u8 db:u16 text*4 ties:text
//   origin  := network:u64 address:text local_address:text state
//   receipt := answered:varint state:text replies
//
// Thread safety: values; a function that takes a client runs on that client's thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/dispatch/resumption.h"
#include "server/execution/context.h"
#include "server/services/clients/client.h"
#include "storage/base/coding.h"

namespace syntropy {

struct RelayMessage {
  /// The numbers are part of the wire format.
  enum class Kind : uint8_t {
    // From the member.
    kOpen,  // `bytes` is an origin; `number` members have passed the client on before this one
    kRequests,  // whole requests, or none; all open ones are bound to the term `number`, unless that is 0
    kCredit,  // the client has read `number` more bytes
    kEnd,     // the client sends no more, so it must not wait for elements
    // From either side.
    kClose,
    // From the primary.
    kReplies,  // whole replies and pushes
    kIdle,     // `number` bytes of requests are answered; `bytes` is the state if that has changed
    kLost,     // the guest is gone, because the node stops or is no longer the primary
    kScript,   // for the member's cache, without a channel; `number` 1: it is pinned
    kReceipt,  // of the commit that has the log offset `number`; without bytes if none can be given
    kServed,   // the commit at that offset has served a waiting request, with the reply `bytes`
    /// The next request can't run in a tick of its term, so the member is to send the term 0. `number` 1:
    /// this node is a replica, and the member may close the channel instead.
    kRelease,
    // Notes (server/network/relay_notes.h).
    kReport,     // from the member: right before kOpen, and later when something has changed
    kDenials,    // from the member, without a channel: entries for the primary's ACL LOG
    kDenialLog,  // from the primary, without a channel: its ACL LOG
    kPause,      // from the primary, without a channel: what is left of CLIENT PAUSE
  };

  Kind kind = Kind::kOpen;
  uint64_t channel = 0;
  uint64_t number = 0;
  std::string_view bytes = {};
};

/// Begins the batch if it is empty.
void append_message(uint16_t lane, const RelayMessage& message, std::string* batch);
/// False at the end, or if the message is ill-formed. The result points into the reader's bytes.
bool read_message(ByteReader* reader, RelayMessage* message);

/// What ties a client to the node that runs its requests.
enum class Hold : uint8_t {
  kNone,     // its state says all
  kBound,    // it watches, listens, tracks or monitors
  kCaptive,  // its next request must go there too, as in MULTI
};

/// Whether the client watches, listens, tracks or monitors at this node.
bool is_bound(const Client& client);
/// Whether the client takes the set for one server, and has begun a replica's stream, a backup or a
/// comparison at this node. None of these can go on at another primary.
inline bool copies_from_set(const Client& client) {
  return client.uses_set_port &&
         (client.shared.replica || client.has_opened_backup || client.reconcile != nullptr);
}
Hold hold_of(const Client& client);

/// What a state says beside the fields of its client.
struct Bond {
  Hold hold = Hold::kNone;
  std::string ties = {};  // as in ties.h
};

std::string encode_state(Client& client, const Bond& bond);
/// Nullopt if the bytes are ill-formed. A login without a password counts only if the user needs none
/// here, or if the state `is_from_primary`.
std::optional<Bond> apply_state(const ServerContext& server, std::string_view bytes,
                                bool is_from_primary, Client& client);

std::string encode_origin(Client& client, const Bond& bond);
/// Nullopt if the bytes are ill-formed.
std::optional<Bond> apply_origin(const ServerContext& server, std::string_view bytes,
                                 Client& client);

std::string encode_receipt(uint64_t answered_bytes, std::string_view state,
                           std::string_view replies);
/// Of a message of kReceipt. Nullopt if it has none.
std::optional<Receipt> decode_receipt(const RelayMessage& message);

}  // namespace syntropy
