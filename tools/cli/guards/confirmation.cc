#include "tools/cli/guards/confirmation.h"

#include <fmt/format.h>
#include <unistd.h>

#include <iostream>
#include <string>

#include "storage/base/text.h"
#include "tools/cli/progress.h"

namespace syntropy {

bool is_interactive() { return ::isatty(STDIN_FILENO) == 1; }

std::FILE* terminal_output() { return ::isatty(STDOUT_FILENO) == 1 ? stdout : stderr; }

Status confirm(std::string_view question) {
  std::fflush(stdout);
  fmt::print(terminal_output(), "{} [y/N] ", question);
  std::fflush(terminal_output());
  std::string answer;
  std::getline(std::cin, answer);
  const bool agrees = equals_ignoring_case(answer, "y") || equals_ignoring_case(answer, "yes");
  if (agrees && !has_stop_signal()) return {};
  return Status::invalid_argument("nothing was changed");
}

Status confirm_if_interactive(bool has_yes_flag, std::string_view question) {
  return has_yes_flag || !is_interactive() ? Status() : confirm(question);
}

}  // namespace syntropy
