#include "tools/bench_support/load/load_run.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>
#include <vector>

#include "server/protocol/resp/reply_scanner.h"
#include "server/protocol/resp/request_writer.h"
#include "server/system/descriptor.h"

namespace syntropy {
namespace {

constexpr int kReplyTimeoutMs = 15 * 60 * 1000;
constexpr size_t kReadBytes = size_t{256} << 10;
constexpr uint64_t kSecondUs = 1'000'000;

Status failed_call(const std::string& what) {
  return Status::unavailable(what + ": " + std::strerror(errno));
}

/// Counts waits in buckets that keep the seven highest bits of their microseconds.
class WaitHistogram {
 public:
  void add(uint64_t wait_us, uint64_t count) {
    const auto shift = static_cast<size_t>(std::bit_width(wait_us / kSteps));
    counts_[shift * kSteps + (wait_us >> shift)] += count;
    total_ += count;
    longest_us_ = std::max(longest_us_, wait_us);
  }

  /// The wait that this share of all waits doesn't exceed.
  double percentile_ms(double share) const {
    size_t bucket = 0;
    uint64_t seen = counts_[0];
    while (static_cast<double>(seen) < share * static_cast<double>(total_)) {
      seen += counts_[++bucket];
    }
    const uint64_t upper_us = (bucket % kSteps + 1) << (bucket / kSteps);
    return static_cast<double>(std::min(upper_us, longest_us_)) / 1000;
  }

 private:
  static constexpr size_t kSteps = 128;

  std::vector<uint64_t> counts_ = std::vector<uint64_t>(64 * kSteps);
  uint64_t total_ = 0;
  uint64_t longest_us_ = 0;
};

/// The XACK for a reply of XREADGROUP on one stream. Empty for any other reply.
std::string acknowledgement_of(std::string_view reply, std::string_view group) {
  constexpr std::string_view kOneStream = "*1\r\n";
  if (!reply.starts_with(kOneStream)) return {};
  const auto stream = elements_of(reply.substr(kOneStream.size()));
  if (!stream || stream->size() != 2) return {};
  const auto entries = elements_of(stream->back());
  if (!entries || entries->empty()) return {};
  std::vector<std::string_view> words = {"XACK", bulk_of(stream->front()).value_or(""), group};
  for (const std::string_view entry : *entries) {
    words.push_back(bulk_of(entry.substr(entry.find('\n') + 1)).value_or(""));
  }
  std::string request;
  append_request(&request, words);
  return request;
}

class LoadRun {
 public:
  LoadRun(const LoadOptions& options, RequestMaker* maker, const std::atomic<bool>& stop)
      : options_(options), maker_(*maker), stop_(stop), clients_(options.clients) {}

  Result<LoadFigures> run() {
    if (poller_.get() < 0) return failed_call("epoll_create1");
    for (Client& client : clients_) {
      if (Status connected = connect(client); !connected.ok()) return connected;
    }
    began_ = std::chrono::steady_clock::now();
    for (Client& client : clients_) {
      if (Status sent = send_pipeline(client); !sent.ok()) return sent;
    }
    while (figures_.requests < issued_) {
      if (Status served = serve_events(); !served.ok()) return served;
    }
    return finish();
  }

 private:
  struct Client {
    Descriptor socket;
    std::string output;  // the current pipeline
    size_t sent = 0;     // bytes of `output`
    std::string input;   // the beginning of a reply
    ReplyScanner scanner;
    size_t awaited = 0;  // replies
    std::string acks;    // requests that begin the next pipeline
    size_t ack_count = 0;
    uint64_t sent_at_us = 0;
    bool is_full = false;  // the poller also reports when the socket has room
  };

  uint64_t elapsed_us() const {
    const auto elapsed = std::chrono::steady_clock::now() - began_;
    return static_cast<uint64_t>(elapsed / std::chrono::microseconds(1));
  }

  Status connect(Client& client) {
    client.socket = Descriptor(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_port = htons(options_.port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const int socket = client.socket.get();
    const int on = 1;
    if (socket < 0 || ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        ::connect(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
      return failed_call("connecting to port " + std::to_string(options_.port));
    }
    return watch(client, EPOLL_CTL_ADD);
  }

  Status watch(Client& client, int operation) {
    epoll_event event = {};
    event.events = client.is_full ? EPOLLIN | EPOLLOUT : EPOLLIN;
    event.data.ptr = &client;
    if (::epoll_ctl(poller_.get(), operation, client.socket.get(), &event) == 0) return {};
    return failed_call("epoll_ctl");
  }

  /// How many new requests may still be sent.
  uint64_t allowance() const {
    const bool is_late =
        options_.seconds > 0 && static_cast<double>(now_us_) >= options_.seconds * kSecondUs;
    if (is_late || stop_) return 0;
    if (options_.requests == 0) return UINT64_MAX;
    return options_.requests - std::min(options_.requests, issued_);
  }

  Status send_pipeline(Client& client) {
    if (options_.pause_ms > 0) {
      std::this_thread::sleep_for(std::chrono::milliseconds(options_.pause_ms));
    }
    client.output = client.acks;
    client.acks.clear();
    client.sent = 0;
    const size_t fresh = std::min<uint64_t>(options_.pipeline - client.ack_count, allowance());
    client.awaited = std::exchange(client.ack_count, 0);
    for (size_t i = 0; i < fresh; ++i) client.awaited += maker_.append_next(&client.output);
    issued_ += client.awaited;
    client.sent_at_us = elapsed_us();
    return flush(client);
  }

  Status flush(Client& client) {
    if (client.sent == client.output.size()) return {};
    const ssize_t taken = ::send(client.socket.get(), client.output.data() + client.sent,
                                 client.output.size() - client.sent, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (taken < 0 && errno != EAGAIN) return failed_call("sending");
    client.sent += static_cast<size_t>(std::max<ssize_t>(taken, 0));
    const bool is_full = client.sent < client.output.size();
    if (is_full == std::exchange(client.is_full, is_full)) return {};
    return watch(client, EPOLL_CTL_MOD);
  }

  Status serve_events() {
    std::array<epoll_event, 64> events;
    const int count = ::epoll_wait(poller_.get(), events.data(), events.size(), kReplyTimeoutMs);
    if (count == 0) return Status::unavailable("the server has stopped answering");
    if (count < 0 && errno != EINTR) return failed_call("epoll_wait");
    for (int i = 0; i < count; ++i) {
      const epoll_event& event = events[static_cast<size_t>(i)];
      Client& client = *static_cast<Client*>(event.data.ptr);
      Status served = event.events == EPOLLOUT ? flush(client) : receive(client);
      if (!served.ok()) return served;
    }
    return {};
  }

  Status receive(Client& client) {
    const ssize_t got = ::recv(client.socket.get(), buffer_.data(), buffer_.size(), MSG_DONTWAIT);
    if (got == 0) return Status::unavailable("the server has closed a connection");
    if (got < 0) return errno == EAGAIN ? Status() : failed_call("receiving");
    now_us_ = elapsed_us();
    client.input.append(buffer_.data(), static_cast<size_t>(got));
    std::string_view rest = client.input;
    size_t replies = 0;
    for (; !rest.empty(); ++replies) {
      const Result<size_t> size = client.scanner.scan(rest);
      if (!size.ok()) return size.status();
      if (*size == 0) break;
      note_reply(client, rest.substr(0, *size));
      rest.remove_prefix(*size);
    }
    client.input.erase(0, client.input.size() - rest.size());
    if (replies == 0) return {};
    if (replies > client.awaited) return Status::corruption("a reply came without a request");
    waits_.add(now_us_ - client.sent_at_us, replies);
    each_second_.resize(now_us_ / kSecondUs + 1);
    each_second_.back() += replies;
    figures_.requests += replies;
    client.awaited -= replies;
    return client.awaited == 0 ? send_pipeline(client) : Status();
  }

  void note_reply(Client& client, std::string_view reply) {
    if (reply.front() == '-') {
      if (figures_.errors++ == 0) figures_.first_error = reply.substr(1, reply.size() - 3);
    } else if (reply == "$-1\r\n" || reply == "*-1\r\n" || reply == "*0\r\n") {
      ++figures_.misses;
    } else if (!options_.ack_group.empty()) {
      const std::string ack = acknowledgement_of(reply, options_.ack_group);
      client.acks += ack;
      client.ack_count += ack.empty() ? 0 : 1;
    }
  }

  LoadFigures finish() {
    figures_.seconds = static_cast<double>(now_us_) / kSecondUs;
    if (each_second_.size() > 1) {  // the last second is only a part of one
      figures_.worst_second = *std::min_element(each_second_.begin(), each_second_.end() - 1);
    }
    figures_.p50_ms = waits_.percentile_ms(0.5);
    figures_.p99_ms = waits_.percentile_ms(0.99);
    figures_.p999_ms = waits_.percentile_ms(0.999);
    figures_.longest_ms = waits_.percentile_ms(1);
    return figures_;
  }

  const LoadOptions& options_;
  RequestMaker& maker_;
  const std::atomic<bool>& stop_;
  Descriptor poller_ = Descriptor(::epoll_create1(EPOLL_CLOEXEC));
  std::vector<Client> clients_;  // never resized: the poller points into it
  std::vector<char> buffer_ = std::vector<char>(kReadBytes);
  std::chrono::steady_clock::time_point began_;
  uint64_t now_us_ = 0;  // since began_, when the last bytes came
  uint64_t issued_ = 0;  // requests
  WaitHistogram waits_;
  std::vector<uint64_t> each_second_;  // replies
  LoadFigures figures_;
};

}  // namespace

Result<LoadFigures> run_load(const LoadOptions& options, RequestMaker* maker,
                             const std::atomic<bool>& stop) {
  return LoadRun(options, maker, stop).run();
}

}  // namespace syntropy
