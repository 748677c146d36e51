// `syntropy import`: writes the keys of a Redis dump or AOF to a running node, or to a cluster.
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>

#include "server/config/text_file.h"
#include "server/migration/redis_files.h"
#include "storage/base/clock.h"
#include "tools/cli/commands.h"
#include "tools/cli/guards/linked_site.h"
#include "tools/cli/import/aof_conversion.h"
#include "tools/cli/import/rdb_import.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

struct ImportOptions {
  NodeAddress address;
  std::string dump;
  std::string work_dir;
  bool skip_types = false;
  bool replace = false;
  bool dry_run = false;
  uint64_t done = 0;  // keys of the dump that an interrupted import has dealt with
};

std::atomic<bool> interrupted = false;

/// Lets the batch that is being written end. A second signal ends the program as ever.
void end_after_batch_on_signals() {
  struct sigaction action {};
  action.sa_handler = [](int) { interrupted = true; };
  action.sa_flags = SA_RESETHAND;
  for (const int signal : {SIGINT, SIGTERM}) ::sigaction(signal, &action, nullptr);
}

std::string names_of(const std::map<std::string, uint64_t>& others) {
  std::string text;
  for (const auto& [type, count] : others) {
    text += (text.empty() ? "" : ", ") + type + " (" + with_separators(count) + ")";
  }
  return text;
}

// The server's databases, each opened when it is first wanted.
class Databases {
 public:
  explicit Databases(const NodeAddress& address) : address_(address) {}

  Result<RespRouter*> open(uint32_t database) {
    if (routers_.contains(database)) return &routers_.at(database);
    Result<RespRouter> opened = RespRouter::open(address_, database);
    if (!opened.ok()) return opened.status();
    return &routers_.emplace(database, *std::move(opened)).first->second;
  }

 private:
  const NodeAddress& address_;
  std::map<uint32_t, RespRouter> routers_;
};

Status in_file(const std::string& path, const Status& why) {
  return {why.code(), path + ": " + std::string(why.message())};
}

void print_counts(const RdbImportCounts& counts, uint64_t seconds) {
  std::printf("%s keys written in %s\n", with_separators(counts.written).c_str(),
              duration_text(seconds).c_str());
  const auto line = [](uint64_t count, const char* what) {
    if (count != 0) std::printf("  %s %s\n", with_separators(count).c_str(), what);
  };
  line(counts.kept, "already existed and were kept (--replace overwrites them)");
  line(counts.expired, "had expired");
  line(counts.left_out, "left out, because their types are not supported");
  line(counts.failed, "refused:");
  for (const std::string& failure : counts.failures) {
    std::printf("    %s\n", failure.c_str());
  }
}

Status how_to_go_on(const Status& why, uint64_t done, uint64_t keys) {
  std::string text(why.message());
  text += "; " + with_separators(done) + " of the dump's " + with_separators(keys) +
          " keys are done. To continue, run the same command ";
  text += done == 0 ? "again" : "with --continue-at " + std::to_string(done);
  return {why.code(), text};
}

// Each shard has its own functions, so they go to all primaries.
Status load_libraries(const ImportOptions& options, const std::vector<std::string>& libraries) {
  if (libraries.empty()) return {};
  Result<RespRouter> router = RespRouter::open(options.address, 0);
  if (!router.ok()) return router.status();
  size_t loaded = 0;
  for (const std::string& code : libraries) {
    RespCommand command = {"FUNCTION", "LOAD", code};
    if (options.replace) command.insert(command.end() - 1, "REPLACE");
    bool is_new = false;
    for (size_t node = 0; node < router->node_count(); ++node) {
      const Result<RespReply> reply = router->ask_node(node, command);
      if (!reply.ok()) return reply.status();
      if (reply->is_error("ERR Library '")) continue;  // it exists
      if (reply->is_error()) return Status::invalid_argument("FUNCTION LOAD: " + reply->text);
      is_new = true;
    }
    loaded += is_new;
  }
  std::printf("function libraries: %zu loaded, %zu already existed\n", loaded,
              libraries.size() - loaded);
  return {};
}

// A dump that is checked, and what is in it.
struct ImportSource {
  std::filesystem::path dump;
  RdbSurvey survey;
  AofConversion::Report aof;  // empty, unless the dump was made of an AOF
};

Result<ImportSource> survey_dump(const std::filesystem::path& path, int64_t now_ms) {
  std::error_code error;
  const uint64_t size = std::filesystem::file_size(path, error);
  std::ifstream dump(path, std::ios::binary);
  if (error || !dump) return Status::io_error("can't read " + path.string());
  Progress line;
  Result<RdbSurvey> survey = RdbImport::survey(
      dump, now_ms, [&](uint64_t bytes) { line.show("reading the dump", bytes, size); });
  if (!survey.ok()) return in_file(path.string(), survey.status());
  return ImportSource{path, *std::move(survey), {}};
}

Result<ImportSource> open_source(const ImportOptions& options, int64_t now_ms,
                                 AofConversion& conversion) {
  const Result<std::vector<std::filesystem::path>> files = redis_files_of(options.dump);
  if (!files.ok()) return files.status();
  const int first = std::ifstream(files->front(), std::ios::binary).peek();
  const bool is_empty_aof = first == EOF && files->front().extension() == ".aof";
  const bool is_text = first == '*' || first == '#' || first == (kByteOrderMark.front() & 0xFF);
  if (files->size() == 1 && !is_text && !is_empty_aof) {
    Result<ImportSource> source = survey_dump(files->front(), now_ms);
    if (!source.ok() || !source->survey.has_commands) return source;
  }
  end_after_batch_on_signals();  // the temporary folder must go
  Progress line;
  Result<AofConversion::Report> report =
      conversion.run(*files, [&](std::string_view what, uint64_t done, uint64_t total) {
        line.show(what, done, total);
        return !interrupted;
      });
  line.clear();
  if (!report.ok()) return report.status();
  std::printf("%s commands of the AOF replayed\n", with_separators(report->commands).c_str());
  if (!report->truncation.empty()) {
    std::fprintf(stderr, "warning: %s. They are left out, as when Redis loads the file\n",
                 report->truncation.c_str());
  }
  Result<ImportSource> source = survey_dump(conversion.dump(), now_ms);
  if (source.ok()) source->aof = *std::move(report);
  return source;
}

/// What can't be imported, with a line for each of the first keys; empty if there is nothing.
std::string unsupported_text(const ImportSource& source) {
  std::map<std::string, uint64_t> others = source.survey.others;
  for (const auto& [name, count] : source.aof.left_out) others[name] += count;
  std::string text = names_of(others);
  for (const auto* examples : {&source.survey.examples, &source.aof.examples}) {
    for (const std::string& example : *examples) text += "\n    " + example;
  }
  return text;
}

int show_survey(const RdbSurvey& survey, const std::string& others) {
  std::printf("%s keys, %s of them expired\n", with_separators(survey.importable).c_str(),
              with_separators(survey.expired).c_str());
  for (const auto& [database, keys] : survey.databases) {
    std::printf("  database %s: %s\n", std::to_string(database).c_str(),
                with_separators(keys).c_str());
  }
  if (!survey.libraries.empty()) std::printf("function libraries: %zu\n", survey.libraries.size());
  if (!others.empty()) std::printf("not to be imported: %s\n", others.c_str());
  return others.empty() ? kExitOk : kExitUnhealthy;
}

int import_dump(const ImportOptions& options) {
  using Clock = std::chrono::steady_clock;
  const auto now_ms = static_cast<int64_t>(SystemClock().wall_us() / 1000);
  AofConversion conversion(options.work_dir);
  const Result<ImportSource> source = open_source(options, now_ms, conversion);
  if (!source.ok()) return report_failure(source.status());
  const RdbSurvey* const survey = &source->survey;
  const std::string others = unsupported_text(*source);
  if (options.dry_run) return show_survey(*survey, others);
  if (!others.empty() && !options.skip_types) {
    return report_failure(Status::invalid_argument(
        options.dump + " has types or commands that Syntropy doesn't have: " + others +
        "\nNothing was written. --skip-types imports the rest and leaves these out"));
  }
  if (options.done > survey->keys()) {
    return report_failure(Status::invalid_argument("--continue-at: " + options.dump + " has only " +
                                                   std::to_string(survey->keys()) + " keys"));
  }
  // Nothing tells whether the dump is that of another site, whose changes are still to be merged.
  const Status allowed = options.replace ? check_not_linked_site(options.address) : Status();
  if (!allowed.ok()) return report_failure(allowed);
  Databases databases(options.address);
  // All that can't be opened is found before the first write.
  for (const auto& [database, keys] : survey->databases) {
    const auto opened = databases.open(database);
    if (!opened.ok()) return report_failure(opened.status());
  }
  const Status loaded = load_libraries(options, survey->libraries);
  if (!loaded.ok()) return report_failure(loaded);
  end_after_batch_on_signals();
  RdbImport import({options.replace, now_ms, options.done, [] { return interrupted.load(); }},
                   [&](uint32_t database) { return databases.open(database); });
  std::error_code error;
  const uint64_t size = std::filesystem::file_size(source->dump, error);
  std::ifstream dump(source->dump, std::ios::binary);
  Progress line;
  const auto begun = Clock::now();
  const Status done = import.run(dump, [&](uint64_t bytes) { line.show("writing", bytes, size); });
  line.clear();
  const auto took = std::chrono::duration_cast<std::chrono::seconds>(Clock::now() - begun);
  print_counts(import.counts(), static_cast<uint64_t>(took.count()));
  if (!others.empty()) std::printf("not imported: %s\n", others.c_str());
  if (!done.ok()) return report_failure(how_to_go_on(done, import.counts().done, survey->keys()));
  return import.counts().failed == 0 ? kExitOk : kExitUnhealthy;
}

}  // namespace

void add_import_command(CLI::App& app, int* exit_code) {
  const auto options = std::make_shared<ImportOptions>();
  CLI::App* const command =
      app.add_subcommand("import", "Write the keys of a Redis dump (RDB) or AOF to a node");
  command
      ->add_option("dump", options->dump,
                   "The file or folder: dump.rdb, appendonly.aof, appendonlydir")
      ->required()
      ->check(CLI::ExistingPath);
  add_address_options(*command, &options->address);
  command->add_flag("--skip-types", options->skip_types,
                    "Skip keys of unsupported types instead of stopping");
  command->add_flag("--replace", options->replace, "Overwrite existing keys; not at a linked site");
  command->add_option("--continue-at", options->done,
                      "Number of keys to skip, as printed by an interrupted import");
  command->add_flag("--dry-run", options->dry_run, "Only show what the dump contains");
  command
      ->add_option("--work-dir", options->work_dir,
                   "Where an AOF is replayed; needs room for twice its data (default: TMPDIR)")
      ->check(CLI::ExistingDirectory);
  command->footer(
      "The whole dump is checked first: if it is damaged, or has types that Syntropy doesn't\n"
      "have, nothing is written. Expiries are kept, expired keys are left out, databases go into\n"
      "those of the same number. In a cluster, each key goes to the owner of its slot.\n"
      "An AOF is replayed in a temporary folder, and the keys that result are imported.\n"
      "To copy from a running Redis, use 'syntropy repair redis://... HOST:PORT'.\n\n"
      "Exit code: 0 imported; 1 some keys were refused (--dry-run: would be left out); 2 not\n"
      "imported.\n\n"
      "Examples:\n"
      "  syntropy import --dry-run dump.rdb               what is in it?\n"
      "  syntropy import /var/lib/redis/appendonlydir\n"
      "  syntropy import dump.rdb -h db1 -p 7379");
  command->callback([options, exit_code] { *exit_code = import_dump(*options); });
}

}  // namespace syntropy
