#include "tools/cli/help_formatter.h"

#include <set>
#include <string_view>
#include <vector>

namespace syntropy {
namespace {

using HelpOptions = std::vector<const CLI::Option*>;

// A term, and its description from a fixed column on.
std::string help_entry(const std::string& term, std::string_view description) {
  constexpr size_t kColumn = 30;
  const std::string next_line = "\n" + std::string(kColumn, ' ');
  std::string entry = "  " + term;
  if (entry.size() < kColumn) {
    entry.resize(kColumn, ' ');
  } else if (!description.empty()) {
    entry += next_line;
  }
  for (const char c : description) entry += c == '\n' ? next_line : std::string(1, c);
  return entry + "\n";
}

// CLI11 keeps them in the order of their addresses.
std::string related_options(std::string label, const std::set<CLI::Option*>& options) {
  std::set<std::string> names;
  for (const CLI::Option* option : options) names.insert(option->get_name());
  for (const std::string& name : names) label += " " + name;
  return names.empty() ? "" : label;
}

bool takes_many(const CLI::Option& option) {
  constexpr int kUnbounded = 1'000'000;  // CLI11 has a greater number for "any"
  return option.get_expected_max() > kUnbounded;
}

std::string option_term(const CLI::Option& option) {
  std::string term = option.get_name(option.get_positional(), !option.get_positional());
  if (!option.get_option_text().empty()) return term + " " + option.get_option_text();
  if (option.get_type_size() != 0) {
    if (!option.get_type_name().empty()) term += " " + option.get_type_name();
    if (!option.get_default_str().empty()) term += "=" + option.get_default_str();
    if (takes_many(option)) term += " ...";
    if (option.get_required()) term += " REQUIRED";
  }
  if (!option.get_envname().empty()) term += " (Env:" + option.get_envname() + ")";
  return term + related_options(" Needs:", option.get_needs()) +
         related_options(" Excludes:", option.get_excludes());
}

std::string option_section(const std::string& title, const HelpOptions& options) {
  std::string section = options.empty() ? "" : "\n" + title + ":\n";
  for (const CLI::Option* option : options)
    section += help_entry(option_term(*option), option->get_description());
  return section;
}

std::string usage_line(const CLI::App& command, const std::string& name,
                       const HelpOptions& positionals) {
  std::string line = "Usage: " + name + " [OPTIONS]";
  for (const CLI::Option* option : positionals) {
    const std::string word = option->get_name(true) + (takes_many(*option) ? "..." : "");
    line += " " + (option->get_required() ? word : "[" + word + "]");
  }
  if (!command.get_subcommands({}).empty())
    line += command.get_require_subcommand_min() == 0 ? " [SUBCOMMAND]" : " SUBCOMMAND";
  return line + "\n";
}

}  // namespace

std::string HelpFormatter::make_help(const CLI::App* command, std::string name,
                                     CLI::AppFormatMode /*mode*/) const {
  // An option without a group is hidden.
  const HelpOptions positionals = command->get_options([](const CLI::Option* option) {
    return option->get_positional() && !option->get_group().empty();
  });
  std::string help = command->get_description() + "\n" + usage_line(*command, name, positionals) +
                     option_section("Positionals", positionals);
  const HelpOptions named = command->get_options([](const CLI::Option* option) {
    return option->nonpositional() && !option->get_group().empty();
  });
  help += option_section("Options", named);
  const std::vector<const CLI::App*> subcommands = command->get_subcommands({});
  if (!subcommands.empty()) help += "\nSubcommands:\n";
  for (const CLI::App* subcommand : subcommands)
    help += help_entry(subcommand->get_name(), subcommand->get_description());
  const std::string footer = command->get_footer();
  return help + "\n" + (footer.empty() ? "" : footer + "\n");
}

}  // namespace syntropy
