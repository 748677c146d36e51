// Connection: a session and its socket, and where the two stand.
//
// Thread safety: but for what is held (below) it belongs to one I/O thread, `home`, which may hand
// it on to another.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "server/dispatch/session.h"
#include "server/network/long_replies.h"
#include "server/system/descriptor.h"
#include "server/system/tls.h"

namespace syntropy {

class IoThread;

inline constexpr std::string_view kClientClosed = "the client closed the connection";
inline constexpr std::string_view kTooManyClients = "-ERR max number of clients reached\r\n";

struct Connection : std::enable_shared_from_this<Connection> {
  Connection(Descriptor connected, std::shared_ptr<Client> client, const RequestLimits& limits)
      : socket(std::move(connected)), session(std::move(client), limits) {}

  Descriptor socket;
  SocketStream stream{socket.get()};
  Session session;
  std::atomic<IoThread*> home{nullptr};
  std::atomic<uint64_t> posted_bytes{0};  // of pushes that are on their way to `home`
  std::atomic<bool> has_lost_push{false};  // one exceeded a limit, so the client is being closed
  LongReplies long_replies;

  bool writing = false;   // there is more to write when the socket tells so
  bool queued = false;    // on the ready list
  bool readable = false;  // the socket has something, or may have
  bool ended = false;     // and behind that the end of the stream
  bool urgent = false;    // and in it urgent data, at which a read stops short
  // What was answered must not leave before it is durable. Until then the output, `sent` and the
  // socket belong to the thread that opens the gate, which sends it (reply_sender.h).
  bool held = false;
  bool sendable = false;  // while held: the socket took everything so far
  bool closed = false;
  bool stalled = false;             // its requests wait until it has read more of its replies
  bool waits_elsewhere = false;     // for elements, through the proxy
  uint64_t wait_ends_ms = 0;        // monotonic; of a wait for elements here; 0: never
  std::string pushed;               // for behind the output, while that is held
  size_t sent = 0;                  // bytes of the session's output that the kernel has taken
  size_t flushed_bytes = 0;         // the size of that output after the last flush
  uint64_t over_soft_since_ms = 0;  // the output is above its soft limit since then; 0: it isn't

  /// A client of another member of the replica set, which has no socket here (guest_port.h).
  struct Guest {
    uint64_t received_bytes = 0;
    uint64_t answered_bytes = 0;
    uint64_t unread_bytes = 0;  // of replies, as far as the member has told
    std::string state = {};     // that the member knows
    bool has_place = false;     // as of GuestPort::give_place()
  };
  std::unique_ptr<Guest> guest;
  uint64_t uncredited_bytes = 0;  // of the primary's replies, if the client is passed on
  /// What the primary knows of a client that is passed on (server/network/relay_notes.h).
  struct Reported {
    uint64_t flags = 0;
    const CommandSpec* command = nullptr;
    uint64_t active_ms = 0;  // monotonic
  };
  Reported reported;
  uint64_t covered_ms = 0;  // monotonic; until then, each CLIENT KILL has had its chance at the client

  /// Whether the RelayPort knows it.
  bool is_relayed() {
    return guest || session.relay().link() != 0 || session.relay().is_suspended();
  }
  size_t unsent() const { return session.sendable() - sent; }
  /// Whether it has too much to read. A replica's acknowledgements never wait for that.
  bool is_backed_up() {
    return unsent() >= Session::kMaxUnreadBytes && !session.client().shared.replica;
  }
};

using ConnectionPtr = std::shared_ptr<Connection>;

}  // namespace syntropy
