#include "server/proxy/proxy_link.h"

#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/connect.hpp>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <utility>

#include "rpc/crypto.h"
#include "rpc/endpoints.h"
#include "rpc/node_login.h"
#include "server/cluster/cluster.h"
#include "server/config/config_store.h"
#include "server/execution/execution.h"
#include "server/services/settings/settings_keeper.h"
#include "storage/base/threads/child_processes.h"

namespace syntropy {
namespace {

using LinkError = boost::system::error_code;
using LinkProtocol = boost::asio::ip::tcp;

constexpr size_t kTokenDigits = 32;

std::string answered_with(std::string_view error) {
  constexpr size_t kMaxBytes = 200;
  return "it answered: " + std::string(error.substr(1, std::min(error.size() - 3, kMaxBytes)));
}

}  // namespace

// By which another thread reaches the pool's loop while the link lives. The pool may end before the bus.
struct ProxyLink::Mailbox {
  std::mutex mutex;
  boost::asio::io_context* loop = nullptr;
};

ProxyLink::ProxyLink(ProxyPool& pool, const ProxyPool::LinkKey& key)
    : pool_(pool),
      key_(key),
      socket_(pool.loop_),
      mailbox_(std::make_shared<Mailbox>()),
      matcher_(secure_random_hex(kTokenDigits), /*shared=*/std::get<1>(key) == 0,
               budget_limits(*pool.server_.config.current()).max_bytes / 2) {
  mailbox_->loop = &pool.loop_;
}

ProxyLink::~ProxyLink() {
  const std::lock_guard lock(mailbox_->mutex);
  mailbox_->loop = nullptr;
}

void ProxyLink::open(std::optional<NodeId> member) {
  member_ = member;
  if (member == pool_.server_.cluster->gate().routing()->self) return open_here();
  dial();
}

void ProxyLink::open_here() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return close(std::strerror(errno));
  for (const int end : ends) keep_from_children(end);
  Descriptor ours(ends[0]);
  Descriptor theirs(ends[1]);
  LinkError error;
  (void)socket_.assign(LinkProtocol::v4(), ours.get(), error);  // Asio only waits for it
  if (error) return close(error.message());
  stream_ = SocketStream(ours.release());
  pool_.serve_here_(std::move(theirs));
  greet({});
  read();
}

void ProxyLink::dial() {
  const std::string& address = std::get<0>(key_);
  const size_t colon = address.rfind(':');
  if (colon == std::string::npos || colon == 0) return close("its address isn't known");
  std::deque ports{static_cast<uint16_t>(std::strtoul(address.c_str() + colon + 1, nullptr, 10))};
  const auto config = pool_.server_.config.current();
  bool uses_tls = config->tls.between_nodes();
  const std::shared_ptr<const Routing> routing = pool_.server_.cluster->gate().routing();
  if (const Routing::Node* const node = member_at(*routing, address)) {
    const PlaceFact& place = node->place;
    if (config->cluster.tls_optional && place.listening.tls == 0) uses_tls = false;
    ports = {port_for(place, node->port, uses_tls)};
    // The announced port may be reachable only from outside.
    const uint16_t inner = uses_tls ? place.listening.tls : place.listening.plain;
    if (inner != 0 && inner != ports.front()) ports.push_back(inner);
  }
  const auto go_on = [weak = weak_from_this(), ports, uses_tls](const ResolvedHost& hosts) {
    if (const auto self = weak.lock()) self->connect(hosts, ports, uses_tls);
  };
  Cluster& cluster = *pool_.server_.cluster;
  cluster.resolve(address.substr(0, colon), [box = mailbox_, go_on](const ResolvedHost& hosts) {
    const std::lock_guard lock(box->mutex);
    if (box->loop != nullptr) boost::asio::post(*box->loop, [go_on, hosts] { go_on(hosts); });
  });
}

void ProxyLink::connect(const ResolvedHost& hosts, std::deque<uint16_t> ports, bool uses_tls) {
  constexpr std::chrono::milliseconds kFirstPortTimeout{500};
  if (state_ == State::kClosed) return;
  if (!hosts.ok()) return close(std::string(hosts.status().message()));
  const std::vector<LinkProtocol::endpoint> endpoints = endpoints_of(*hosts, ports.front());
  ports.pop_front();
  if (!ports.empty()) {
    next_port_.expires_after(kFirstPortTimeout);
    next_port_.async_wait([self = shared_from_this()](LinkError error) {
      if (!error && self->state_ == State::kConnecting) (void)self->socket_.close(error);
    });
  }
  boost::asio::async_connect(
      socket_, endpoints, [=, self = shared_from_this()](const LinkError& failed, const auto&) {
        self->next_port_.cancel();
        if (self->state_ == State::kClosed) return;
        if (failed)
          return ports.empty() ? self->close(failed.message())
                               : self->connect(hosts, ports, uses_tls);
        keep_from_children(self->socket_.native_handle());
        LinkError ignored;
        (void)self->socket_.set_option(LinkProtocol::no_delay(true), ignored);
        self->stream_ =
            SocketStream(self->socket_.native_handle(),
                         uses_tls ? self->pool_.server_.tls->current().nodes : TlsContext());
        self->log_in();
        self->read();
      });
}

// By what the nodes share: the password may just be changing, one node after the other.
void ProxyLink::log_in() {
  const ServerContext& server = pool_.server_;
  auto login = server.cluster->node_login();
  if (login == nullptr) login = server.settings->node_login();
  if (login == nullptr || !member_) return greet(server.config.current()->security.require_pass);
  state_ = State::kLoggingIn;
  login_.emplace(login->dial(server.cluster->gate().routing()->self, *member_));
  hello_ = login_->take_output();
  output_ += encode_request({"CLIENT", "NODE-LOGIN", hello_});
}

void ProxyLink::receive_login(std::string_view reply) {
  const Result<NodeLogin::Step> next = reply.starts_with('-')
                                           ? Status::unavailable(answered_with(reply))
                                           : NodeLogin::hear(*login_, bulk_of(reply).value_or(""));
  const ServerContext& server = pool_.server_;
  // Without a secret, the other node may have yet to get the key of the settings.
  if (!next.ok() && server.cluster->node_login() == nullptr)
    return greet(server.config.current()->security.require_pass);
  if (!next.ok()) return close(std::string(next.status().message()));
  if (next->known) return greet({});
  output_ += encode_request({"CLIENT", "NODE-LOGIN", hello_, next->frame});
}

void ProxyLink::greet(const std::string& password) {
  state_ = State::kGreeting;
  login_.reset();
  const std::string protocol = std::to_string(std::get<2>(key_));
  output_ += password.empty() ? encode_request({"HELLO", protocol})
                              : encode_request({"HELLO", protocol, "AUTH", "default", password});
  // Or two nodes whose views differ might send a request to and fro.
  output_ += encode_request({"CLIENT", "ROUTING", "REDIRECT"});
  greetings_left_ = 2;
  const ProxySession& session = std::get<3>(key_);
  if (session.db != 0) {
    output_ += encode_request({"SELECT", std::to_string(session.db)});
    ++greetings_left_;
  }
  if (session.readonly) {
    output_ += encode_request({"READONLY"});
    ++greetings_left_;
  }
  if (session.reports_changes) {
    output_ += encode_request({"CLIENT", "TRACKING", "ON", "BCAST"});
    ++greetings_left_;
  }
  matcher_.greet(&output_);
}

void ProxyLink::receive_greeting(const std::string& reply) {
  if (greetings_left_ != 0) {
    --greetings_left_;
    if (!reply.starts_with('-')) return;
    const bool denies = reply.starts_with("-WRONGPASS ") || reply.starts_with("-NOAUTH ") ||
                        reply.starts_with("-NOPERM ");
    return close(answered_with(reply),
                 denies ? ProxyPool::Loss::kDenied : ProxyPool::Loss::kNotSent);
  }
  if (const Status taken = matcher_.take_greeting(reply); !taken.ok())
    return close(std::string(taken.message()));
  state_ = State::kReady;
  for (ProxyPool::Errand& errand : std::exchange(unsent_, {})) send(std::move(errand));
  if (std::get<3>(key_).reports_changes) pool_.note_change_link(std::get<0>(key_), true);
}

void ProxyLink::send(ProxyPool::Errand errand) {
  if (state_ != State::kReady) return unsent_.push_back(std::move(errand));
  matcher_.add(errand.part(), &output_);
  sent_.push_back({std::move(errand)});
  // Together with what else comes meanwhile.
  if (std::exchange(write_posted_, true)) return;
  boost::asio::post(pool_.loop_, [self = shared_from_this()] {
    self->write_posted_ = false;
    self->write();
  });
}

void ProxyLink::close(const std::string& why, ProxyPool::Loss loss) {
  if (std::exchange(state_, State::kClosed) == State::kClosed) return;
  LinkError ignored;
  (void)socket_.close(ignored);
  const auto self = shared_from_this();
  pool_.links_.erase(key_);
  if (std::get<3>(key_).reports_changes) pool_.note_change_link(std::get<0>(key_), false);
  std::optional<ProxyAnswer> refusal = matcher_.last_refusal();
  for (Sent& sent : std::exchange(sent_, {})) {
    if (refusal) {
      pool_.answered(std::move(sent.errand), *std::exchange(refusal, std::nullopt));
    } else {
      pool_.broke(std::move(sent.errand), sent.written ? ProxyPool::Loss::kPerhapsDone : loss, why);
    }
  }
  for (ProxyPool::Errand& errand : std::exchange(unsent_, {}))
    pool_.broke(std::move(errand), loss, why);
}

void ProxyLink::write() {
  if (writing_ || state_ == State::kClosed) return;
  matcher_.end_batch(&output_);
  const Result<size_t> taken = stream_.write_some(std::string_view(output_).substr(taken_));
  // TLS may have sent some of what it doesn't report as taken.
  for (auto at = sent_.rbegin(); at != sent_.rend() && !at->written; ++at) at->written = true;
  if (!taken.ok()) {
    // Not at once: the caller may be about to add requests.
    return boost::asio::post(pool_.loop_, [self = shared_from_this(), taken] {
      self->close(std::string(taken.status().message()));
    });
  }
  taken_ += *taken;
  if (taken_ > output_.size() / 2) output_ = output_.substr(std::exchange(taken_, 0));
  if (output_.empty()) output_.shrink_to_fit();
  writing_ = !output_.empty() && stream_.is_full();
  if (!writing_) return;
  socket_.async_wait(LinkProtocol::socket::wait_write,
                     [self = shared_from_this()](const LinkError&) {
                       self->writing_ = false;
                       self->write();
                     });
}

void ProxyLink::read() {
  if (state_ == State::kClosed) return;
  const Result<size_t> got = stream_.read_some(buffer_);
  if (!got.ok()) return close(std::string(got.status().message()));
  input_.append(buffer_.data(), *got);
  size_t used = 0;
  while (true) {
    const Result<size_t> size = scanner_.scan(std::string_view(input_).substr(used));
    if (!size.ok()) return close(std::string(size.status().message()));
    if (*size == 0) break;
    receive(input_.substr(used, *size));
    if (state_ == State::kClosed) return;
    used += *size;
  }
  input_.erase(0, used);
  if (input_.empty() && input_.capacity() > 2 * buffer_.size()) input_.shrink_to_fit();
  write();  // the login's next step, or what has waited for the TLS handshake
  if (*got == buffer_.size())
    return boost::asio::post(pool_.loop_, [self = shared_from_this()] { self->read(); });
  socket_.async_wait(LinkProtocol::socket::wait_read,
                     [self = shared_from_this()](const LinkError&) { self->read(); });
}

void ProxyLink::receive(std::string reply) {
  if (std::get<3>(key_).reports_changes && reply.starts_with('>')) return pool_.changed(reply);
  if (state_ == State::kLoggingIn) return receive_login(reply);
  if (state_ == State::kGreeting) return receive_greeting(reply);
  std::vector<ProxyAnswer> answers;
  if (const Status taken = matcher_.receive(std::move(reply), &answers); !taken.ok())
    return close(std::string(taken.message()));
  for (ProxyAnswer& answer : answers) {
    ProxyPool::Errand errand = std::move(sent_.front().errand);
    sent_.pop_front();
    pool_.answered(std::move(errand), std::move(answer));
  }
}

}  // namespace syntropy
