// ProxyLink: one connection of the ProxyPool, to another node or to this one.
//
//   connect -> log in -> greet -> ready -> closed
//
// No request of a client is sent before the link is ready. A link to this node itself is a pair of
// sockets: it needs no address, no login and no TLS. With a cluster secret, a member has to prove that
// it knows the secret, and is never sent the password.
//
// Thread safety: the pool's thread.
#pragma once

#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "rpc/handshake.h"
#include "rpc/resolver.h"
#include "server/protocol/resp/reply_scanner.h"
#include "server/proxy/proxy_pool.h"
#include "server/proxy/reply_matcher.h"

namespace syntropy {

class ProxyLink : public std::enable_shared_from_this<ProxyLink> {
 public:
  ProxyLink(ProxyPool& pool, const ProxyPool::LinkKey& key);
  ~ProxyLink();

  /// `member`: the node at the link's address; nullopt if it is no member. May close the link.
  void open(std::optional<NodeId> member);
  /// The pool gets the errand back once, by answered() or broke().
  void send(ProxyPool::Errand errand);
  /// `loss` is that of the errands that were not sent.
  void close(const std::string& why, ProxyPool::Loss loss = ProxyPool::Loss::kNotSent);

 private:
  enum class State : uint8_t {
    kConnecting,
    kLoggingIn,  // by the secret: until both sides have proven it
    kGreeting,   // until the reply to the first checkpoint
    kReady,
    kClosed,
  };
  struct Sent {
    ProxyPool::Errand errand;
    bool written = false;  // the kernel may have some of it
  };

  struct Mailbox;

  void open_here();
  void dial();
  /// `ports` are tried one after the other.
  void connect(const ResolvedHost& hosts, std::deque<uint16_t> ports, bool uses_tls);
  void log_in();
  void receive_login(std::string_view reply);
  void greet(const std::string& password);
  void receive_greeting(const std::string& reply);
  void write();
  void read();
  void receive(std::string reply);

  ProxyPool& pool_;
  const ProxyPool::LinkKey key_;
  std::optional<NodeId> member_;
  State state_ = State::kConnecting;
  boost::asio::ip::tcp::socket socket_;
  boost::asio::steady_timer next_port_{socket_.get_executor()};
  const std::shared_ptr<Mailbox> mailbox_;
  SocketStream stream_;
  std::optional<Handshake> login_;
  std::string hello_;          // the login's first frame
  size_t greetings_left_ = 0;  // replies before that to the first checkpoint
  ReplyMatcher matcher_;
  std::vector<ProxyPool::Errand> unsent_;  // until the link is ready
  std::deque<Sent> sent_;
  bool writing_ = false;  // it waits for room in the socket
  bool write_posted_ = false;
  std::string output_;
  size_t taken_ = 0;  // bytes of output_ that the kernel has
  std::array<char, size_t{64} << 10> buffer_{};
  std::string input_;
  ReplyScanner scanner_;
};

}  // namespace syntropy
