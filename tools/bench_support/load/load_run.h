// A closed-loop load on a server at 127.0.0.1: each client sends a pipeline of requests, waits for
// all of its replies, and sends the next. A request's wait lasts from the sending of its pipeline
// to the arrival of its reply.
//
// Thread safety: run_load() works on the calling thread alone.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "storage/base/status.h"
#include "tools/bench_support/load/request_maker.h"

namespace syntropy {

struct LoadOptions {
  uint16_t port = 0;
  size_t clients = 50;
  size_t pipeline = 1;
  double seconds = 0;          // no request is sent after that; 0: no limit
  uint64_t requests = 0;       // 0: no limit
  int pause_ms = 0;            // the generator sleeps that long before it sends a pipeline
  std::string ack_group = {};  // XACK in this group what XREADGROUP delivers; empty: don't
};

struct LoadFigures {
  uint64_t requests = 0;  // that were answered
  double seconds = 0;
  uint64_t worst_second = 0;  // replies in the slowest whole second; 0 also if there was none
  double p50_ms = 0;          // percentiles are at most 2% too high
  double p99_ms = 0;
  double p999_ms = 0;
  double longest_ms = 0;
  uint64_t misses = 0;  // replies that are null, or an empty array
  uint64_t errors = 0;
  std::string first_error = {};
};

/// Sends until a limit is reached or `stop` is set, and then awaits the last replies. Error replies
/// are only counted. kUnavailable: a connection failed, or no reply came for 15 minutes.
/// kCorruption: the server sent something that is no reply.
Result<LoadFigures> run_load(const LoadOptions& options, RequestMaker* maker,
                             const std::atomic<bool>& stop);

}  // namespace syntropy
