// ScriptRules: whether a script may run, and which commands it may call. The rules and the texts
// are those of Redis 7.0.
//
// Thread safety: as the call.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/execution/command.h"

namespace syntropy {

/// What is known of a script's writes before it runs.
enum class ScriptWrites : uint8_t { kNever, kPerhaps, kDeclared };
/// Of a request whose command has kRunsScript and the right arity. Reads no row.
ScriptWrites script_writes(const ServerContext& server, const CommandSpec& spec,
                           std::span<const std::string_view> args);

/// Of the same: whether it declares writes without `allow-oom`, so that a full store refuses it.
bool script_needs_room(const ServerContext& server, const CommandSpec& spec,
                       std::span<const std::string_view> args);

class ScriptRules {
 public:
  /// `call` runs the script, within a ScriptAttempt, and outlives this. `flags`: ScriptFlag.
  ScriptRules(const Call& call, uint8_t flags, std::span<const std::string_view> keys);

  // Each returns the error reply; empty if there is nothing against it.
  std::string refuse_script() const;
  /// If the slot is moving, this looks the keys up in the tick.
  std::string refuse_command(const CommandSpec& spec, std::span<const std::string_view> args);

 private:
  bool is_replica() const;
  std::string refuse_growth() const;
  std::string refuse_write() const;
  std::string_view refuse_keys(const CommandSpec& spec, std::span<const std::string_view> args);

  const Call& call_;
  const uint8_t flags_;
  std::optional<uint16_t> slot_;  // of the first key, in a cluster
  bool may_serve_ = false;        // ClusterGate::may_serve(), when the script began
  bool has_written_ = false;
};

}  // namespace syntropy
