// ScriptedRedis: the primary's side of Redis' replication, on a socket of loopback, with an empty dump
// and a stream of commands that the test writes. Who comes back gets the stream from where it asks.
//
// Thread safety: one thread, beside the one inside.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <initializer_list>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "server/system/descriptor.h"

namespace syntropy::testing {

class ScriptedRedis {
 public:
  static constexpr std::chrono::seconds kPatience{30};

  ScriptedRedis();
  ~ScriptedRedis();
  ScriptedRedis(const ScriptedRedis&) = delete;
  ScriptedRedis& operator=(const ScriptedRedis&) = delete;

  uint16_t port() const { return port_; }

  /// Appends commands to the stream, which leaves as one.
  void say(std::initializer_list<std::initializer_list<std::string_view>> commands);
  /// Asks for an acknowledgement, and waits for that of all that was said. False: it doesn't come.
  bool is_acknowledged();
  /// Waits until the replica has left so many times. False: it hasn't within `patience`.
  bool has_left(int times, std::chrono::milliseconds patience = kPatience);
  int connections() const;

 private:
  enum class Wake { kInput, kSaid, kEnd };

  void run();
  /// Waits until `descriptor` has something to read, the test has said something, or it ends.
  Wake wait_for(int descriptor);
  void serve(int replica);
  /// What is sent at once; empty for an acknowledgement.
  std::string answer(const std::vector<std::string_view>& command);
  void wake();

  Descriptor listener_;
  Descriptor wake_;  // something was said, or it ends
  uint16_t port_ = 0;

  mutable std::mutex mutex_;  // guards down to the thread
  std::condition_variable changed_;
  std::string stream_;
  size_t sent_ = 0;
  bool streams_ = false;
  uint64_t acknowledged_ = 0;
  int connections_ = 0;
  int departures_ = 0;
  bool ending_ = false;
  std::thread thread_;
};

}  // namespace syntropy::testing
