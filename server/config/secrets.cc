#include "server/config/secrets.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <optional>
#include <string_view>

#include "server/config/options.h"
#include "server/config/text_file.h"

namespace syntropy {
namespace {

constexpr std::size_t kLongestSecret = size_t{64} * 1024;

/// What an editor doesn't show: space, tab, no-break space and zero-width space.
constexpr std::array<std::string_view, 4> kSecretBlanks = {" ", "\t", "\xc2\xa0", "\xe2\x80\x8b"};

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
    if (more.text.find_first_not_of(" \t") != std::string_view::npos)
      return Status::invalid_argument("the file holds more than one line");
  }
  if (secret.text.empty()) return Status::invalid_argument("the file holds no secret");
  return std::string(secret.text);
}

std::optional<std::string> secret_blank_warning(std::string_view path, std::string_view secret) {
  for (const std::string_view blank : kSecretBlanks) {
    if (!secret.starts_with(blank) && !secret.ends_with(blank)) continue;
    return fmt::format(
        "the secret in {} {} with a blank, and that blank is part of the secret. If that is a "
        "mistake, remove the blank at all nodes and clients that have it",
        path, secret.ends_with(blank) ? "ends" : "begins");
  }
  return std::nullopt;
}

std::vector<std::string> secret_file_warnings(const Config& config) {
  std::vector<std::string> warnings;
  for (const Option& secret : all_options()) {
    const Option* const file = secret.sensitive ? find_option(secret.name + "-file") : nullptr;
    const std::string path = file == nullptr ? "" : file->get(config);
    if (path.empty()) continue;
    if (const std::optional<std::string> warning = secret_blank_warning(path, secret.get(config)))
      warnings.push_back(fmt::format("'{}': {}", file->name, *warning));
  }
  return warnings;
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
