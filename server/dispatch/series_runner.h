// SeriesRunner: executes like requests of a pipeline together (server/execution/series.h). This is a
// fast path: without it, each request runs alone and gets the same reply.
//
// Thread safety: one per I/O thread.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "server/dispatch/command_runner.h"
#include "server/dispatch/session.h"
#include "server/execution/series.h"

namespace syntropy {

class SeriesRunner {
 public:
  explicit SeriesRunner(ServerContext& server) : server_(server) {}

  /// As CommandRunner::run(), for an admitted request and those that follow it in the session's
  /// pipeline. Adds their replies to Turn::dependents. Nullopt: nothing was done, and the request
  /// runs alone. The command must have a series_handler.
  std::optional<Answer> run(Session& session, const Request& request, Turn& turn);

 private:
  bool may_begin(const Client& client, const Request& request, const Turn& turn) const;
  void gather(const Pipeline& pipeline, const Request& request, const Turn& turn);
  /// The replies begin at `mark` in the session's output.
  void account(Session& session, const Request& request, size_t mark, Turn& turn);

  ServerContext& server_;
  Series series_;
  std::vector<size_t> request_ends_;  // bytes behind the first request, for each request
  std::vector<std::string_view> peeked_;
};

}  // namespace syntropy
