#include "server/config/load.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <glob.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "server/config/command_line.h"
#include "server/config/contradictions.h"
#include "server/config/options.h"
#include "server/config/paths.h"
#include "server/config/seeds.h"
#include "server/config/text_file.h"
#include "server/config/values.h"
#include "server/protocol/resp/quoting.h"

namespace syntropy {
namespace {

constexpr std::string_view kBlanks = " \t\r\n\v\f";
constexpr std::size_t kMaxErrors = 100;

std::string_view trim(std::string_view text) {
  const std::size_t begin = text.find_first_not_of(kBlanks);
  if (begin == std::string_view::npos) return {};
  return text.substr(begin, text.find_last_not_of(kBlanks) - begin + 1);
}

/// The path by which two names of one file are recognised as the same.
std::string canonical_path(const std::string& path) {
  std::error_code error;
  const auto canonical = std::filesystem::weakly_canonical(path, error);
  return error ? path : canonical.string();
}

Status too_long(const std::string& what) {
  return Status::invalid_argument(
      fmt::format("{}: the configuration exceeds {} bytes", what, kMaxTotalBytes));
}

/// Reads lines and flags into one Config, and goes on behind what is wrong, to name all of it. Lives
/// for one load.
class Reader {
 public:
  explicit Reader(Config& config) : config_(config) {}

  void read_file(const std::string& path) {
    const Status read = read_file_again(path);
    if (!read.ok()) refuse(read);
  }

  /// `label` names the text in messages; `path` is empty when it is not a file.
  void read_text(std::string_view text, const std::string& label, const std::string& path) {
    total_bytes_ += text.size();
    if (total_bytes_ > kMaxTotalBytes) return give_up(too_long(label));
    const Result<std::string> decoded = decode_text(text);
    if (!decoded.ok()) {
      return refuse(
          Status::invalid_argument(fmt::format("{}: {}", label, decoded.status().message())));
    }
    open_files_.push_back(path.empty() ? std::string() : canonical_path(path));
    LineReader lines(*decoded);
    for (TextLine line; !gave_up_ && lines.next(&line);) {
      const Status read = read_line(line.text, fmt::format("{}:{}", label, line.number));
      if (!read.ok()) refuse(read);
    }
    open_files_.pop_back();
  }

  void read_flag(const Flag& flag) {
    const Status read = read_option("command line", "--" + flag.name, flag.name, flag.values);
    if (!read.ok()) refuse(read);
  }

  /// Also gives up after as many refusals as anybody wants to read.
  void refuse(const Status& status) {
    if (gave_up_) return;
    errors_.push_back(status);
    if (errors_.size() < kMaxErrors) return;
    give_up(Status::invalid_argument("too many errors; the rest was not read"));
  }

  /// All that was refused, a line for each.
  Status result() const {
    if (errors_.size() < 2) return errors_.empty() ? Status() : errors_.front();
    std::vector<std::string_view> lines;
    for (const Status& error : errors_) lines.push_back(error.message());
    return Status::invalid_argument(fmt::format("{}", fmt::join(lines, "\n")));
  }

  /// After the last line or flag.
  void finish() {
    apply_declared_defaults(config_,
                            [this](std::string_view name) { return named_.contains(name); });
  }

  /// The options of Redis without effect here that were named, each once.
  std::vector<std::string> take_without_effect() { return std::move(without_effect_); }

 private:
  Status read_file_again(const std::string& path) {
    auto text = read_config_file(path);
    if (!text.ok()) return text.status();
    read_text(*text, path, path);
    return {};
  }

  void give_up(const Status& why) {
    if (!std::exchange(gave_up_, true)) errors_.push_back(why);
  }

  /// One option with its values. `place` begins the message, `shown_name` is how the user wrote the
  /// name.
  Status read_option(const std::string& place, const std::string& shown_name,
                     const std::string& name, const std::vector<std::string>& values) {
    const Option* option = find_option(name);
    if (option == nullptr) return unknown_option(place, shown_name, name);
    const bool hidden = option->sensitive || values.empty();
    const std::string what =
        hidden ? shown_name : fmt::format("{} {}", shown_name, fmt::join(values, " "));
    const std::string where = fmt::format("{}: '{}'", place, shown(what));
    if (!option->set) return include(where, values);
    const Status status = set_from_words(*option, config_, values);
    if (!status.ok()) {
      return Status::invalid_argument(fmt::format("{}: {}", where, status.message()));
    }
    named_.insert(option->name);
    if (option->group == OptionGroup::kWithoutEffect &&
        std::find(without_effect_.begin(), without_effect_.end(), option->name) ==
            without_effect_.end()) {
      without_effect_.push_back(option->name);
    }
    return status;
  }

  Status read_line(std::string_view line, const std::string& place) {
    if (line.size() > kMaxLineBytes) {
      return Status::invalid_argument(
          fmt::format("{}: the line exceeds {} bytes", place, kMaxLineBytes));
    }
    if (line.find('\0') != std::string_view::npos) {
      return Status::invalid_argument(fmt::format("{}: the line holds a NUL byte", place));
    }
    line = trim(line);
    if (line.empty() || line.front() == '#') return {};
    std::vector<std::string> words;
    if (!split_inline(line, &words) || words.empty()) {
      // Only the name: what follows may be a password.
      const std::string_view name = line.substr(0, line.find_first_of(" \t\"'"));
      return Status::invalid_argument(
          fmt::format("{}: '{}': unbalanced quotes", place, shown(name)));
    }
    const std::string name = std::move(words.front());
    words.erase(words.begin());
    return read_option(place, name, name, words);
  }

  static Status unknown_option(const std::string& place, const std::string& shown_name,
                               const std::string& name) {
    const std::size_t equals = name.find('=');
    const std::string_view near = nearest_option(name.substr(0, equals));
    const std::string_view note = redis_option_note(name);
    std::string hint;
    if (equals != std::string::npos && !near.empty()) {
      hint = fmt::format("; write '{} <value>', without '='", near);
    } else if (!note.empty()) {
      return Status::invalid_argument(fmt::format("{}: '{}': {}", place, shown(shown_name), note));
    } else if (!near.empty()) {
      const std::string_view dashes = shown_name.starts_with("--") ? "--" : "";
      hint = fmt::format("; did you mean '{}{}'?", dashes, near);
    }
    return Status::invalid_argument(
        fmt::format("{}: '{}': unknown option{}", place, shown(shown_name), hint));
  }

  Status include(const std::string& where, const std::vector<std::string>& values) {
    if (values.size() != 1 || values.front().empty()) {
      return Status::invalid_argument(where + ": wrong number of arguments");
    }
    if (open_files_.size() >= kMaxIncludeDepth) {
      return Status::invalid_argument(
          fmt::format("{}: includes are more than {} deep", where, kMaxIncludeDepth));
    }
    for (const std::string& match : included_files(values.front())) {
      if (gave_up_) break;
      const std::string path = absolute_path(match);
      const std::string canonical = canonical_path(path);
      if (std::find(open_files_.begin(), open_files_.end(), canonical) != open_files_.end()) {
        return Status::invalid_argument(
            fmt::format("{}: the file includes itself: {}", where, chain_to(canonical)));
      }
      const Status status = read_file_again(path);
      if (!status.ok()) {
        return Status(status.code(), fmt::format("{}: {}", where, status.message()));
      }
    }
    return {};
  }

  /// Those at the working directory; if there are none, those at `dir`, where Redis looks for them.
  std::vector<std::string> included_files(const std::string& pattern) const {
    const auto are_there = [](const std::vector<std::string>& paths) {
      std::error_code ignored;
      return !paths.empty() && std::filesystem::exists(paths.front(), ignored);
    };
    std::vector<std::string> here = expand(pattern);
    if (are_there(here)) return here;
    std::vector<std::string> in_dir = expand(std::filesystem::path(config_.storage.dir) / pattern);
    return are_there(in_dir) ? in_dir : here;
  }

  /// The files that a path stands for: itself, or what its wildcards match, in alphabetical order.
  static std::vector<std::string> expand(const std::string& pattern) {
    if (pattern.find_first_of("*?[") == std::string::npos) return {pattern};
    glob_t found{};
    std::vector<std::string> paths;
    if (::glob(pattern.c_str(), 0, nullptr, &found) == 0) {
      paths.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
    }
    ::globfree(&found);
    return paths;
  }

  std::string chain_to(const std::string& last) const {
    std::vector<std::string> chain;
    for (const std::string& file : open_files_) {
      if (!file.empty()) chain.push_back(file);
    }
    chain.push_back(last);
    return fmt::format("{}", fmt::join(chain, " -> "));
  }

  Config& config_;
  std::vector<std::string> open_files_;  // canonical paths from the first file to the current one
  std::size_t total_bytes_ = 0;
  std::vector<Status> errors_;
  bool gave_up_ = false;
  std::vector<std::string> without_effect_;
  std::set<std::string, std::less<>> named_;
};

Result<std::string> read_all(std::istream& input) {
  std::string text;
  std::array<char, 4096> chunk;
  while (input.read(chunk.data(), chunk.size()) || input.gcount() > 0) {
    text.append(chunk.data(), static_cast<std::size_t>(input.gcount()));
    if (text.size() > kMaxTotalBytes) return too_long("standard input");
  }
  return text;
}

}  // namespace

std::string absolute_path(const std::string& path) {
  std::error_code error;
  const auto absolute = std::filesystem::absolute(path, error);
  return error ? path : absolute.lexically_normal().string();
}

std::string shown(std::string_view text) {
  constexpr std::size_t kMostBytes = 100;
  std::string out;
  for (char c : text.substr(0, kMostBytes)) {
    const auto byte = static_cast<unsigned char>(c);
    out += byte < 0x20 || byte == 0x7f ? '?' : c;
  }
  if (text.size() > kMostBytes) out += "...";
  return out;
}

Result<std::string> read_config_file(const std::string& path) {
  Result<std::string> bytes = read_file_bytes(path, kMaxTotalBytes);
  if (bytes.ok()) return bytes;
  if (bytes.status().is(StatusCode::kInvalidArgument)) return too_long(path);
  return Status(bytes.status().code(), fmt::format("cannot read the configuration file {}: {}",
                                                   path, bytes.status().message()));
}

void make_paths_absolute(Config& config) {
  config.storage.dir = absolute_path(config.storage.dir);
  locate_socket_and_certificates(config);
}

Result<Config> load_config_text(std::string_view text, const std::string& path) {
  Config config;
  Reader reader(config);
  reader.read_text(text, path, path);
  reader.finish();
  const Status read = reader.result();
  if (!read.ok()) return read;
  make_paths_absolute(config);
  return config;
}

Result<Invocation> load_config(const std::vector<std::string>& arguments, std::istream& input) {
  auto line = parse_command_line(arguments);
  if (!line.ok()) return line.status();
  Invocation invocation;
  invocation.action = line->action;
  if (line->action == Invocation::Action::kHelp || line->action == Invocation::Action::kVersion) {
    return invocation;
  }
  invocation.file = line->file;
  Reader reader(invocation.config);
  if (!line->file.empty()) reader.read_file(line->file);
  if (line->read_input) {
    const auto text = read_all(input);
    if (text.ok()) {
      reader.read_text(*text, "standard input", "");
    } else {
      reader.refuse(text.status());
    }
  }
  for (const Flag& flag : line->flags) reader.read_flag(flag);
  reader.finish();
  for (const std::string& contradiction : contradictions(invocation.config)) {
    reader.refuse(Status::invalid_argument(contradiction));
  }
  const Status read = reader.result();
  if (!read.ok()) return read;
  invocation.without_effect = reader.take_without_effect();
  make_paths_absolute(invocation.config);
  return invocation;
}

}  // namespace syntropy
