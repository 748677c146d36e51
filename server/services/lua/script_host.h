// ScriptHost: all that a running script can reach outside of Lua.
//
// Thread safety: called on the thread that runs the script.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace syntropy {

enum class ScriptLogLevel : uint8_t { kDebug, kVerbose, kNotice, kWarning };

class ScriptHost {
 public:
  virtual ~ScriptHost() = default;

  /// Runs a command and appends its one reply, in RESP `protocol`. `args` is not empty. False stops
  /// the script, and the reply is ignored.
  virtual bool call(std::span<const std::string_view> args, int protocol, std::string* reply) = 0;
  /// Whether the script's user may run it; nullopt if there is no such command.
  virtual std::optional<bool> may_call(std::span<const std::string_view> args) = 0;
  virtual void log(ScriptLogLevel level, std::string_view message) = 0;
  /// Asked every few microseconds. False stops the script, which cannot catch that.
  virtual bool goes_on() = 0;
};

}  // namespace syntropy
