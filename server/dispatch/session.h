// Session: one client's conversation, without its socket. Bytes in, commands executed in the
// current tick, bytes out.
//
// A session stops in the midst of a pipeline when its next command has to wait: for a row that is
// being fetched from the disk, for a worker thread, for replicas, for the end of a pause, or because
// its address guesses passwords. It is *parked* until its I/O thread resumes it; others go on
// meanwhile. A command that waits for a fetch, a pause or a login stays in the input and is executed
// anew; nothing of its first try is kept.
//
// Thread safety: belongs to one I/O thread. While it waits for a worker, the worker may use client.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/resp/parser.h"
#include "server/proxy/proxy_plan.h"
#include "server/services/clients/client.h"

namespace syntropy {

class Dispatcher;
class Tick;
struct Turn;

class Session {
 public:
  /// While a client has so many bytes of replies to read, none of its requests is executed.
  static constexpr size_t kMaxUnreadBytes = size_t{16} << 20;

  /// A session of `client`, which must be authenticated already if it needs no password.
  Session(std::shared_ptr<Client> client, const RequestLimits& limits);

  enum class Wait {
    kNone,
    kFetch,   // rows are being read from disk: misses() says which
    kWorker,  // a worker executes worker_args()
    kPause,
    kRoom,      // a round of eviction (server/services/upkeep/evictor.h)
    kLogin,     // its address has been wrong too often (login_throttle.h)
    kReplicas,  // client().replica_wait says for how many
    kElements,  // client().waiter says for which
    kForward,   // other nodes execute what take_forwards() gives
  };

  /// Whether what waited for that is executed anew; nothing is kept of the first try.
  static bool comes_again(Wait wait) {
    return wait == Wait::kFetch || wait == Wait::kPause || wait == Wait::kLogin ||
           wait == Wait::kRoom;
  }

  /// Tells the tick which rows the next commands are about (Tick::warm()): those kept from before, or,
  /// if there are none, the first of `fresh`.
  void warm(std::string_view fresh, Tick& tick);

  /// Executes commands until the input is used up, the session has to wait, the turn is spent or
  /// the connection must close. `fresh` are bytes just received; what is left of them is kept.
  void run(std::string_view fresh, Dispatcher& dispatcher, Turn& turn);
  /// Keeps bytes just received for the next run().
  void keep_for_later(std::string_view fresh);

  /// The wait is over: run() goes on with the command that waited, or with the one after it.
  void resume();
  /// Before resume(): puts the request that a worker did not execute back in front of the input.
  void repeat_worker_request();
  /// The same for the request that waits for elements.
  void repeat_waiting_request();
  Wait wait() const { return wait_; }
  /// Whether the request that waits is a blocking command, which would take an element or an entry.
  bool waits_to_take() const;
  /// Whether the client is a node's proxy, for which refusals are marked (link_protocol.h).
  bool is_link() const { return is_link_; }
  const std::vector<std::string>& misses() const { return misses_; }
  const std::vector<std::string>& worker_args() const { return worker_args_; }

  /// Requests that are for other nodes, and what was answered behind the first of them, which must
  /// not leave before.
  struct Forwards {
    struct Request {
      size_t at;  // in `behind`: where its reply belongs
      ProxyPlan plan;
      bool silent;                       // its reply isn't wanted
      std::vector<std::string> watched;  // if it is WATCH: the keys
      const CommandSpec* spec;
      std::string reply = {};
    };
    std::vector<Request> requests;
    std::string behind;

    size_t bytes() const;
  };
  Forwards take_forwards();
  /// Bytes of output() that may leave: what was answered behind a request that is for another node
  /// waits for that one's reply.
  size_t sendable() const { return forwards_.empty() ? output_.size() : forwards_.front().at; }
  /// All have their replies.
  void append_forwarded(const Forwards& forwards);

  /// False while there is something in the input that run() hasn't looked at. To read more would
  /// only pile it up.
  bool needs_input() const { return needs_input_; }
  /// True when run() left commands in the input only because the turn was spent.
  bool has_more() const { return wait_ == Wait::kNone && !needs_input_; }
  /// Bytes of input held: an incomplete command, or commands behind one that waits.
  size_t input_bytes() const { return unexecuted().size() + parser_.memory_usage(); }
  /// Bytes held beside input and unsent replies: spare room of buffers, a worker's arguments.
  size_t other_bytes() const;
  /// At least so many more bytes must come for the next command.
  uint64_t bytes_needed() const { return parser_.bytes_needed(); }

  /// Replies for the socket. The I/O thread removes what the kernel took.
  std::string& output() { return output_; }
  Client& client() { return *client_; }
  const std::shared_ptr<Client>& shared_client() const { return client_; }
  void set_limits(const RequestLimits& limits) { parser_.set_limits(limits); }

  /// Replaces the replies [begin, end) of a command whose write did not last by an error.
  /// `undone`: nothing of the commands was applied.
  struct Span {
    size_t begin;
    size_t end;
  };
  void replace_replies(const std::vector<Span>& spans, std::string_view error, bool undone = false);

 private:
  friend class Dispatcher;

  std::string_view unexecuted() const { return std::string_view(input_).substr(executed_); }
  void keep(std::string_view view, bool is_input, size_t used);
  void repeat(const std::vector<std::string>& args);
  void look_ahead(std::string_view view, const Dispatcher& dispatcher, Turn& turn);

  std::shared_ptr<Client> client_;
  RequestParser parser_;
  std::string input_;
  size_t executed_ = 0;  // bytes at the front of input_; less than all, or 0
  std::string output_;   // not yet taken by the kernel
  std::vector<std::string_view> args_;
  std::string_view following_;  // in run(): the input behind the request at hand, or its series

  Wait wait_ = Wait::kNone;
  bool needs_input_ = true;
  bool is_link_ = false;
  bool paused_blocking_ = false;    // with kPause: the request is a blocking command
  bool awaited_room_ = false;       // the command at hand; it does so once
  size_t warmed_ = 0;               // of the next commands, those that warm() has seen
  size_t alone_ = 0;                // so many more requests that could begin a series don't try to
  int fetches_ = 0;                 // in a row for the same command
  uint64_t unserved_since_ms_ = 0;  // the command at hand has waited for an owner; 0: it hasn't
  std::vector<std::string> misses_;
  std::vector<std::string> worker_args_;
  std::vector<Forwards::Request> forwards_;  // `at` in output_
  bool forwards_elsewhere_ = true;           // each of them is for a slot of another node, alone
  size_t max_forwards_;                      // on their way at a time
};

}  // namespace syntropy
