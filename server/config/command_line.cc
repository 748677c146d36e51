#include "server/config/command_line.h"

#include <fmt/format.h>

#include <cstddef>
#include <utility>

#include "server/config/values.h"
#include "server/protocol/resp/quoting.h"

namespace syntropy {
namespace {

constexpr std::string_view kBlanks = " \t\r\n\v\f";

Status flag_error(std::string_view argument, std::string_view reason) {
  return Status::invalid_argument(fmt::format("command line: '{}': {}", shown(argument), reason));
}

/// Opens a flag from an argument such as "--port" or "--port 7400".
Result<Flag> open_flag(const std::string& argument) {
  Flag flag;
  if (argument.find_first_of(kBlanks) == std::string::npos) {
    flag.name = argument.substr(2);
  } else {
    std::vector<std::string> words;
    if (!split_inline(argument, &words)) {
      return flag_error(argument.substr(0, argument.find_first_of(kBlanks)), "unbalanced quotes");
    }
    flag.name = words.front().substr(2);
    flag.values.assign(words.begin() + 1, words.end());
  }
  if (flag.name.empty()) return flag_error(argument, "the name of an option is missing");
  return flag;
}

/// Sorts the arguments from `begin` to `end` into flags. `*action` changes when one asks for help.
Status collect_flags(const std::vector<std::string>& arguments, std::size_t begin, std::size_t end,
                     CommandLine& line) {
  for (std::size_t i = begin; i < end; ++i) {
    const std::string& argument = arguments[i];
    const bool wants_value = !line.flags.empty() && line.flags.back().values.empty();
    const bool save_alone = wants_value && equals_ignoring_case(line.flags.back().name, "save") &&
                            argument.starts_with("--");
    if (save_alone) line.flags.back().values.emplace_back();
    if (argument.starts_with("--") && (!wants_value || save_alone)) {
      auto flag = open_flag(argument);
      if (!flag.ok()) return flag.status();
      if (flag->name == "help" || flag->name == "version") {
        line.action =
            flag->name == "help" ? Invocation::Action::kHelp : Invocation::Action::kVersion;
        return {};
      }
      if (flag->name == "check-config") {
        line.action = Invocation::Action::kCheck;
        continue;
      }
      line.flags.push_back(std::move(*flag));
    } else if (line.flags.empty()) {
      return flag_error(argument, "expected --name of an option; see --help");
    } else {
      line.flags.back().values.push_back(argument);
    }
  }
  if (!line.flags.empty() && line.flags.back().values.empty() &&
      equals_ignoring_case(line.flags.back().name, "save")) {
    line.flags.back().values.emplace_back();
  }
  return {};
}

}  // namespace

Result<CommandLine> parse_command_line(const std::vector<std::string>& arguments) {
  CommandLine line;
  std::size_t begin = 0;
  std::size_t end = arguments.size();
  if (!arguments.empty() && arguments.front() == "--check-config") {
    line.action = Invocation::Action::kCheck;
    ++begin;
  }
  if (begin == end) return line;
  const std::string& first = arguments[begin];
  if (first == "-h") {
    line.action = Invocation::Action::kHelp;
    return line;
  }
  if (first == "-v") {
    line.action = Invocation::Action::kVersion;
    return line;
  }
  if (first == "-") {
    line.read_input = true;
    ++begin;
  } else if (!first.starts_with('-')) {
    line.file = absolute_path(first);
    ++begin;
  }
  if (end > begin && arguments.back() == "-") {
    line.read_input = true;
    --end;
  }
  const Status status = collect_flags(arguments, begin, end, line);
  if (!status.ok()) return status;
  return line;
}

}  // namespace syntropy
