// SimConnection: one connection of an application to a simulated member. It sends the commands of each
// request, checks the form of their replies, and tells the history how the request has ended.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "server/protocol/resp/reply_reader.h"
#include "server/protocol/resp/request_writer.h"
#include "server/system/descriptor.h"
#include "tests/simulation/relay/relay_history.h"
#include "tests/simulation/relay/sim_server.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class SimConnection {
 public:
  /// The longest time for which a take waits for a job.
  static constexpr TimeMs kMaxBlockMs = 500;

  /// The server listens. The references outlive this.
  SimConnection(World& world, SimServer& server, RelayHistory& history, uint64_t id);

  SimServer& server() const { return server_; }
  bool is_closed() const { return socket_.get() < 0; }
  /// Whether further requests may be sent.
  bool is_writable() const { return !is_closed() && !is_finishing_; }
  /// The commands whose replies have yet to come. 0 if it is closed.
  size_t open_commands() const { return awaited_.size(); }
  /// The last time at which a reply came, or the client began to wait.
  TimeMs progress_at() const { return progress_at_; }
  /// When note_hold() was called last. 0: never.
  TimeMs held_at() const { return held_at_; }
  /// Its member can't answer now (Excuses::may_hold_replies()).
  void note_hold() { held_at_ = world_.now(); }
  /// The connection closes at its first reply, and calls `answered` if that answers a request. The member
  /// may be dying then.
  void use_once(std::function<void()> answered) { answered_ = std::move(answered); }

  /// Adds a request to the pipeline. `random` chooses among its forms.
  void add(RelayRequest::Kind kind, uint64_t round, Random& random);
  /// Adds a WATCH of the round's journal, and a read of its length. The next request must be a transaction
  /// of that round, which may run only if the length is still the same.
  void watch(uint64_t round);
  /// Sends so many of the commands that were added, or all.
  void flush(size_t commands = SIZE_MAX);
  /// Takes the replies that have come, and notices the end of the connection.
  void receive();
  /// Sends what is left, and ends the client's half. The member closes the connection after its replies.
  void finish();
  void close();

 private:
  /// What a reply must be, unless it is an error.
  enum class Reply : uint8_t { kOk, kQueued, kLength, kWatchedLength, kJob, kExec };
  struct Awaited {
    Reply reply;
    uint64_t request = 0;  // that ends with this reply; 0: none does
  };

  void add_command(const RespCommand& command, Awaited awaited);
  void take(const RespReply& reply);
  void check_watch(Reply expected, std::optional<uint64_t> result);
  /// Nullopt if the reply, which is no error, can't be that of the command.
  static std::optional<uint64_t> result_of(Reply expected, const RespReply& reply);
  void trace(const std::string& what) const;

  World& world_;
  SimServer& server_;
  RelayHistory& history_;
  const uint64_t id_;
  Descriptor socket_;
  bool is_finishing_ = false;
  std::deque<std::pair<std::string, Awaited>> unsent_;
  std::deque<Awaited> awaited_;
  ReplyReader reader_;
  bool was_last_reply_ok_ = false;
  std::optional<uint64_t> watched_length_;  // that was read under WATCH; until the reply to EXEC
  uint64_t watch_ = 0;  // the request that was sent with WATCH; 0 after the reply to EXEC
  TimeMs held_at_ = 0;
  TimeMs progress_at_ = 0;
  std::function<void()> answered_;  // empty: the connection stays after a reply
};

}  // namespace syntropy::testing
