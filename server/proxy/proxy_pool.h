// ProxyPool: this node's connections to the others as their client, for the requests of clients
// that know no cluster (proxy_plan.h). Requests of many clients share a connection, one behind the
// other; replies come back in order.
//
//   I/O thread --- forward(plans) --> pool's thread ---> one connection per node and protocol
//        ^                                 |
//        +------ done(reply) --------------+
//
// What an I/O thread has for others in a turn comes in one go, and what goes to one node then is
// written in one go: waking a thread and calling the kernel cost more than the rest.
//
// An owner's own refusal (reply_matcher.h) is followed: MOVED to the member that it names,
// TRYAGAIN after a moment. Only a pinned part goes to an address that is no member's.
// A part that was never sent, or only reads, is sent again, to whoever owns its slot by then, when a
// node can't be reached; else the reply says that it may have been done. All within a time that a
// failover takes.
//
// While a client of the proxy is tracked, one more connection to each other primary brings the names of
// all keys that change there (server/services/clients/tracking.h). Changes may be missed when such a
// connection begins or ends, so then these clients drop their whole caches.
//
// Thread safety: the public functions from any thread; `done` is called on the pool's thread.
#pragma once

#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "server/execution/context.h"
#include "server/proxy/proxy_plan.h"
#include "server/proxy/reply_matcher.h"
#include "server/system/descriptor.h"

namespace syntropy {

class ProxyLink;

class ProxyPool {
 public:
  /// Takes over a connected socket, and serves it as a client with all rights. On the pool's thread.
  using ServeHere = std::function<void(Descriptor socket)>;

  /// `server` outlives it, and is part of a cluster. `serve_here` gets this node's own parts.
  ProxyPool(ServerContext& server, ServeHere serve_here);
  /// No `done` is called any more.
  ~ProxyPool();

  /// For how long a request may have to wait: what a failover takes, and more.
  uint64_t patience_ms() const;
  /// Calls the `done` of each once.
  void forward(std::vector<ProxyRequest> requests);
  /// The client is closing: ends the connections on which it has waited.
  void leave(uint64_t client);
  /// A client wants to be tracked. Returns whether all primaries report their changes by now.
  bool follow_changes();

 private:
  friend class ProxyLink;

  // host:port, the id of the client whose own it is or 0, the protocol, the session.
  using LinkKey = std::tuple<std::string, uint64_t, int, ProxySession>;

  // A request of a client, whose parts are on their way.
  struct Job {
    ProxyRequest request;
    std::vector<std::string> replies;
    size_t missing = 0;
    uint64_t reply_bytes = 0;  // of the parts that are answered
    uint64_t deadline_ms = 0;  // monotonic
    uint64_t sent_ms = 0;      // the same; when one that waits was last sent
  };
  // One of them.
  struct Errand {
    std::shared_ptr<Job> job;
    size_t index = 0;     // of the part
    std::string node;     // where it is sent
    int turns = 0;        // that it was sent elsewhere

    const ProxyPart& part() const { return job->request.plan.parts[index]; }
  };

  // What became of an errand whose link has ended.
  enum class Loss : uint8_t {
    kNotSent,
    kPerhapsDone,
    kDenied,  // not sent, because the node refuses this node's login
  };

  void start(ProxyRequest request);
  void probe_and_start(ProxyRequest request);
  void watch();
  void update_change_links();
  void note_change_link(const std::string& address, bool is_ready);
  void changed(std::string_view push);
  void close_links(const LinkKey& from, const LinkKey& to, const std::string& why);
  void renew_patience(const Errand& errand) const;
  void send(Errand errand);
  void send_later(Errand errand);
  void answered(Errand errand, ProxyAnswer answer);
  void broke(Errand errand, Loss loss, const std::string& why);
  void finish(const Errand& errand, std::string reply) const;
  bool late(const Errand& errand) const;
  uint64_t now_ms() const;

  ServerContext& server_;
  const ServeHere serve_here_;
  boost::asio::io_context loop_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work_;
  boost::asio::steady_timer watch_;
  std::map<LinkKey, std::shared_ptr<ProxyLink>> links_;
  std::set<std::string> reporting_;  // addresses of the nodes that report their changes
  std::atomic<uint64_t> changes_wanted_ms_{
      0};  // monotonic; until then, also without a tracked client
  std::atomic<bool> are_all_reporting_{false};
  std::thread thread_;
};

}  // namespace syntropy
