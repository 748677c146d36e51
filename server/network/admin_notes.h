// AdminNotes: makes ACL LOG and CLIENT PAUSE hold for a whole replica set (server/dispatch/relay_notes.h).
//
// A member sends its denials to the primary, which alone answers ACL LOG. The primary sends its log and its
// pause to all members. So the pause also holds the clients that read a member's copy, and the next primary
// has both.
//
// Thread safety: each I/O thread has one, and uses it on that thread.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "server/network/relay_outbox.h"

namespace syntropy {

class AdminNotes {
 public:
  /// `lane` is the thread's number. `server` outlives this.
  AdminNotes(uint16_t lane, const ServerContext& server) : lane_(lane), server_(server) {}

  /// Sends new denials and a changed pause at once. It costs next to nothing if there are none.
  void send_changes();
  /// On one thread's timer: sends a changed log to all members, and the pause to a new one.
  void update_members();
  /// Ignores a message that is no note of these kinds, or ill-formed.
  void receive(const RelayMessage& message) const;

 private:
  /// The end of the pause (wall ms), and whether it holds reads.
  using Pause = std::pair<uint64_t, bool>;

  Pause pause() const;
  void add_pause(uint64_t link, const Pause& pause);

  const uint16_t lane_;
  const ServerContext& server_;
  RelayOutbox outbox_{server_};
  Pause seen_pause_;
  std::map<uint64_t, uint64_t> sent_logs_;  // DenialLog::generation(), by link
};

}  // namespace syntropy
