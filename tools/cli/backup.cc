// `syntropy backup`: create, archive, list and verify.
#include "tools/cli/backup.h"

#include <fmt/format.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <memory>

#include "tools/cli/backup/backup_run.h"

namespace syntropy {
namespace {

std::atomic<bool> has_stop_signal = false;

int write_backups(const BackupOptions& options) {
  Progress line;
  const Status done = run_backup(options, pulse_until_signal(line), [&](const std::string& event) {
    line.clear();
    std::puts(event.c_str());
    std::fflush(stdout);
  });
  line.clear();
  return done.ok() ? kExitOk : report_failure(done);
}

Status known_damage(const BackupCatalog& catalog, const Backup& backup) {
  const Status chain = chain_of(catalog, backup).status();
  return chain.ok() ? backup.archive_damage : chain;
}

bool is_whole(const BackupCatalog& catalog, const Backup& backup) {
  return known_damage(catalog, backup).ok() && backup.archive_cut.ok();
}

void print_backup_table(const BackupCatalog& catalog) {
  constexpr std::string_view kColumns = "{:>6}  {:<11}  {:<27}  {:>6}  {:>13}  {:>10}  {}\n";
  fmt::print(kColumns, "backup", "kind", "as of", "shards", "keys", "size", "archived until");
  uint64_t archived_ms = 0;
  for (const auto& [number, backup] : catalog) {
    if (archived_ms != 0 && archived_ms + 1 < backup.time_ms)
      fmt::print("        gap of {:.3f} s\n",
                 static_cast<double>(backup.time_ms - archived_ms) / 1000);
    archived_ms = backup.archived_ms;
    if (const Status damage = known_damage(catalog, backup); !damage.ok()) {
      fmt::print("{:>6}  {}\n", number, damage.message());
      continue;
    }
    fmt::print(kColumns, number, backup.parent_id == 0 ? "full" : "incremental",
               moment_text(backup.time_ms), backup.shards.size(), with_separators(backup.keys),
               bytes_text(backup.rows_bytes + backup.changes_bytes),
               archived_ms == 0 ? "-" : moment_text(backup.last_ms()));
    if (!backup.archive_cut.ok()) fmt::print("        {}\n", backup.archive_cut.message());
  }
}

void print_backup_json(const BackupCatalog& catalog) {
  std::string_view before = "[";
  for (const auto& [number, backup] : catalog) {
    fmt::print(R"({}{{"backup": {}, "damaged": {}, "full": {}, "time_ms": {}, "last_ms": {}, )"
               R"("shards": {}, "keys": {}, "rows_bytes": {}, "changes_bytes": {}}})",
               std::exchange(before, ",\n "), number, !is_whole(catalog, backup),
               backup.parent_id == 0, backup.time_ms, backup.last_ms(), backup.shards.size(),
               backup.keys, backup.rows_bytes, backup.changes_bytes);
  }
  std::puts("]");
}

int list_backups(const std::string& path, bool as_json) {
  const Result<BackupFolder> folder = BackupFolder::open(path);
  if (!folder.ok()) return report_failure(folder.status());
  (as_json ? print_backup_json : print_backup_table)(folder->catalog());
  for (const auto& [number, backup] : folder->catalog()) {
    if (!is_whole(folder->catalog(), backup)) return kExitUnhealthy;
  }
  return kExitOk;
}

int verify_backups(const std::string& path, std::optional<uint64_t> only) {
  const Result<BackupFolder> folder = BackupFolder::open(path);
  if (!folder.ok()) return report_failure(folder.status());
  if (only && !folder->catalog().contains(*only))
    return report_failure(find_restore_point(folder->catalog(), only, {}).status());
  Progress line;
  const BackupPulse pulse = pulse_until_signal(line);
  int exit_code = kExitOk;
  for (const auto& [number, backup] : folder->catalog()) {
    if (only && only != number) continue;
    Status verified = verify_backup(*folder, backup, pulse);
    if (verified.ok() && !backup.archive_cut.ok()) {
      verified = Status::corruption(fmt::format("{}; it can be restored up to {}",
                                                backup.archive_cut.message(),
                                                moment_text(backup.last_ms())));
    }
    line.clear();
    if (!verified.ok() && !verified.is(StatusCode::kCorruption)) return report_failure(verified);
    fmt::print("backup {}: {}\n", number, verified.ok() ? "ok" : verified.message());
    if (!verified.ok()) exit_code = kExitUnhealthy;
  }
  return exit_code;
}

void add_backup_writer(CLI::App& command, bool archives, int* exit_code) {
  const auto options = std::make_shared<BackupOptions>();
  options->archives = archives;
  options->address.timeout_s = 10;
  command.add_option("folder", options->folder, "Folder of the backups; created if it is missing")
      ->required();
  add_address_options(command, &options->address);
  command.add_flag("--full", options->full, "Copy all rows, even if the last backup has them");
  command
      .add_option(
          "--keep-days", options->keep_days,
          "Remove backups that aren't needed to restore this many days back (default: keep all)")
      ->check(CLI::Range(0, 36'500));
  command.add_option("--wait", options->wait_s, "Seconds to try again if a shard is not ready")
      ->capture_default_str();
  if (archives) {
    command.add_option("--every", options->every_s, "Seconds between backups")
        ->capture_default_str()
        ->check(CLI::Range(1, 31'622'400));
  }
  command.callback([options, exit_code] { *exit_code = write_backups(*options); });
}

void add_backup_readers(CLI::App& backup, int* exit_code) {
  struct ReadOptions {
    std::string folder;
    bool as_json = false;
    std::optional<uint64_t> number;
  };
  const auto options = std::make_shared<ReadOptions>();
  CLI::App* const list =
      backup.add_subcommand("list", "Show the backups and the times that can be restored");
  list->add_option("folder", options->folder, "Folder of the backups")->required();
  list->add_flag("--json", options->as_json, "Print JSON");
  list->callback(
      [options, exit_code] { *exit_code = list_backups(options->folder, options->as_json); });
  CLI::App* const verify =
      backup.add_subcommand("verify", "Read the backups and check them; needs no node");
  verify->add_option("folder", options->folder, "Folder of the backups")->required();
  verify->add_option("--backup", options->number, "Check only the backup with this number");
  verify->callback(
      [options, exit_code] { *exit_code = verify_backups(options->folder, options->number); });
}

}  // namespace

BackupPulse pulse_until_signal(Progress& line) {
  struct sigaction action {};
  action.sa_handler = [](int) { has_stop_signal = true; };
  action.sa_flags = SA_RESETHAND;
  for (const int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
  return [&line](std::string_view work, uint64_t done, uint64_t total) {
    if (!work.empty()) line.show(work, done, total);
    return has_stop_signal ? Status::unavailable("interrupted") : Status();
  };
}

void add_backup_command(CLI::App& app, int* exit_code) {
  CLI::App* const backup = app.add_subcommand("backup", "Back up a node or a cluster to a folder");
  backup->require_subcommand(1);
  backup->footer(
      "A backup has all shards as of one moment. Name any node of the cluster. If the folder has "
      "a\n"
      "backup, only the rows that differ are copied. 'syntropy restore' brings the data back.\n"
      "\n"
      "Exit code: 0 done; 1 a backup is damaged; 2 failed.\n"
      "\n"
      "Examples:\n"
      "  syntropy backup create backups -h db1\n"
      "  syntropy backup archive backups -h db1 --keep-days 7\n"
      "  syntropy backup list backups\n"
      "  syntropy backup verify backups");
  add_backup_writer(*backup->add_subcommand("create", "Take one backup"), false, exit_code);
  add_backup_writer(
      *backup->add_subcommand("archive", "Take backups and save all changes, until stopped"), true,
      exit_code);
  add_backup_readers(*backup, exit_code);
}

}  // namespace syntropy
