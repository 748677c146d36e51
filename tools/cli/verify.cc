// `syntropy verify`: is a data directory, a snapshot, or a running node sound?
#include <fmt/format.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>

#include "server/cluster/trees/tree_verifier.h"
#include "storage/base/shell_quote.h"
#include "storage/engine/rocks/rocks_inspection.h"
#include "tools/cli/commands.h"
#include "tools/cli/compare/directory_store.h"
#include "tools/cli/compare/endpoint.h"
#include "tools/cli/compare/side_options.h"
#include "tools/cli/node_options.h"
#include "tools/cli/progress.h"
#include "tools/cli/verify/store_check.h"
#include "tools/cli/verify/tree_problems.h"

namespace syntropy {
namespace {

struct VerifyOptions {
  SideOptions target;
  SideOptions mend_from;
  size_t max_problems = 20;
  NodeAddress login;  // all but the host and the port
};

void print_store_line(std::string_view label, const std::string& text) {
  std::printf("  %-12s%s\n", std::string(label).c_str(), text.c_str());
}

uint64_t estimated_records(Engine& engine) {
  for (const auto& [name, value] : engine.stats().more) {
    if (name == "rocksdb_estimated_keys") return std::strtoull(value.c_str(), nullptr, 10);
  }
  return 0;
}

/// One run over a store. Counts the problems and prints each as it is found.
class Verification {
 public:
  Verification(RocksInspection& store, const VerifyOptions& options)
      : store_(store), options_(options) {}

  uint64_t run() {
    check_files();
    check_log();
    check_records();
    check_trees();
    return problems_;
  }
  /// After run(): not ok if the trees were not checked for a reason outside the store.
  const Status& hindrance() const { return hindrance_; }

 private:
  void problem(const std::string& text) {
    progress_.clear();
    ++problems_;
    std::printf("PROBLEM  %s\n", text.c_str());
    std::fflush(stdout);
  }

  void check_files() {
    uint64_t total = 0, done = 0, sound = 0;
    for (const RocksInspection::File& file : store_.table_files()) total += file.bytes;
    for (const RocksInspection::File& file : store_.table_files()) {
      progress_.show("reading table files", done, total, bytes_text(done));
      const Status status = store_.verify(file);
      if (status.ok()) {
        ++sound;
      } else {
        problem("a table file is damaged: " + std::string(status.message()));
      }
      done += file.bytes;
    }
    progress_.clear();
    print_store_line("table files", fmt::format("{} of {} sound, {}", sound,
                                                store_.table_files().size(), bytes_text(total)));
  }

  void check_log() {
    const RocksInspection::Log& log = store_.log();
    if (!log.damage.ok()) problem(std::string(log.damage.message()));
    if (log.damaged_tail)
      problem("the end of the write-ahead log is damaged, so synced writes may be lost");
    std::string text = fmt::format("{} {}, {} records", log.files,
                                   log.files == 1 ? "file" : "files", with_separators(log.records));
    if (log.lost_tail) text += "; a tail was lost that had never been synced, which is not damage";
    print_store_line("log", text);
  }

  void check_records() {
    const uint64_t estimate = estimated_records(store_.engine());
    StoreCheck::Options options;
    options.max_problems = options_.max_problems;
    options.progress = [&](uint64_t records) {
      progress_.show("reading records", records, estimate, with_separators(records));
    };
    const StoreReport report = StoreCheck(store_.engine(), options).run();
    progress_.clear();
    for (const std::string& text : report.problems) problem(text);
    if (report.problem_count > report.problems.size()) {
      std::printf("PROBLEM  and %s more of the records (--max-problems)\n",
                  with_separators(report.problem_count - report.problems.size()).c_str());
      problems_ += report.problem_count - report.problems.size();
    }
    print_summary(report);
  }

  /// Holds the trees that the node has saved against the rows.
  void check_trees() {
    std::error_code ignored;
    if (!std::filesystem::exists(options_.target.text + "/trees/sums", ignored)) return;
    const auto opened = DirectoryStore::over(store_.engine(), options_.target.text);
    if (!opened.ok()) {
      if (opened.status().is(StatusCode::kIoError)) hindrance_ = opened.status();
      return print_store_line("trees", "not checked: " + std::string(opened.status().message()));
    }
    RowTrees& trees = (*opened)->trees();
    if (trees.stats().stale_slots != 0) {
      return print_store_line("trees",
                              "not up to date, which is not damage: the node will rebuild them");
    }
    TreeProblems found(options_.max_problems);
    for (const SlotRange& range : verify_steps()) {
      progress_.show("checking rows against trees", range.first, kSlotCount,
                     with_separators(found.rows()));
      const Result<TreeVerdict> verdict = TreeVerifier(trees).verify(range);
      if (!verdict.ok()) return problem(std::string(verdict.status().message()));
      found.add(verdict->rows, verdict->wrong_slots.size(), verdict->rotten, verdict->lost.size(),
                verdict->unnamed_leaves);
    }
    progress_.clear();
    for (const std::string& text : found.texts()) problem(text);
    print_store_line("trees", found.summary());
  }

  void print_summary(const StoreReport& report) {
    print_store_line(
        "rows", fmt::format("{} in {}: {} deleted, {} expired, {} flushed, to be removed "
                            "by compaction",
                            with_separators(report.rows), bytes_text(report.bytes),
                            with_separators(report.tombstones), with_separators(report.drained),
                            with_separators(report.flushed)));
    for (const auto& [db, database] : report.databases) {
      if (database.found.keys == 0 && database.stored.keys == 0) continue;
      const auto moved = report.logical.find(db);
      const uint16_t number = moved == report.logical.end() ? db : moved->second;
      print_store_line(
          fmt::format("db{}", number),
          fmt::format("{} keys, {} of them with an expiry", with_separators(database.found.keys),
                      with_separators(database.found.expiring)));
    }
    if (!report.complete) {
      print_store_line("counts", "not compared, because not everything could be read");
    }
    if (report.writer) print_store_line("writer", fmt::format("{:016x}", *report.writer));
  }

  RocksInspection& store_;
  const VerifyOptions& options_;
  Progress progress_;
  uint64_t problems_ = 0;
  Status hindrance_;
};

std::string advice(const std::string& dir) {
  return "Restore the directory from a snapshot. Or, if files are missing or cannot be read, rebuild "
         "the store from what is left: syntropy salvage " +
         shell_quote_path(dir);
}

int verify_directory(const VerifyOptions& options) {
  const auto started = std::chrono::steady_clock::now();
  Result<std::unique_ptr<RocksInspection>> store = RocksInspection::open(options.target.text);
  if (!store.ok()) {
    const bool damaged = store.status().is(StatusCode::kCorruption);
    const int failed = report_failure(store.status());
    if (!damaged) return failed;
    std::fprintf(stderr, "%s\n", advice(options.target.text).c_str());
    return kExitUnhealthy;
  }
  std::printf("%s\n", options.target.text.c_str());
  Verification verification(**store, options);
  const uint64_t problems = verification.run();
  if (problems == 0 && !verification.hindrance().ok())
    return report_failure(verification.hindrance());
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - started;
  if (problems == 0) {
    std::printf("sound: no problems found in %.1f s\n", elapsed.count());
    return kExitOk;
  }
  std::printf("DAMAGED: %s problems found in %.1f s. %s\n", with_separators(problems).c_str(),
              elapsed.count(), advice(options.target.text).c_str());
  return kExitUnhealthy;
}

int verify(const VerifyOptions& options) {
  std::error_code ignored;
  const Result<Endpoint> endpoint = parse_endpoint(options.target.text);
  if (std::filesystem::exists(options.target.text, ignored) || !endpoint.ok() ||
      endpoint->kind != Endpoint::Kind::kNode) {
    if (options.mend_from.text.empty()) return verify_directory(options);
    return report_failure(Status::invalid_argument(
        "--mend-from is for running nodes: start the one on " + options.target.text + " first"));
  }
  // Without --mend-from, the node is both sides.
  const bool mends = !options.mend_from.text.empty();
  const auto sides =
      resolve_sides(options.target, mends ? options.mend_from : options.target, options.login);
  if (!sides.ok()) return report_failure(sides.status());
  if (sides->second.kind != Endpoint::Kind::kNode) {
    return report_failure(
        Status::invalid_argument("--mend-from takes HOST:PORT of a Syntropy node"));
  }
  return verify_node(sides->first.address, options.max_problems,
                     mends ? &sides->second.address : nullptr);
}

}  // namespace

void add_verify_command(CLI::App& app, int* exit_code) {
  const auto options = std::make_shared<VerifyOptions>();
  CLI::App* const command =
      app.add_subcommand("verify", "Check the data of a node, running or not, or a snapshot");
  command
      ->add_option("TARGET", options->target.text,
                   "A directory (a node's 'dir', or a snapshot), or a running node's HOST:PORT")
      ->required();
  command->add_option("--mend-from", options->mend_from.text,
                      "SOURCE: HOST:PORT of a node from which to restore corrupt or lost rows");
  command
      ->add_option("--max-problems", options->max_problems, "Maximum number of bad records listed")
      ->capture_default_str();
  options->login.timeout_s = 60;
  add_login_options(*command, &options->login);
  add_side_options(*command, "TARGET", &options->target);
  add_side_options(*command, "SOURCE", &options->mend_from);
  command->footer(
      "For a directory it reads everything: compares each block of the table files with its\n"
      "checksum, decodes each record, recounts the keys of each database, compares the expiry\n"
      "index with the rows, and the rows with the node's trees, if it has saved them. Changes\n"
      "nothing; while it runs, no node can start on the directory.\n\n"
      "A running node checks all rows against its trees, which record what was written, and keeps\n"
      "serving. With --mend-from, corrupt or lost rows are restored from another node. The\n"
      "options that end in -target or -source hold for only one of the two.\n\n"
      "Exit code: 0 sound, 1 damaged (see the PROBLEM lines), 2 could not be checked\n"
      "(no store, a node is running on it, no node answers).\n\n"
      "Examples:\n"
      "  syntropy verify /var/lib/syntropy\n"
      "  syntropy verify \"$(syntropy snapshot)\"      of a running node\n"
      "  syntropy verify db1:7379\n"
      "  syntropy verify db1:7379 --mend-from db2:7379");
  command->callback([options, exit_code] { *exit_code = verify(*options); });
}

}  // namespace syntropy
