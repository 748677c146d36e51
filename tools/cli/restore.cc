// `syntropy restore`: writes the keys of a backup to a running node or cluster.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <functional>
#include <memory>

#include "server/protocol/resp/quoting.h"
#include "storage/base/shell_quote.h"
#include "tools/cli/backup.h"
#include "tools/cli/backup/restore_state.h"
#include "tools/cli/backup/restore_target.h"
#include "tools/cli/backup/undo/event_undo.h"

namespace syntropy {
namespace {

struct RestoreRequest {
  NodeAddress address;
  BackupLocation location;
  RestoreChoice choice;
  RestoreSelection selection;
  std::optional<std::string> new_name;
  std::string temp_dir = "/var/tmp";
  std::optional<uint16_t> slot;
  std::optional<std::string> slot_list;
  bool replace = false;
  bool missing = false;  // also set by --replay
  bool replay = false;
  bool dry_run = false;
  bool users = false;

  RestoreTarget::Existing existing() const {
    using Existing = RestoreTarget::Existing;
    return replace ? Existing::kReplace : missing ? Existing::kKeep : Existing::kUnexpected;
  }
  // Libraries belong to no slot. A shard that was lost needs them too.
  bool has_libraries() const { return !selection.slots || (missing && !selection.key); }
};

Status check_restore_target(const RestoreRequest& request, const RestoreState::Survey& survey,
                            RestoreTarget& target) {
  for (const auto& [db, keys] : survey.keys) {
    const Result<uint64_t> present = target.key_count(db);
    if (!present.ok()) {
      return Status::invalid_argument(fmt::format(
          "cannot restore database {}: {}. Nothing was written. --db restores one database", db,
          present.status().message()));
    }
    if (*present != 0 && !request.replace && !request.missing && !request.selection.slots) {
      return Status::invalid_argument(
          fmt::format("database {} at {} is not empty. Nothing was written. Empty it, use "
                      "--replace to overwrite the keys that the backup has, or use --missing to "
                      "restore only the keys that don't exist",
                      db, request.address.text()));
    }
  }
  return {};
}

Status write_restored(const RestoreRequest& request, RestoreState& state, RestoreTarget& target) {
  if (request.has_libraries()) {
    for (const std::string& code : state.libraries()) {
      if (Status loaded = target.load_library(code); !loaded.ok()) return loaded;
    }
  }
  const auto write = [&](uint16_t db, const RestoredValue& value) {
    const std::string_view key =
        value.physical_db == kLibraryDb ? client_name_of(value.key) : value.key;
    return target.write(db, request.new_name.value_or(std::string(key)), value);
  };
  Status written = state.for_each(write, /*with_feeds=*/request.has_libraries());
  if (written.ok()) written = target.flush();
  // Feeds come last: the restored keys are no changes, and each feed takes the stream of its name.
  for (const std::string& feed : state.feeds()) {
    if (written.ok() && request.has_libraries()) written = target.create_feed(feed);
  }
  return written;
}

void print_restore_count(std::string_view what, uint64_t count) {
  if (count != 0) fmt::print("  {}: {}\n", what, with_separators(count));
}

void print_survey(const RestoreRequest& request, const RestoreState::Survey& survey,
                  size_t libraries, size_t users) {
  for (const auto& [db, keys] : survey.keys)
    print_restore_count(fmt::format("keys in database {}", db), keys);
  print_restore_count("keys that have expired since", survey.expired);
  if (request.has_libraries()) print_restore_count("libraries of functions", libraries);
  if (request.users) print_restore_count("users", users);
  if (!request.users && users > 1 && !request.selection.slots)
    print_restore_count("users, which only --users restores", users);
}

int report_restored(const RestoreRequest& request, const RestoreTarget::Counts& counts) {
  fmt::print("keys restored: {}\n", with_separators(counts.written));
  print_restore_count("left as they are, because they exist (--replace overwrites them)",
                      counts.kept);
  for (const std::string& key : counts.kept_keys) fmt::print("    {}\n", key);
  if (counts.kept > counts.kept_keys.size()) std::puts("    ...");
  print_restore_count("failed", counts.failed);
  for (const std::string& failure : counts.failures) fmt::print("    {}\n", failure);
  const bool lacks_key = request.selection.key && counts.written + counts.kept == 0;
  const bool kept_unasked = counts.kept != 0 && !request.missing;
  return counts.failed != 0 || kept_unasked || lacks_key ? kExitUnhealthy : kExitOk;
}

int report_undone(const RestoreRequest& request, const EventUndo::Outcome& outcome,
                  const std::string& ledger) {
  print_restore_count("keys whose later writes were replayed on their restored values",
                      outcome.replayed);
  if (!outcome.skipped.empty()) {
    fmt::print("keys that lack {}their restored values, because they were written since: {}\n",
               request.replay ? "all or some of " : "", with_separators(outcome.skipped.size()));
  }
  for (const EventUndo::SkippedKey& skipped : outcome.skipped) {
    fmt::print("    {} in database {}{}{}\n", quote_arg(skipped.key), skipped.db,
               skipped.why.empty() ? "" : ": ", skipped.why);
  }
  if (!outcome.skipped.empty() && !request.replay)
    std::puts(
        "to replay the later writes on top of the restored values, run this again with --replay");
  if (!outcome.skipped.empty())
    std::puts("to look at a restored value, use --only-key KEY --as NAME");
  for (const uint16_t db : outcome.ledgers) {
    fmt::print(
        "the key {} in database {} keeps --replay from adding a value twice; delete it when "
        "you are done\n",
        ledger, db);
  }
  return outcome.skipped.empty() ? kExitOk : kExitUnhealthy;
}

uint64_t vanished_keys(const RestoreState::Survey& survey, const RestoreTarget::Counts& counts) {
  uint64_t found = 0;
  for (const auto& [db, keys] : survey.keys) found += keys;
  return found - std::min(found, counts.written + counts.kept + counts.failed);
}

// Restores the keys. `undo` is null unless the restore keeps existing keys and goes back before an event.
Result<int> write_and_report(const RestoreRequest& request, RestoreState& state,
                             const RestoreState::Survey& survey, RestoreTarget& target,
                             EventUndo* undo, const std::vector<std::string>& users,
                             Progress& line) {
  Status written;
  if (undo != nullptr) {
    std::vector<uint16_t> databases;
    databases.reserve(survey.keys.size());
    for (const auto& [db, keys] : survey.keys) databases.push_back(db);
    target.set_observer(std::bind_front(&EventUndo::note, undo));
    written = undo->begin(databases);
  }
  if (written.ok()) written = write_restored(request, state, target);
  Result<EventUndo::Outcome> undone = EventUndo::Outcome();
  if (written.ok() && undo != nullptr) undone = undo->finish();
  if (written.ok()) written = undone.status();
  if (written.ok() && request.users) written = target.set_users(users);
  line.clear();
  const int exit_code = report_restored(request, target.counts());
  if (!written.ok()) return written;
  print_restore_count("had no elements, or expired during the restore",
                      vanished_keys(survey, target.counts()));
  if (undo == nullptr) return exit_code;
  return std::max(exit_code, report_undone(request, *undone, undo->ledger()));
}

// The exit code.
Result<int> restore_backup(const RestoreRequest& request) {
  const Result<BackupFolder> folder = BackupFolder::open(request.location);
  const Result<RestorePoint> point =
      folder.ok() ? choose_restore_point(folder->catalog(), request.choice) : folder.status();
  if (!point.ok()) return point.status();
  const bool wants_newest =
      !request.choice.number && !request.choice.moment && !request.choice.before;
  if (const Status shared = folder->check_shared(); wants_newest && !shared.ok()) {
    return Status::invalid_argument(
        fmt::format("{}. Nothing was written. Run 'syntropy backup list' on the folder of each "
                    "member. If this one reaches furthest, add --at {}",
                    shared.message(), shell_quote(moment_text(point->time_ms()))));
  }
  const Result<std::vector<std::string>> users = folder->read_users(*point->backup);
  if (request.users && !users.ok()) return users.status();
  const bool undoes_event = request.missing && !request.new_name &&
                            !events_after(folder->catalog(), point->time_ms()).empty();
  if (request.replay && !undoes_event) {
    return Status::invalid_argument(
        "--replay needs a moment before a flush or mass deletion: add --before last");
  }
  // A wrong address shows before the long reading. This connection would be idle during it.
  if (Status reached = RestoreTarget(request.address, request.existing()).key_count(0).status();
      !reached.ok())
    return reached;
  fmt::print("state of {}, from backup {}{}\n", moment_text(point->time_ms()),
             point->backup->number, point->changes_until_ms ? " and its archive" : "");
  for (const std::string& shortfall : point->shortfalls)
    fmt::print("  this is the newest whole moment in the folder: {}\n", shortfall);
  std::fflush(stdout);
  Progress line;
  RestoreState state(*folder, *point, request.selection, pulse_until_signal(line));
  const Status loaded = state.load(request.temp_dir);
  const Result<RestoreState::Survey> survey = loaded.ok() ? state.survey() : loaded;
  line.clear();
  if (!survey.ok())
    return Status::unavailable(fmt::format("{}. Nothing was written", survey.status().message()));
  print_survey(request, *survey, state.libraries().size(), users.ok() ? users->size() : 0);
  if (request.has_libraries()) print_restore_count("feeds", state.feeds().size());
  if (request.selection.key && survey->keys.empty()) {
    if (survey->expired == 0)
      fmt::print("database {} had no key {} then\n", *request.selection.db,
                 quote_arg(*request.selection.key));
    return kExitUnhealthy;
  }
  if (request.slot_list && survey->keys.empty())
    fmt::print(
        "  these slots had no keys then; if they were lost before, name a moment with --at\n");
  RestoreTarget target(request.address, request.existing());
  if (Status fits = check_restore_target(request, *survey, target); !fits.ok()) return fits;
  // The folder once reached further, so the target lacks writes that the user has asked for.
  const int least_code = point->shortfalls.empty() ? kExitOk : kExitUnhealthy;
  if (request.dry_run) return least_code;
  std::optional<EventUndo> undo;
  if (undoes_event) {
    undo.emplace(
        EventUndo::Options{request.location, request.selection, request.temp_dir, request.replay},
        *folder, *point, target, pulse_until_signal(line));
  }
  const Result<int> done =
      write_and_report(request, state, *survey, target, undo ? &*undo : nullptr,
                       users.ok() ? *users : std::vector<std::string>(), line);
  if (done.ok()) return std::max(*done, least_code);
  const char* const again = request.replace  ? "--replace"
                            : request.replay ? "--replay"
                                             : "--missing";
  return Status::unavailable(
      fmt::format("{}. The restore is incomplete: run it again with --at {} {}",
                  done.status().message(), shell_quote(moment_text(point->time_ms())), again));
}

Status select_slots(RestoreRequest* request) {
  RestoreSelection& selection = request->selection;
  if (selection.key) {
    request->slot = slot_of(*selection.key);
    selection.db = selection.db.value_or(0);
  }
  if (request->slot) selection.slots = SlotRanges{{*request->slot, *request->slot}};
  if (!request->slot_list) return {};
  const Result<SlotRanges> slots = SlotRanges::parse(*request->slot_list);
  if (!slots.ok())
    return Status::invalid_argument("--slots: " + std::string(slots.status().message()));
  selection.slots = *slots;
  return {};
}

// An empty argument is a value too. It must not select everything.
CLI::Option* add_optional_text(CLI::App& command, const std::string& name,
                               std::optional<std::string>* text, const std::string& help) {
  return command.add_option_function<std::string>(
      name, [text](const std::string& given) { *text = given; }, help);
}

void add_selection_options(CLI::App& command, RestoreRequest* request) {
  command
      .add_option("--db", request->selection.db,
                  "Restore only this database (with --only-key: default 0)")
      ->check(CLI::Range(0, UINT16_MAX));
  command.add_option("--only-slot", request->slot, "Restore only the keys of this slot")
      ->check(CLI::Range(0, int{kSlotCount} - 1));
  add_optional_text(command, "--slots", &request->slot_list,
                    "Restore only the keys of these slots, such as 0-5460,6000")
      ->excludes("--only-slot");
  add_optional_text(command, "--only-key", &request->selection.key, "Restore only this key")
      ->excludes("--only-slot", "--slots");
  add_optional_text(command, "--as", &request->new_name, "Give that key another name")
      ->needs("--only-key");
}

}  // namespace

void add_restore_choice_options(CLI::App& command, RestoreChoice* choice) {
  command.add_option("--backup", choice->number, "Use the backup with this number")
      ->check(CLI::Range(1, INT32_MAX));
  add_optional_text(command, "--at", &choice->moment,
                    "Use this moment of the backups, such as '2026-01-31 23:59:59 UTC'")
      ->excludes("--backup");
  add_optional_text(command, "--before", &choice->before,
                    "Use the moment before a flush or mass deletion: 'last', or an event of "
                    "'backup list', such as 3.1")
      ->excludes("--backup", "--at");
}

void add_restore_command(CLI::App& app, int* exit_code) {
  const auto request = std::make_shared<RestoreRequest>();
  request->address.timeout_s = 60;
  CLI::App* const command =
      app.add_subcommand("restore", "Write the keys of a backup to a node or a cluster");
  add_folder_options(*command, &request->location);
  add_address_options(*command, &request->address);
  add_restore_choice_options(*command, &request->choice);
  add_selection_options(*command, request.get());
  command->add_flag("--replace", request->replace, "Overwrite keys and functions that exist");
  command
      ->add_flag("--missing", request->missing,
                 "Restore only keys and functions that don't exist, and keep the others")
      ->excludes("--replace");
  command
      ->add_flag("--replay", request->replay,
                 "As --missing. If clients have written a key anew since a flush or mass deletion, "
                 "replay their writes on top of its restored value")
      ->excludes("--replace", "--as");
  command->add_flag("--users", request->users,
                    "Also restore the users, with their passwords and rights");
  command->add_flag("--dry-run", request->dry_run,
                    "Check the backup and the target, and write nothing");
  command
      ->add_option("--temp-dir", request->temp_dir, "Folder for sorting changes and large values")
      ->envname("TMPDIR")
      ->capture_default_str();
  command->footer(
      "Without --backup, --at or --before, the newest whole moment is restored. The target may\n"
      "have any number of shards. If the backup is damaged or lacks the moment, nothing is\n"
      "written. Keys keep their expiry times. Keys that are only in the target are never deleted.\n"
      "\n"
      "Exit code: 0 restored; 1 some keys, or the newest writes, were not restored; 2 failed.\n"
      "\n"
      "Examples:\n"
      "  syntropy restore backups -h new1\n"
      "  syntropy restore backups -h new1 --at '2026-01-31 23:59:59 UTC'\n"
      "  syntropy restore backups -h db1 --before last --replay\n"
      "  syntropy restore backups -h db1 --slots 5461-10921 --missing\n"
      "  syntropy restore backups --backup 1 --only-key cart:7 --as cart:7:old");
  command->callback([request, exit_code] {
    request->missing = request->missing || request->replay;
    const Status selected = select_slots(request.get());
    const Result<int> done = selected.ok() ? restore_backup(*request) : selected;
    std::fflush(stdout);
    *exit_code = done.ok() ? *done : report_failure(done.status());
  });
}

}  // namespace syntropy
