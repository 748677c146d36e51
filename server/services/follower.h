// Follower: a node that follows a redis-server (REPLICAOF), as commands and the dispatcher see it.
// server/migration/redis_follower.h does it.
//
// Thread safety: any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <string>

#include "storage/base/status.h"

namespace syntropy {

/// How long to wait before the next full copy, when so many in a row have failed alike. A copy costs
/// its source much, so from the second failure on this is 30 s, and doubles up to 32 minutes.
constexpr uint64_t copy_pause_ms(uint64_t failures) {
  return failures < 2 ? 0 : uint64_t{30'000} << std::min<uint64_t>(failures - 2, 6);
}

class Follower {
 public:
  enum class Mode : uint8_t {
    kNone,       // a node of its own
    kCopying,    // no reads, no writes
    kFollowing,  // no writes
  };
  enum class Link : uint8_t {
    kConnecting,
    kHandshake,
    kWaiting,  // for the other's dump
    kCopying,
    kFollowing,
    kFailed,
  };
  struct View {
    std::string host;
    uint16_t port = 0;
    Link link = Link::kConnecting;
    uint64_t offset = 0;   // of the other's stream, applied
    uint64_t idle_ms = 0;  // since something came
    uint64_t down_ms = 0;  // since it last followed
    std::string history_id;      // of the other's stream; empty until the copy is whole
    uint64_t failed_copies = 0;  // in a row, for the same reason
    uint64_t retry_in_ms = 0;    // until the next connection
    uint64_t copied_keys = 0;
    uint64_t failed_commands = 0;
    std::map<std::string, uint64_t> left_out;  // by type of key or name of command
    std::string error;                         // of the last try, or what ended it
  };

  virtual ~Follower() = default;

  /// kInvalidArgument: this node has keys of its own, which would be lost; kAlreadyExists: it
  /// follows that one.
  virtual Status follow(const std::string& host, uint16_t port) = 0;
  /// Waits until it has ended. False: the copy wasn't whole, or an error had ended it, so that
  /// keys or changes are missing here.
  virtual Result<bool> stop() = 0;
  virtual View view() const = 0;

  Mode mode() const { return mode_.load(std::memory_order_acquire); }

 protected:
  void set_mode(Mode mode) { mode_.store(mode, std::memory_order_release); }

 private:
  std::atomic<Mode> mode_{Mode::kNone};
};

}  // namespace syntropy
