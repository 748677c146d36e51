// syntropy: the command line tool. Looks after running nodes and their data.
#include <algorithm>
#include <cstdio>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/config/nearest.h"
#include "server/services/version.h"
#include "tools/cli/backup.h"
#include "tools/cli/commands.h"
#include "tools/cli/help_formatter.h"
#include "tools/cli/node_options.h"

namespace syntropy {
namespace {

constexpr char kExamples[] =
    "Examples:\n"
    "  syntropy status                          show the health of the node on 127.0.0.1:7379\n"
    "  syntropy status -h db1 -p 7400 --json    the same for another node, as JSON\n"
    "  syntropy snapshot                        make a snapshot and print its path\n"
    "  syntropy backup create backups           back up all shards; 'restore' brings them back\n"
    "  syntropy verify ./data                   check the data of a node that is not running\n"
    "  syntropy verify 127.0.0.1:7379           check the data of a running node\n"
    "  syntropy salvage ./data                  rebuild a store that no longer opens\n"
    "  syntropy cluster status                  list the nodes and their slots\n"
    "  syntropy cluster rebalance               give every primary its share of the slots\n"
    "  syntropy site status                     list the linked sites and their lag\n"
    "  syntropy import dump.rdb                 import the keys of a Redis dump\n"
    "  syntropy follow redis://old:6379 new:7379      move a running Redis or cluster here\n"
    "  syntropy compare one:7379 other:7379           which rows differ? 'repair' fixes them\n"
    "  syntropy compare redis://old:6379 new:7379     which keys differ? 'repair' copies them\n\n"
    "'syntropy COMMAND --help' explains a command. To read and write keys, use redis-cli.";

/// Why `name` can't be followed as a command; empty when it can.
std::string unknown_command(const CLI::App& app, const std::string& name) {
  std::vector<std::string> names;
  for (const CLI::App* command : app.get_subcommands({})) names.push_back(command->get_name());
  if (std::find(names.begin(), names.end(), name) != names.end()) return {};
  const std::string_view near = nearest_name(name, {names.begin(), names.end()});
  std::string text = "unknown command '" + name + "'";
  if (!near.empty()) text += "; did you mean '" + std::string(near) + "'?";
  return text + "\nRun 'syntropy --help' for usage.";
}

/// `help` and `help COMMAND` as the options that they stand for.
void read_help_as_option(std::vector<std::string>* arguments) {
  if (arguments->empty()) return;
  if (arguments->front() == "-h") arguments->front() = "--help";
  if (arguments->front() != "help") return;
  arguments->erase(arguments->begin());
  arguments->emplace_back("--help");
}

int run(int argc, char** argv) {
  std::vector<std::string> arguments(argv + 1, argv + argc);
  hide_passwords(argc, argv);
  set_build_commit(kBuildCommit);
  CLI::App app("Manages Syntropy nodes and their data.", "syntropy");
  app.formatter(std::make_shared<HelpFormatter>());
  app.set_help_flag("--help", "Print help and exit");
  app.set_version_flag("--version", "syntropy " + version_text(), "Print the version and exit");
  app.require_subcommand(1);
  app.footer(kExamples);
  int exit_code = kExitOk;
  add_status_command(app, &exit_code);
  add_backup_command(app, &exit_code);
  add_certificates_command(app, &exit_code);
  add_cluster_command(app, &exit_code);
  add_compare_command(app, &exit_code);
  add_feed_command(app, &exit_code);
  add_follow_command(app, &exit_code);
  add_import_command(app, &exit_code);
  add_repair_command(app, &exit_code);
  add_restore_command(app, &exit_code);
  add_salvage_command(app, &exit_code);
  add_set_aside_command(app, &exit_code);
  add_simulate_command(app, &exit_code);
  add_site_command(app, &exit_code);
  add_snapshot_command(app, &exit_code);
  add_verify_command(app, &exit_code);
  add_version_command(app, &exit_code);
  read_help_as_option(&arguments);
  constexpr int kNoCommand = static_cast<int>(CLI::ExitCodes::RequiredError);
  if (arguments.empty()) {
    std::fputs(app.help().c_str(), stderr);
    return kNoCommand;
  }
  if (!arguments.front().starts_with('-')) {
    const std::string unknown = unknown_command(app, arguments.front());
    if (!unknown.empty()) {
      report_failure(Status::invalid_argument(unknown));
      return kNoCommand;
    }
  }
  try {
    std::reverse(arguments.begin(), arguments.end());  // as it wants them
    app.parse(std::move(arguments));
  } catch (const CLI::ParseError& error) {
    return app.exit(error);
  }
  return exit_code;
}

}  // namespace

int report_failure(const Status& why) {
  std::fprintf(stderr, "syntropy: %s\n", std::string(why.message()).c_str());
  return kExitFailed;
}

}  // namespace syntropy

int main(int argc, char** argv) { return syntropy::run(argc, argv); }
