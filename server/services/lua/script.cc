#include "server/services/lua/script.h"

#include <openssl/sha.h>

#include <algorithm>

#include "server/protocol/resp/quoting.h"
#include "server/services/lua/modules.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

// Before the code is copied, or its first line is split into words.
Status check_source_size(std::string_view code) {
  constexpr size_t kMaxShebangBytes = size_t{64} << 10;
  if (code.size() > lua::kMaxSourceBytes) {
    return Status::invalid_argument(std::string(lua::kSourceTooLong));
  }
  const bool has_long_shebang = code.starts_with("#!") && code.size() > kMaxShebangBytes &&
                                code.find('\n') > kMaxShebangBytes;
  if (!has_long_shebang) return {};
  return Status::invalid_argument("The line that begins with #! may have at most 64 KiB");
}

Status add_flags(std::string_view list, uint8_t* flags) {
  if (list.empty()) return {};
  for (size_t begin = 0; begin <= list.size();) {
    const std::string_view name = list.substr(begin, list.find(',', begin) - begin);
    const uint8_t flag = find_script_flag(name);
    if (flag == 0) {
      return Status::invalid_argument("Unexpected flag in script shebang: " + std::string(name));
    }
    *flags |= flag;
    begin += name.size() + 1;
  }
  return {};
}

}  // namespace

ScriptSha sha1_hex(std::string_view bytes) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  SHA1(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data());
  ScriptSha sha;
  for (size_t i = 0; i < digest.size(); ++i) {
    sha[2 * i] = kHexDigits[digest[i] >> 4];
    sha[2 * i + 1] = kHexDigits[digest[i] & 15];
  }
  return sha;
}

std::optional<ScriptSha> parse_sha(std::string_view text) {
  ScriptSha sha;
  if (text.size() != sha.size()) return std::nullopt;
  for (size_t i = 0; i < sha.size(); ++i) sha[i] = to_lower(text[i]);
  return sha;
}

uint8_t find_script_flag(std::string_view name) {
  for (const auto& [flag, known] : kScriptFlagNames) {
    if (name == known) return flag;
  }
  return 0;
}

Result<uint8_t> parse_script_flags(std::string_view code) {
  if (const Status fits = check_source_size(code); !fits.ok()) return fits;
  if (!code.starts_with("#!")) return uint8_t{kScriptUndeclared | kScriptAllowCrossSlot};
  const size_t end = code.find('\n');
  if (end == code.npos) return Status::invalid_argument("Invalid script shebang");
  std::vector<std::string> words;
  if (!split_inline(code.substr(0, end), &words) || words.empty()) {
    return Status::invalid_argument("Invalid engine in script shebang");
  }
  if (words[0] != "#!lua") {
    return Status::invalid_argument("Unexpected engine in script shebang: " + words[0]);
  }
  constexpr std::string_view kOption = "flags=";
  uint8_t flags = 0;
  for (size_t i = 1; i < words.size(); ++i) {
    if (!words[i].starts_with(kOption)) {
      return Status::invalid_argument("Unknown lua shebang option: " + words[i]);
    }
    const Status added = add_flags(std::string_view(words[i]).substr(kOption.size()), &flags);
    if (!added.ok()) return added;
  }
  return flags;
}

Result<std::string> parse_library_name(std::string_view code) {
  if (const Status fits = check_source_size(code); !fits.ok()) return fits;
  if (!code.starts_with("#!")) return Status::invalid_argument("Missing library metadata");
  const size_t end = code.find('\n');
  std::vector<std::string> words;
  if (end == code.npos || !split_inline(code.substr(0, end), &words) || words.empty()) {
    return Status::invalid_argument("Invalid library metadata");
  }
  constexpr std::string_view kOption = "name=";
  std::optional<std::string> name;
  for (size_t i = 1; i < words.size(); ++i) {
    if (!to_lower(words[i]).starts_with(kOption)) {
      return Status::invalid_argument("Invalid metadata value given: " + words[i]);
    }
    if (name) {
      return Status::invalid_argument(
          "Invalid metadata value, name argument was given multiple times");
    }
    name = words[i].substr(kOption.size());
  }
  if (!name) return Status::invalid_argument("Library name was not given");
  if (!is_function_name(*name)) return Status::invalid_argument(std::string(kBadFunctionName));
  if (to_lower(words[0]) != "#!lua") {
    return Status::invalid_argument("Engine '" + words[0].substr(2) + "' not found");
  }
  return *name;
}

std::string_view without_shebang(std::string_view code) {
  return code.starts_with("#!") ? code.substr(std::min(code.find('\n'), code.size())) : code;
}

bool is_function_name(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
    return (to_lower(c) >= 'a' && to_lower(c) <= 'z') || (c >= '0' && c <= '9') || c == '_';
  });
}

}  // namespace syntropy
