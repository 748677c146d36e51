// Forwarder: the requests of one client of the proxy that are for other nodes (server/proxy), and
// the places of their replies among the client's other replies.
//
// A turn gathers such requests in a batch. Requests for this node's own slots run meanwhile, but
// their replies stay behind the batch. Then the session waits until the whole batch is answered.
//
// Invariant: replies leave in the order of their requests.
//
// Thread safety: the session's thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/dispatch/turn.h"
#include "server/execution/execution.h"
#include "server/proxy/proxy_plan.h"

namespace syntropy {

class Forwarder {
 public:
  struct Forward {
    size_t at;  // where its reply belongs: in the output, and after take() in Batch::behind
    ProxyPlan plan;
    bool silent;                       // its reply isn't wanted
    std::vector<std::string> watched;  // if it is WATCH: the keys
    const CommandSpec* spec;
    std::vector<std::string> tracked = {};  // the keys whose values the client may cache
    std::string reply = {};
  };
  struct Batch {
    std::vector<Forward> requests;
    std::string behind;  // what was answered behind the first of them

    size_t bytes() const;
  };
  enum class Route : uint8_t {
    kHere,        // it is for this node, now
    kTaken,       // it is in the batch, or its error is in the output
    kAfterBatch,  // ask again when the batch is answered
    kNoOwner,     // or no owner reports its changes yet: ask again in a moment
  };
  struct Terms {
    bool even_here = false;  // forward it to this node as well, where it waits until it is served
    bool may_wait = true;    // kNoOwner is allowed
  };

  /// `output` is the session's.
  Route route(const ServerContext& server, Client& client, const Request& request, Terms terms,
              std::string* output, Turn& turn);

  bool empty() const { return batch_.empty(); }
  /// Whether the batch must be sent before the next request.
  bool is_complete() const;
  /// So many bytes of the output may leave.
  size_t sendable(const std::string& output) const {
    return empty() ? output.size() : batch_.front().at;
  }
  /// The replies in `spans`, which ascend, have each been replaced by so many bytes.
  void note_replaced(const std::vector<ReplySpan>& spans, size_t bytes);

  /// Takes the batch, which must not be empty, and cuts the output at its first request.
  Batch take(std::string* output);
  /// Appends a batch whose requests all have their replies. The next batch is made small enough
  /// that replies like these fit into `max_reply_bytes`.
  void append(const Batch& batch, size_t max_reply_bytes, Client& client, std::string* output);

 private:
  // A batch starts small, and grows while the replies are small.
  static constexpr size_t kFirstBatchSize = 4;
  static constexpr size_t kBatchGrowth = 4;
  static constexpr size_t kMaxBatchSize = 256;

  std::vector<Forward> batch_;
  bool is_elsewhere_ = true;  // each request of the batch is for one slot of another node
  size_t max_size_ = kFirstBatchSize;
};

}  // namespace syntropy
