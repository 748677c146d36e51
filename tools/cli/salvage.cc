// `syntropy salvage`: a store that opens, of what is left of one that doesn't.
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>

#include "server/cluster/state_store.h"
#include "storage/base/clock.h"
#include "storage/base/random.h"
#include "storage/base/shell_quote.h"
#include "storage/engine/rocks/rocks_salvage.h"
#include "storage/keyspace/keyspace.h"
#include "storage/upkeep/derived_records.h"
#include "tools/cli/commands.h"
#include "tools/cli/guards/confirmation.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

struct SalvageOptions {
  std::string dir;
  bool yes = false;
};

void print_line(std::string_view label, const std::string& text) {
  std::printf("  %-12s%s\n", std::string(label).c_str(), text.c_str());
  std::fflush(stdout);
}

/// A name for a copy that lies outside `dir`, also if that is "." or ends with a slash.
std::string copy_beside(const std::string& dir) {
  std::error_code error;
  const std::filesystem::path whole = std::filesystem::canonical(dir, error);
  return (error ? dir : whole.string()) + ".copy";
}

/// Ok: it may be changed.
Status ask(const SalvageOptions& options) {
  if (options.yes) return {};
  std::printf(
      "Unreadable data is lost, older versions of it may come back, and the directory is\n"
      "changed permanently. If there is space, make a copy first:\n"
      "  cp -a %s %s\n",
      shell_quote_path(options.dir).c_str(), shell_quote_path(copy_beside(options.dir)).c_str());
  if (!is_interactive()) {
    return Status::invalid_argument("nothing was changed: pass --yes to continue");
  }
  return confirm("Go on?");
}

/// A node could not read the files that root has made, if root's umask is strict.
Status become_owner_of(const std::string& dir) {
  struct stat folder = {};
  if (::geteuid() != 0 || ::stat(dir.c_str(), &folder) != 0 || folder.st_uid == 0) return {};
  if (::setegid(folder.st_gid) == 0 && ::seteuid(folder.st_uid) == 0) return {};
  return Status::io_error("cannot act as the owner of " + dir + ": run this command as that user");
}

void print_lost(const RocksSalvage& salvage, const std::string& dir) {
  for (const RocksSalvage::LostFile& file : salvage.lost_files()) {
    print_line("unreadable", fmt::format("{}, {}", file.path, bytes_text(file.bytes)));
  }
  print_line("replaced", fmt::format("files are in {}/lost, which may be removed", dir));
}

void print_left(const DerivedRecords& left) {
  print_line("rows", with_separators(left.rows) + " remain, including deleted ones");
  if (left.unreadable != 0) {
    print_line("", with_separators(left.unreadable) +
                       " of them cannot be decoded; 'syntropy "
                       "verify' names them");
  }
  if (left.databases.empty()) print_line("keys", "none are left");
  for (const auto& [db, counts] : left.databases) {
    print_line(fmt::format("db{}", db),
               fmt::format("{} keys, {} of them with an expiry", with_separators(counts.keys),
                           with_separators(counts.expiring)));
  }
}

void print_cluster(const std::optional<NodeId>& node) {
  if (!node) {
    print_line("cluster", "not a cluster node, or its cluster record is lost: see --help");
    return;
  }
  print_line("cluster", "node " + node->hex() +
                            "; once started, it copies the missing rows from its primary");
}

/// Makes consistent what is left.
Status mend(RocksSalvage& salvage, const std::string& dir) {
  Progress progress;
  SystemClock clock;
  const Result<DerivedRecords> left = make_derived_records(
      salvage.engine(), clock.wall_ms(), KeyspaceOptions().max_clock_drift_ms,
      [&](uint64_t rows) { progress.show("counting rows", 0, 0, with_separators(rows)); });
  progress.clear();
  if (!left.ok()) return left.status();
  SeededRandom random(system_seed());
  const Result<std::optional<NodeId>> node = StateStore(salvage.engine()).lose_rows(random);
  if (!node.ok()) return node.status();
  // The sums of the rows that were: the node makes them anew.
  std::error_code error;
  std::filesystem::remove_all(dir + "/trees", error);
  if (error) return Status::io_error("cannot remove " + dir + "/trees: " + error.message());
  print_left(*left);
  print_cluster(*node);
  return salvage.finish();
}

int salvage(const SalvageOptions& options) {
  const auto started = std::chrono::steady_clock::now();
  Progress progress;
  Result<std::vector<std::string>> damage =
      RocksSalvage::find_damage(options.dir, [&](uint64_t read, uint64_t all) {
        progress.show("reading table files", read, all, bytes_text(read));
      });
  progress.clear();
  if (!damage.ok()) return report_failure(damage.status());
  std::printf("%s\n", options.dir.c_str());
  if (damage->empty()) {
    std::printf("sound: all files are there and can be read, so nothing was done\n");
    return kExitOk;
  }
  for (const std::string& text : *damage) print_line("damage", text);
  const Status agreed = ask(options);
  if (!agreed.ok()) return report_failure(agreed);
  if (const Status owns = become_owner_of(options.dir); !owns.ok()) return report_failure(owns);
  progress.show("merging what is left", 0, 0);
  Result<std::unique_ptr<RocksSalvage>> begun = RocksSalvage::begin(options.dir);
  progress.clear();
  if (!begun.ok()) return report_failure(begun.status());
  print_lost(**begun, options.dir);
  const Status mended = mend(**begun, options.dir);
  if (!mended.ok()) return report_failure(mended);
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - started;
  std::printf("salvaged in %.1f s: the node can be started\n", elapsed.count());
  return kExitOk;
}

}  // namespace

void add_salvage_command(CLI::App& app, int* exit_code) {
  const auto options = std::make_shared<SalvageOptions>();
  CLI::App* const command =
      app.add_subcommand("salvage", "Rebuild a store that has missing or unreadable files");
  command->add_option("DIR", options->dir, "Data directory of a node that no longer starts")
      ->required();
  command->add_flag("-y,--yes", options->yes, "Don't ask");
  command->footer(
      "Reads all files first. If they are intact, nothing is done. Otherwise it moves unreadable\n"
      "files to DIR/lost, builds a store from the rest, and rebuilds counts, expiry index and\n"
      "trees. It needs free space equal to the store's size. If it is interrupted, run it "
      "again.\n\n"
      "The data in lost files is gone. Overwritten or deleted rows may come back from other "
      "files.\n\n"
      "A cluster node repairs itself from the others after it starts, and is not treated as\n"
      "complete until then. A replica catches up with its primary. A primary is replaced by one "
      "of\n"
      "its replicas, then catches up. If no node of its shard is whole, one continues with what\n"
      "it has left, and the rows that only the others have are set aside.\n"
      "If its cluster record is lost, it would start as a new node: copy its rows with\n"
      "'syntropy repair DIR/ HOST:PORT', and start an empty node in its place.\n\n"
      "First look for the missing file in DIR/snapshots. Snapshots share files with the store, so\n"
      "copying it back loses nothing. A snapshot is consistent as of one moment; a salvaged store\n"
      "is not.\n\n"
      "Exit code: 0 salvaged or intact; 2 failed (in use, no store, not confirmed, no space).\n\n"
      "Examples:\n"
      "  syntropy salvage /var/lib/syntropy\n"
      "  syntropy salvage --yes /var/lib/syntropy && systemctl start syntropy");
  command->callback([options, exit_code] { *exit_code = salvage(*options); });
}

}  // namespace syntropy
