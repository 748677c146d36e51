// HelpFormatter: the layout of `syntropy --help`, the same with every version of CLI11.
//
// Newer versions change their own layout, and rewrap the footer, which ruins its examples. The man pages
// and the shell completion are made from this text (tools/package_support/help_text.py).
//
// Thread safety: no state.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

namespace syntropy {

/// Subcommands inherit it, if it is set before they are added.
class HelpFormatter final : public CLI::Formatter {
 public:
  /// `name`: the words that lead to the command.
  std::string make_help(const CLI::App* command, std::string name,
                        CLI::AppFormatMode mode) const override;
};

}  // namespace syntropy
