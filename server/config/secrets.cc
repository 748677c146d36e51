#include "server/config/secrets.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <optional>
#include <string_view>

#include "server/config/options.h"
#include "server/config/text_file.h"

namespace syntropy {
namespace {

constexpr std::size_t kLongestSecret = size_t{64} * 1024;

/// A secret that is no text, as from /dev/urandom, may hold any byte but LF. Nullopt: it is text.
std::optional<std::string_view> random_bytes(std::string_view bytes) {
  if (bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
  if (bytes.ends_with('\n')) bytes.remove_suffix(1);
  if (bytes.ends_with('\r')) bytes.remove_suffix(1);
  const auto is_binary = [](unsigned char c) { return c < '\t' || (c > '\r' && c < ' '); };
  if (bytes.find('\n') != bytes.npos || std::ranges::none_of(bytes, is_binary)) return std::nullopt;
  return bytes;
}

void overwrite(char* text) { std::fill_n(text, std::strlen(text), '*'); }

}  // namespace

Result<std::string> read_secret_file(const std::string& path) {
  const Result<std::string> bytes = read_file_bytes(path, kLongestSecret);
  if (bytes.status().is(StatusCode::kInvalidArgument)) {
    return Status::invalid_argument("the file is too long for a secret");
  }
  if (!bytes.ok()) {
    return Status::invalid_argument(
        fmt::format("cannot read the file: {}", bytes.status().message()));
  }
  const Result<std::string> text = decode_text(*bytes);
  if (!text.ok()) return text.status();
  if (const std::optional<std::string_view> key = random_bytes(*text)) return std::string(*key);
  LineReader lines(*text);
  TextLine secret;
  lines.next(&secret);
  for (TextLine more; lines.next(&more);) {
    if (!more.text.empty()) return Status::invalid_argument("the file holds more than one line");
  }
  if (secret.text.empty()) return Status::invalid_argument("the file holds no secret");
  return std::string(secret.text);
}

void hide_secret_arguments(int argc, char** argv) {
  for (int i = 1; i < argc;) {
    char* const flag = argv[i++];
    if (std::strncmp(flag, "--", 2) != 0) continue;
    const std::size_t name_size = std::strcspn(flag, " \t");
    const Option* const option = find_option({flag + 2, name_size - 2});
    const bool secret = option != nullptr && option->sensitive;
    // The argument behind a flag is a value whatever it looks like.
    const bool has_value = flag[name_size] != '\0';
    if (has_value && secret) overwrite(flag + name_size + 1);
    for (bool first = !has_value; i < argc && (first || std::strncmp(argv[i], "--", 2) != 0);
         first = false) {
      if (secret) overwrite(argv[i]);
      ++i;
    }
  }
}

}  // namespace syntropy
