// Scripts and libraries of functions, as text, and what their first lines declare.
//
//   script  = [ "#!lua" *( SP "flags=" [ flag *( "," flag ) ] ) LF ] code
//   library = "#!lua" SP "name=" name LF code
//
// The messages of errors are those of Redis 7.0, without "ERR ".
//
// Thread safety: values and pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

enum ScriptFlag : uint8_t {
  kScriptNoWrites = 1 << 0,
  kScriptAllowOom = 1 << 1,
  kScriptAllowStale = 1 << 2,
  kScriptNoCluster = 1 << 3,
  kScriptAllowCrossSlot = 1 << 4,
  kScriptUndeclared = 1 << 5,  // it has no "#!" line: each of its commands is judged by itself
};

inline constexpr std::array<std::pair<ScriptFlag, std::string_view>, 5> kScriptFlagNames = {{
    {kScriptNoWrites, "no-writes"},
    {kScriptAllowOom, "allow-oom"},
    {kScriptAllowStale, "allow-stale"},
    {kScriptNoCluster, "no-cluster"},
    {kScriptAllowCrossSlot, "allow-cross-slot-keys"},
}};

/// A SHA-1 as 40 hexadecimal digits in lower case.
using ScriptSha = std::array<char, 40>;
ScriptSha sha1_hex(std::string_view bytes);
/// In lower case. Nullopt unless the text has 40 bytes.
std::optional<ScriptSha> parse_sha(std::string_view text);
inline std::string_view text_of(const ScriptSha& sha) { return {sha.data(), sha.size()}; }

struct Script {
  ScriptSha sha{};
  std::string code;
  uint8_t flags = 0;  // ScriptFlag
};

struct Library {
  struct Function {
    std::string name;
    std::optional<std::string> description;
    uint8_t flags = 0;  // ScriptFlag
  };

  std::string name;
  std::string code;
  std::vector<Function> functions;  // in the order in which the code registers them
};

/// 0 if there is no flag of that name.
uint8_t find_script_flag(std::string_view name);
/// kInvalidArgument if the first line begins with "#!" and is ill-formed.
Result<uint8_t> parse_script_flags(std::string_view code);
/// kInvalidArgument if the first line is missing or ill-formed.
Result<std::string> parse_library_name(std::string_view code);
/// What Lua compiles. The line's end stays, so that lines keep their numbers.
std::string_view without_shebang(std::string_view code);

/// Whether a library or a function may have that name.
bool is_function_name(std::string_view name);
inline constexpr std::string_view kBadFunctionName =
    "Library names can only contain letters, numbers, or underscores(_) and must be at least one "
    "character long";

}  // namespace syntropy
