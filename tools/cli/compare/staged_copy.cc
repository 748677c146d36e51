#include "tools/cli/compare/staged_copy.h"

#include <fmt/format.h>

namespace syntropy {
namespace {

constexpr char kStagingLifeMs[] = "3600000";  // from the last write

}  // namespace

bool ServerLimits::is_exceeded_by(const RespCommand& command) const {
  constexpr uint64_t kFramingBytes = 16;  // of an argument, at most
  constexpr uint64_t kReadAheadBytes = uint64_t{64} << 10;
  uint64_t bytes = kReadAheadBytes;
  for (const std::string& word : command) {
    if (word.size() > argument) return true;
    bytes += word.size() + kFramingBytes;
  }
  return bytes > request;
}

StagedCopy::StagedCopy(RespRouter& router, const std::string& key, const ServerLimits& limits,
                       bool is_cluster)
    : router_(router), key_(key), limits_(limits), staging_key_(key + std::string(kStagingSuffix)) {
  // The name begins with the key, so that patterns of ACLs cover it. In a cluster the slot matters more.
  if (!is_cluster || slot_of(staging_key_) == slot_of(key)) return;
  std::string tag = key;
  for (unsigned number = 0; slot_of("{" + tag + "}" + staging_key_) != slot_of(key); ++number) {
    tag = std::to_string(number);
  }
  staging_key_ = "{" + tag + "}" + staging_key_;
}

Result<std::vector<RespReply>> StagedCopy::ask(const std::vector<RespCommand>& commands,
                                               Need need) {
  for (const RespCommand& command : commands) {
    if (!limits_.is_exceeded_by(command)) continue;
    return Status::invalid_argument(
        "an element is larger than the target's proto-max-bulk-len or client-query-buffer-limit");
  }
  Result<std::vector<RespReply>> replies = router_.ask(commands);
  for (size_t i = 0; replies.ok() && need == Need::kRequired && i < commands.size(); ++i) {
    if (!(*replies)[i].is_error()) continue;
    return Status::invalid_argument(
        fmt::format("the target refuses {}: {}", commands[i][0], (*replies)[i].text));
  }
  return replies;
}

Status StagedCopy::discard() { return ask({{"DEL", staging_key_}}, Need::kRequired).status(); }

Status StagedCopy::run(std::vector<RespCommand> commands, Need need) {
  if (commands.empty()) return {};
  // Right behind the first command, because the connection may end in the middle of the others.
  const RespCommand expire = {"PEXPIRE", staging_key_, kStagingLifeMs};
  commands.insert(commands.begin() + 1, expire);
  return ask(commands, need).status();
}

Status StagedCopy::publish(int64_t expires_at_ms, bool only_absent) {
  const RespCommand expire =
      expires_at_ms < 0 ? RespCommand{"PERSIST", staging_key_}
                        : RespCommand{"PEXPIREAT", staging_key_, std::to_string(expires_at_ms)};
  // Apart, or a refusal would give the key the expiry of the staging key.
  const Status expires = ask({expire}, Need::kRequired).status();
  if (!expires.ok()) return expires;
  const Result<std::vector<RespReply>> renamed =
      ask({{only_absent ? "RENAMENX" : "RENAME", staging_key_, key_}}, Need::kRequired);
  if (!renamed.ok()) return renamed.status();
  if (only_absent && renamed->front().integer == 0) {
    return Status::invalid_argument("the key was written at the target meanwhile");
  }
  return {};
}

}  // namespace syntropy
