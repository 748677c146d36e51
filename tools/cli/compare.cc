// `syntropy compare`: which keys differ between two sides? `syntropy repair`: make them equal.
#include "tools/cli/compare.h"

#include <map>
#include <memory>

#include "tools/cli/backup.h"

namespace syntropy {
namespace {

const std::map<std::string, Direction> kDirections = {
    {"push", Direction::kPush}, {"pull", Direction::kPull}, {"both", Direction::kBoth}};

constexpr char kCompareFooter[] =
    "Reads both sides and changes nothing; nodes may be in use. A and B are each\n"
    "  HOST:PORT                                      a Syntropy node\n"
    "  DIRECTORY (with a '/' in it)                   of a node that isn't running, or a snapshot\n"
    "  backup:FOLDER, s3://BUCKET/FOLDER              the newest moment of the backups, or --at\n"
    "  redis://[USER:PASSWORD@]HOST[:PORT][/DB]       any server that speaks the Redis protocol,\n"
    "                                                 alone or as a cluster; rediss:// over TLS\n\n"
    "Nodes and directories are compared row by row, including versions. This uses their Merkle\n"
    "trees and takes a few round trips. With a redis:// side, or --match, --db, --ignore-ttl,\n"
    "--ttl-tolerance or --delete, all keys are scanned and compared by type, value and expiry.\n"
    "That covers all databases and the functions, unless a URL or --db names one database.\n"
    "If the user may not read one of those, the rest is compared, and the exit code is 1.\n\n"
    "--tls is for the sides that are written as HOST:PORT; a URL has TLS if it begins with\n"
    "rediss://. The options that end in -a or -b turn on TLS for that side alone.\n\n"
    "A key that seems to differ is checked again, so that writes in flight cause no false\n"
    "alarms. Differences are reported as\n"
    "  only in B       missing from A\n"
    "  only in A       missing from B\n"
    "  different       on both sides, not equal\n"
    "  unsupported     a type that the other side does not have\n"
    "  changing        changed between two checks\n"
    "The first keys of each kind come with their values, the elements that differ, who wrote\n"
    "them and when, and what 'syntropy repair' would do.\n\n"
    "Exit code: 0 equal, 1 different or compared only in part, 2 could not be compared.\n\n"
    "Examples:\n"
    "  syntropy compare one:7379 other:7379                check a replica\n"
    "  syntropy compare \"$(syntropy snapshot)\" other:7379  check a snapshot\n"
    "  syntropy compare east:7379 west:7379 --cluster      check two whole clusters\n"
    "  syntropy compare backup:backups db1:7379            what has changed since the backup?\n"
    "  syntropy compare redis://old:6379 new:7379          check a migration\n"
    "  syntropy compare redis://old/1 redis://new/1 --match 'user:*' --output json\n"
    "  SYNTROPY_PASSWORD_A=... syntropy compare rediss://old:6380 new:7379 --cacert ca.pem\n"
    "  syntropy compare redis://old new:7379 --limit-bytes-per-second 10MB";

constexpr char kRepairFooter[] =
    "Compares as 'syntropy compare' does, and repairs the differences. At a terminal, it first\n"
    "shows its plan and asks, unless --yes is given. It never writes to a linked site: sites are\n"
    "repaired by their merge, which 'syntropy site compare' starts.\n\n"
    "Between nodes and directories, row by row: the newer write of each key or element wins,\n"
    "and counters add up. A deletion or a flush is not passed on, so the other side's copy comes\n"
    "back. A replica set or a cluster therefore gets a key that it lacks only with --direction,\n"
    "or from a snapshot. Both sides may take writes meanwhile. Afterwards they are compared again.\n"
    "  --direction both    both become equal (the default, but a snapshot is only read)\n"
    "  --direction push    B gets what is newer at A\n"
    "  --direction pull    A gets what is newer at B\n\n"
    "Key by key, with a redis:// side:\n"
    "  --direction push    B becomes like A (the default)\n"
    "  --direction pull    A becomes like B\n"
    "  --direction both    each side gets the keys that it lacks; keys that are on both sides and\n"
    "                      differ are skipped, because it is unknown which is newer\n"
    "Nothing is deleted without --delete. With it, only one database is repaired: 0, or the one\n"
    "that is named. --all-databases extends it to all databases and the functions.\n"
    "Keys have no versions here, so push and pull replace every value that differs, even if the\n"
    "target's is newer. --direction both is for a target that takes writes of its own.\n\n"
    "Exit code: 0 no differences remain, 1 some remain (with --dry-run: something would\n"
    "be done) or a part could not be read, 2 failed or not confirmed.\n\n"
    "Examples:\n"
    "  syntropy repair one:7379 other:7379                    make two nodes equal\n"
    "  syntropy repair /backup/today/ db1:7379 --direction push   bring back what db1 lost\n"
    "  syntropy repair redis://old:6379 new:7379 --dry-run    what would be copied to new?\n"
    "  syntropy repair redis://old:6379 new:7379              copy it\n"
    "  syntropy repair redis://old:6379 new:7379 --delete     and delete what old does not have";

void add_backup_side_options(CLI::App& command, CompareOptions* options) {
  add_restore_choice_options(command, &options->moment);
  add_folder_access_options(command, &options->backups);
  command.add_option("--temp-dir", options->temp_dir, "Folder into which a backup is unpacked")
      ->envname("TMPDIR")
      ->capture_default_str();
}

}  // namespace

void add_compare_command(CLI::App& app, int* exit_code) {
  const auto options = std::make_shared<CompareOptions>();
  CLI::App* const command =
      app.add_subcommand("compare", "Find what differs between two nodes, directories or servers");
  add_compare_options(*command, options.get());
  add_backup_side_options(*command, options.get());
  command->footer(kCompareFooter);
  command->callback([options, exit_code] { *exit_code = run_compare(*options); });
}

void add_repair_command(CLI::App& app, int* exit_code) {
  const auto options = std::make_shared<CompareOptions>();
  options->repair.emplace();
  CLI::App* const command =
      app.add_subcommand("repair", "Make two nodes, directories or servers equal");
  add_compare_options(*command, options.get());
  command->add_option("--direction", "Which way keys are copied, see below")
      ->check(CLI::IsMember({"push", "pull", "both"}))
      ->each([options](const std::string& name) {
        options->repair->direction = kDirections.at(name);
        options->direction_chosen = true;
      });
  command->add_flag("--delete", options->repair->erase,
                    "Delete keys that the other side does not have, in one database");
  command->add_flag("--dry-run", options->repair->dry_run,
                    "Show what would be done, without changing anything");
  command->add_flag("-y,--yes", options->yes, "Don't show the plan and ask at a terminal");
  add_backup_side_options(*command, options.get());
  command->footer(kRepairFooter);
  command->callback([options, exit_code] {
    if (options->repair->erase && options->repair->direction == Direction::kBoth) {
      throw CLI::ValidationError("--delete",
                                 "cannot be used with --direction both, which copies missing keys");
    }
    *exit_code = run_compare(*options);
  });
}

}  // namespace syntropy
