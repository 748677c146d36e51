// StagedCopy: writes a value to a server in several requests, so that clients never see a part of it.
//
// The value is built at a staging key in the same slot, compared with its source, and then renamed. If
// the tool is stopped before, the old value stays. The staging key then expires after an hour, or the
// next copy of that key removes it.
//
// Thread safety: as the router.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/compare/key_server.h"
#include "tools/cli/resp_router.h"

namespace syntropy {

/// Ends the name of a staging key. Comparisons pass over such keys.
inline constexpr std::string_view kStagingSuffix = ":syntropy-repair-staging";

/// What a server takes in one request, in bytes.
struct ServerLimits {
  uint64_t argument = uint64_t{512} << 20;  // proto-max-bulk-len
  uint64_t request = uint64_t{1} << 30;     // client-query-buffer-limit

  /// Whether the server would close the connection instead of answering.
  bool is_exceeded_by(const RespCommand& command) const;
};

class StagedCopy {
 public:
  /// `router` and `key` outlive this.
  StagedCopy(RespRouter& router, const std::string& key, const ServerLimits& limits,
             bool is_cluster);

  const std::string& staging_key() const { return staging_key_; }

  // Errors: the router's, and kInvalidArgument if the server refuses a command.
  /// Removes the staging key.
  Status discard();
  /// As a CommandSink.
  Status run(std::vector<RespCommand> commands, Need need);
  /// Gives the value its expiry (Unix milliseconds; -1: none) and its name. With `only_absent`, a key
  /// of that name stays, and that is an error.
  Status publish(int64_t expires_at_ms, bool only_absent);

 private:
  Result<std::vector<RespReply>> ask(const std::vector<RespCommand>& commands, Need need);

  RespRouter& router_;
  const std::string& key_;
  const ServerLimits limits_;
  std::string staging_key_;
};

}  // namespace syntropy
