#include "tests/server/migration/scripted_redis.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <array>

#include "server/protocol/resp/parser.h"

namespace syntropy::testing {
namespace {

const std::string kId(40, 'a');

std::string empty_dump() {
  const std::string file = "REDIS0010\xFF" + std::string(8, '\0');
  return "$" + std::to_string(file.size()) + "\r\n" + file;
}

}  // namespace

ScriptedRedis::ScriptedRedis()
    : listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)),
      wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof(address);
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  EXPECT_EQ(::bind(listener_.get(), any, size), 0);
  EXPECT_EQ(::listen(listener_.get(), 1), 0);
  EXPECT_EQ(::getsockname(listener_.get(), any, &size), 0);
  port_ = ntohs(address.sin_port);
  thread_ = std::thread([this] { run(); });
}

ScriptedRedis::~ScriptedRedis() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  wake();
  thread_.join();
}

void ScriptedRedis::wake() { EXPECT_EQ(::eventfd_write(wake_.get(), 1), 0); }

void ScriptedRedis::say(std::initializer_list<std::initializer_list<std::string_view>> commands) {
  {
    const std::lock_guard lock(mutex_);
    for (const auto& command : commands) {
      stream_ += "*" + std::to_string(command.size()) + "\r\n";
      for (const std::string_view word : command) {
        stream_ += "$" + std::to_string(word.size()) + "\r\n" + std::string(word) + "\r\n";
      }
    }
  }
  wake();
}

bool ScriptedRedis::is_acknowledged() {
  say({{"REPLCONF", "GETACK", "*"}});
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, kPatience, [&] { return acknowledged_ == stream_.size(); });
}

bool ScriptedRedis::has_left(int times, std::chrono::milliseconds patience) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, patience, [&] { return departures_ >= times; });
}

int ScriptedRedis::connections() const {
  const std::lock_guard lock(mutex_);
  return connections_;
}

// The end leaves wake_ readable, so that no later wait misses it.
ScriptedRedis::Wake ScriptedRedis::wait_for(int descriptor) {
  std::array<pollfd, 2> ready{{{descriptor, POLLIN, 0}, {wake_.get(), POLLIN, 0}}};
  (void)::poll(ready.data(), ready.size(), -1);
  const std::lock_guard lock(mutex_);
  if (ending_) return Wake::kEnd;
  eventfd_t ignored = 0;
  (void)::eventfd_read(wake_.get(), &ignored);
  return ready[0].revents != 0 ? Wake::kInput : Wake::kSaid;
}

void ScriptedRedis::run() {
  while (true) {
    const Wake wake = wait_for(listener_.get());
    if (wake == Wake::kEnd) return;
    if (wake == Wake::kSaid) continue;
    const Descriptor replica(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    {
      const std::lock_guard lock(mutex_);
      ++connections_;
      streams_ = false;
    }
    serve(replica.get());
    const std::lock_guard lock(mutex_);
    ++departures_;
    changed_.notify_all();
  }
}

void ScriptedRedis::serve(int replica) {
  RequestParser parser;
  std::string input;
  std::array<char, 4096> buffer{};
  while (true) {
    const Wake wake = wait_for(replica);
    if (wake == Wake::kEnd) return;
    if (wake == Wake::kInput) {
      const ssize_t got = ::recv(replica, buffer.data(), buffer.size(), 0);
      if (got <= 0) return;
      input.append(buffer.data(), static_cast<size_t>(got));
    }
    const std::lock_guard lock(mutex_);
    std::string output;
    std::vector<std::string_view> command;
    size_t used = 0;
    while (parser.parse(input, &used, &command) == ParseResult::kCommand) {
      output += answer(command);
      input.erase(0, used);
    }
    if (streams_) {
      output += stream_.substr(sent_);
      sent_ = stream_.size();
    }
    if (!output.empty()) (void)::send(replica, output.data(), output.size(), MSG_NOSIGNAL);
  }
}

std::string ScriptedRedis::answer(const std::vector<std::string_view>& command) {
  if (command[0] == "PING") return "+PONG\r\n";
  if (command[0] == "PSYNC") {
    streams_ = true;
    const bool knows = command[1] == kId;
    sent_ = knows ? std::stoul(std::string(command[2])) - 1 : 0;
    return knows ? "+CONTINUE\r\n" : "+FULLRESYNC " + kId + " 0\r\n" + empty_dump();
  }
  if (command[1] != "ACK") return "+OK\r\n";
  acknowledged_ = std::stoul(std::string(command[2]));
  changed_.notify_all();
  return {};
}

}  // namespace syntropy::testing
