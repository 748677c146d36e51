// Series: requests that follow each other in a pipeline and have the same name, the same first
// argument, which is their only key, and as many arguments. Producers and consumers of queues send such.
//
// A command that has CommandSpec::series_handler executes them with one change of the value. That handler
// answers the first requests, as many as it likes, exactly as the command's handler would one by one.
// It leaves errors, and all that is unusual, to that handler: it stops before them. It names no keyspace
// events, for there is no series while anybody listens.
//
// On a replica set, pipelined pushes to one list gain a fifth, and XADDs to one stream a tenth.
//
// Thread safety: one thread.
#pragma once

#include <cassert>
#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "server/protocol/resp/reply.h"

namespace syntropy {

class Series {
 public:
  /// Other clients wait for a series as for one command. So it ends with so many requests, or once its
  /// requests, or its replies, have so many bytes.
  static constexpr size_t kMostRequests = 128;
  static constexpr size_t kEnoughBytes = size_t{32} << 10;

  using Request = std::span<const std::string_view>;

  /// Forgets all but this one. The bytes of all requests must stay until the series is answered.
  void begin(Request first) {
    argc_ = first.size();
    words_.assign(first.begin(), first.end());
    reply_ends_.clear();
  }
  /// False: it is of another series.
  bool add(Request next) {
    if (next.size() != argc_ || next[1] != words_[1] || next[0] != words_[0]) return false;
    words_.insert(words_.end(), next.begin(), next.end());
    return true;
  }

  size_t size() const { return words_.size() / argc_; }
  Request operator[](size_t i) const { return Request(words_).subspan(i * argc_, argc_); }

  /// The reply to the next request has been written.
  void note_reply(const ReplyWriter& reply) {
    assert(reply_ends_.size() < size());
    reply_ends_.push_back(reply.size());
  }
  /// For each request that was answered, the size of the output behind its reply.
  std::span<const size_t> reply_ends() const { return reply_ends_; }

 private:
  size_t argc_ = 1;
  std::vector<std::string_view> words_;
  std::vector<size_t> reply_ends_;
};

}  // namespace syntropy
