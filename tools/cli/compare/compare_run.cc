#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <set>
#include <thread>

#include "storage/base/clock.h"
#include "tools/cli/backup.h"
#include "tools/cli/compare.h"
#include "tools/cli/compare/backup_node.h"
#include "tools/cli/compare/comparison_report.h"
#include "tools/cli/compare/explain/key_explanation.h"
#include "tools/cli/compare/server_survey.h"
#include "tools/cli/compare/text_server.h"
#include "tools/cli/guards/confirmation.h"
#include "tools/cli/guards/linked_site.h"
#include "tools/cli/progress.h"
#include "tools/cli/topology.h"

namespace syntropy {
namespace {

/// Real time, the progress line, and the limits.
class KeyHost final : public ComparisonHost {
 public:
  KeyHost(const CompareOptions& options, KeyServer& a, KeyServer& b)
      : options_(options), a_(a), b_(b), started_us_(clock_.monotonic_us()) {}

  uint64_t now_ms() override { return clock_.monotonic_us() / 1000; }
  void wait_ms(uint64_t ms) override { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }
  void after_page(const ComparisonCounts& counts) override {
    const uint64_t walked = counts.walked_a + counts.walked_b;
    const uint64_t bytes = a_.traffic().bytes + b_.traffic().bytes;
    progress_.show(counts.walked_b == 0 ? "comparing the keys of A" : "looking for more keys at B",
                   0, 0,
                   fmt::format("{} keys, {} different, {}", with_separators(walked),
                               with_separators(counts.total()), bytes_text(bytes)));
    const uint64_t elapsed_us = clock_.monotonic_us() - started_us_;
    const uint64_t wait_us =
        std::max(throttle_us(walked, options_.limit_keys_per_second, elapsed_us),
                 throttle_us(bytes, options_.limit_bytes_per_second, elapsed_us));
    if (wait_us != 0) std::this_thread::sleep_for(std::chrono::microseconds(wait_us));
  }
  Status interruption() override {
    return has_stop_signal() ? Status::unavailable("interrupted") : Status();
  }
  void clear() { progress_.clear(); }

 private:
  const CompareOptions& options_;
  KeyServer& a_;
  KeyServer& b_;
  SystemClock clock_;
  const uint64_t started_us_;
  Progress progress_;
};

/// What a page takes of a second at the limit, so that the limit holds in the small as well.
ScanOptions scan_of(const CompareOptions& options) {
  ScanOptions scan = options.scan;
  if (options.limit_keys_per_second != 0) {
    const uint64_t tenth = std::max<uint64_t>(options.limit_keys_per_second / 10, 1);
    scan.batch = static_cast<size_t>(std::min<uint64_t>(scan.batch, tenth));
  }
  return scan;
}

/// One side, and the database of it that was opened first.
struct KeySide {
  const Endpoint& endpoint;
  std::string_view name;
  std::unique_ptr<RespKeyServer> server = nullptr;
  DatabaseSurvey survey = {};
};

/// One run over two servers: their databases, and their libraries of functions.
class KeyRun {
 public:
  KeyRun(const CompareOptions& options, const Endpoint& a, const Endpoint& b,
         ComparisonReport* report)
      : options_(options), a_{a, "A"}, b_{b, "B"}, report_(*report) {}

  /// Without `has_keys`, it compares only the libraries.
  Status run(bool has_keys) {
    const uint64_t started_us = clock_.monotonic_us();
    if (options_.repair && !report_.repair) report_.repair.emplace();
    report_.dry_run = options_.repair && options_.repair->dry_run;
    report_.max_remembered = options_.comparison.max_remembered;
    Status status = open(&a_);
    if (status.ok()) status = open(&b_);
    if (!status.ok()) return status;
    if (has_keys)
      status =
          compare(*a_.server, *b_.server, [](std::string_view why) { return std::string(why); });
    if (status.ok() && !options_.database_chosen && !a_.endpoint.database && !b_.endpoint.database)
      status = compare_beyond_first_database(has_keys);
    add_traffic(*a_.server, *b_.server);
    report_.elapsed_us += clock_.monotonic_us() - started_us;
    return status;
  }

 private:
  /// Adds to the reason for a difference where the key is.
  using Place = std::function<std::string(std::string_view why)>;

  Status open(KeySide* side) {
    const uint32_t database = side->endpoint.database.value_or(options_.database);
    auto server = RespKeyServer::open(side->endpoint.address, database, scan_of(options_), clock_);
    if (!server.ok()) return server.status();
    side->server = std::move(*server);
    Result<DatabaseSurvey> survey = survey_databases(side->server->router());
    if (!survey.ok()) return survey.status();
    side->survey = std::move(*survey);
    if (database == 0 || !side->survey.ignores_select) return {};
    return Status::invalid_argument(side->endpoint.text() + " has only database 0");
  }

  /// A database that the side doesn't have is empty, and takes nothing.
  Result<std::unique_ptr<KeyServer>> open_database(const KeySide& side, uint32_t database) {
    if (!side.survey.ignores_select) {
      auto server = RespKeyServer::open(side.endpoint.address, database, scan_of(options_), clock_);
      if (server.ok()) return std::unique_ptr<KeyServer>(std::move(*server));
      // If SELECT is only forbidden, the database may hold keys, and must not pass for empty.
      const Status& refused = server.status();
      const bool is_empty = side.survey.used ? !side.survey.used->contains(database)
                                             : refused.message().find(": ERR") != std::string::npos;
      if (!is_empty || !refused.is(StatusCode::kInvalidArgument)) return refused;
    }
    const std::string refusal = fmt::format("{} has no database {}", side.name, database);
    return std::unique_ptr<KeyServer>(std::make_unique<TextServer>(
        [] { return TextServer::Texts(); },
        [refusal](const std::string&, const std::optional<std::string>&) { return refusal; }));
  }

  Status compare_beyond_first_database(bool has_keys) {
    // A target may hold the databases and functions of other applications. Only an explicit flag
    // lets a deletion reach them.
    if (options_.repair && options_.repair->erase && !options_.all_databases) {
      if (may_hold_more(a_) || may_hold_more(b_)) {
        report_.skipped.emplace_back(
            "other databases and functions: --delete covers only database 0, unless you add "
            "--all-databases");
      }
      return {};
    }
    const Status status = has_keys ? compare_other_databases() : Status();
    const bool has_libraries = options_.slots.empty() && options_.scan.match.empty();
    return status.ok() && has_libraries ? compare_libraries() : status;
  }

  /// Whether the side may have functions, or keys outside database 0.
  static bool may_hold_more(const KeySide& side) {
    if (!side.survey.used || side.survey.used->size() != side.survey.used->count(0)) return true;
    const auto libraries = load_libraries(side.server->router());
    return !libraries.ok() || !libraries->empty();
  }

  /// Whether the user lacks a right, and the run goes on without the part that needs it.
  bool is_skipped(const Status& refusal) const {
    return !options_.all_databases && refusal.is(StatusCode::kInvalidArgument) &&
           refusal.message().find("NOPERM") != std::string::npos;
  }

  Status compare_other_databases() {
    constexpr uint32_t kUsualDatabases = 16;  // are tried where a server doesn't tell
    std::set<uint32_t> databases;
    for (const KeySide* const side : {&a_, &b_}) {
      if (side->survey.used) databases.insert(side->survey.used->begin(), side->survey.used->end());
      for (uint32_t db = 0; !side->survey.used && db < kUsualDatabases; ++db) databases.insert(db);
    }
    databases.erase(0);
    std::map<std::string_view, std::vector<uint32_t>> forbidden;  // by the name of the side
    for (const uint32_t db : databases) {
      const auto at_a = open_database(a_, db);
      const auto at_b = at_a.ok() ? open_database(b_, db) : at_a.status();
      if (!at_b.ok()) {
        if (!is_skipped(at_b.status())) return at_b.status();
        forbidden[at_a.ok() ? b_.name : a_.name].push_back(db);
        continue;
      }
      const Status status =
          compare(**at_a, **at_b, [db](std::string_view why) { return in_database(db, why); });
      add_traffic(**at_a, **at_b);
      if (!status.ok()) return status;
    }
    for (const auto& [side, numbers] : forbidden) {
      report_.is_partial = true;
      report_.skipped.push_back(fmt::format("database{} {}: the user of {} needs +select",
                                            numbers.size() == 1 ? "" : "s",
                                            fmt::join(numbers, ", "), side));
    }
    return {};
  }

  Status compare_libraries() {
    for (const KeySide* const side : {&a_, &b_}) {
      const Status listed = load_libraries(side->server->router()).status();
      if (listed.ok()) continue;
      if (is_skipped(listed)) {
        report_.is_partial = true;
        report_.skipped.push_back(
            fmt::format("functions: the user of {} needs +function|list", side->name));
        return {};
      }
      return {listed.code(),
              fmt::format("the functions of {} cannot be compared: {}. With --match '*', only "
                          "keys are compared",
                          side->name, listed.message())};
    }
    const auto libraries_of = [](RespRouter& router) {
      return TextServer([&router] { return load_libraries(router); },
                        [&router](const std::string& name, const std::optional<std::string>& code) {
                          return store_library(router, name, code);
                        });
    };
    TextServer at_a = libraries_of(a_.server->router());
    TextServer at_b = libraries_of(b_.server->router());
    return compare(at_a, at_b, [](std::string_view) { return std::string(kLibraryNote); });
  }

  Status compare(KeyServer& a, KeyServer& b, const Place& place) {
    KeyHost host(options_, a, b);
    ComparisonOptions comparing = options_.comparison;
    if (!options_.slots.empty()) comparing.slots = *parse_slots(options_.slots);
    const RepairOptions repairing = options_.repair.value_or(RepairOptions{});
    const std::string note = place("").empty() ? "" : "  " + place("");
    KeyRepair repair(a, b, repairing, [&](Mending mending, const Difference& difference) {
      if (!repairing.dry_run || options_.json) return;
      host.clear();
      std::printf("would %s  %s%s\n", std::string(mending_text(mending)).c_str(),
                  quoted_key(difference.key).c_str(), note.c_str());
    });
    Comparison comparison(a, b, comparing, host, [&](std::span<const Difference> differences) {
      for (const Difference& difference : differences) {
        std::vector<Difference>& first = report_.first[difference.kind];
        if (first.size() >= options_.max_keys) continue;
        first.push_back({difference.kind, difference.key, place(difference.why)});
        if (options_.max_elements == 0) continue;
        Result<KeyExplanation> explanation = explain_key(
            a, b, difference.key, mending_of(difference.kind, repairing), options_.max_elements);
        if (!explanation.ok()) return explanation.status();
        first.back().explanation = *std::move(explanation);
      }
      return options_.repair ? repair.mend(differences) : Status();
    });
    const Status status = comparison.run();
    host.clear();
    report_.counts.add(comparison.counts());
    if (report_.repair) report_.repair->add(repair.counts(), place(""));
    return status;
  }

  void add_traffic(const KeyServer& a, const KeyServer& b) {
    report_.traffic_a.add(a.traffic());
    report_.traffic_b.add(b.traffic());
  }

  const CompareOptions& options_;
  const SystemClock clock_{};
  KeySide a_;
  KeySide b_;
  ComparisonReport& report_;
};

int print_report(const ComparisonReport& report, bool json) {
  if (json) {
    std::puts(
        report_json(report).dump(2, ' ', false, nlohmann::json::error_handler_t::replace).c_str());
  } else {
    std::fputs(report_text(report).c_str(), stdout);
  }
  return report.good() ? kExitOk : kExitUnhealthy;
}

/// A repair never writes to a backup. Without a direction, it copies from there.
Status spare_backups(const Endpoint& a, const Endpoint& b, CompareOptions* options) {
  const bool is_a = a.kind == Endpoint::Kind::kBackup;
  const bool is_b = b.kind == Endpoint::Kind::kBackup;
  const RestoreChoice& moment = options->moment;
  if (!is_a && !is_b && (moment.number || moment.moment || moment.before))
    return Status::invalid_argument("--backup, --at and --before need a side backup:FOLDER");
  options->whole_clusters |= is_a || is_b;  // a backup has all shards
  if (!options->repair || (!is_a && !is_b)) return {};
  const Direction from_backup = is_a ? Direction::kPush : Direction::kPull;
  if ((is_a && is_b) || (options->direction_chosen && options->repair->direction != from_backup))
    return Status::invalid_argument("a repair can only copy from a backup, not to one");
  options->repair->direction = from_backup;
  return {};
}

/// Null unless the side is a backup. `name` then says which moment it has.
Result<std::unique_ptr<BackupNode>> serve_backup(const CompareOptions& options, Endpoint* side,
                                                 std::string* name) {
  *name = side->text();
  if (side->kind != Endpoint::Kind::kBackup) return std::unique_ptr<BackupNode>();
  BackupLocation location = options.backups;
  location.folder = side->directory;
  Progress line;
  Result<std::unique_ptr<BackupNode>> node =
      BackupNode::open(location, options.moment, options.temp_dir, pulse_until_signal(line));
  if (!node.ok()) return node;
  side->address = (*node)->address();
  side->address.timeout_s = options.timeout_s;
  *name += " as of " + moment_text((*node)->time_ms());
  return node;
}

Status compare_sides(const Endpoint& a, const Endpoint& b, CompareWay way, CompareOptions options,
                     ComparisonReport* report) {
  if (way == CompareWay::kKeys) return KeyRun(options, a, b, report).run(/*has_keys=*/true);
  const Status compared = compare_rows(a, b, options, report);
  if (!compared.ok() || compares_libraries_by_rows(a, b, options)) return compared;
  const bool has_backup = a.kind == Endpoint::Kind::kBackup || b.kind == Endpoint::Kind::kBackup;
  if (options.repair && !options.direction_chosen && !has_backup)
    options.repair->direction = Direction::kBoth;
  return KeyRun(options, a, b, report).run(/*has_keys=*/false);
}

/// The servers among the sides that a repair writes to. A directory is checked when it is opened.
std::vector<NodeAddress> written_servers(const Endpoint& a, const Endpoint& b, CompareWay way,
                                         const CompareOptions& options) {
  const Direction direction = options.repair.value_or(RepairOptions{}).direction;
  const WrittenSides written =
      way == CompareWay::kRows
          ? sides_written_by_rows(a, b, options)
          : WrittenSides{direction != Direction::kPush, direction != Direction::kPull};
  std::vector<NodeAddress> servers;
  for (const auto& [side, is_written] : {std::pair(&a, written.a), std::pair(&b, written.b)}) {
    if (is_written && (side->kind == Endpoint::Kind::kNode || side->kind == Endpoint::Kind::kRedis))
      servers.push_back(side->address);
  }
  return servers;
}

/// A comparison must not tell of a repair that would be refused.
void withdraw_repair_of_sites(const std::vector<NodeAddress>& written, ComparisonReport* report) {
  report->is_of_site = std::ranges::any_of(written, [](const NodeAddress& server) {
    const Result<bool> is_site = is_linked_site(impatient(server));
    return is_site.ok() && *is_site;
  });
  if (!report->is_of_site) return;
  for (auto& [kind, differences] : report->first) {
    for (Difference& difference : differences) {
      if (!difference.explanation) continue;
      difference.explanation->step = RepairStep::kNone;
      for (ElementDifference& element : difference.explanation->elements)
        element.step = RepairStep::kNone;
    }
  }
}

/// Makes a dry run, shows it, and asks. False: there is nothing to change, and `report` has the
/// findings. kInvalidArgument also if the user declines.
Result<bool> confirm_repair(const Endpoint& a, const Endpoint& b, CompareWay way,
                            const CompareOptions& options, ComparisonReport* report) {
  CompareOptions planning = options;
  planning.repair->dry_run = true;
  planning.json = true;  // no line for each of millions of keys: the plan names the first ones
  ComparisonReport plan = *report;
  if (Status planned = compare_sides(a, b, way, planning, &plan); !planned.ok()) return planned;
  const uint64_t changes = plan.repair ? plan.repair->mended() + plan.repair->by_version : 0;
  if (changes == 0) {
    *report = std::move(plan);
    return false;
  }
  std::fputs(plan_text(plan).c_str(), terminal_output());
  const Status agreed =
      confirm(fmt::format("Change {} {}?", with_separators(changes), changes == 1 ? "key" : "keys"));
  return agreed.ok() ? Result<bool>(true) : agreed;
}

/// compare_sides(), and for a repair the checks and the question that go before it.
Status compare_or_repair(const Endpoint& a, const Endpoint& b, CompareWay way,
                         const CompareOptions& options, ComparisonReport* report) {
  const std::vector<NodeAddress> written = written_servers(a, b, way, options);
  if (!options.repair) {
    const Status compared = compare_sides(a, b, way, options, report);
    if (compared.ok() && report->counts.total() != 0) withdraw_repair_of_sites(written, report);
    return compared;
  }
  for (const NodeAddress& server : written) {
    if (Status allowed = check_not_linked_site(server); !allowed.ok()) return allowed;
  }
  if (!options.repair->dry_run && !options.yes && is_interactive()) {
    const Result<bool> goes_on = confirm_repair(a, b, way, options, report);
    if (!goes_on.ok() || !*goes_on) return goes_on.status();
  }
  return compare_sides(a, b, way, options, report);
}

/// Two nodes that serve different slots were probably meant to stand for their clusters.
void suggest_whole_clusters(const Endpoint& a, const Endpoint& b) {
  const auto slots_of = [](const Endpoint& side) {
    const Result<Topology> topology = TopologyFinder(impatient(side.address)).find();
    for (size_t i = 0; topology.ok() && i < topology->shards.size(); ++i) {
      for (const NodeAddress& node : Topology{{topology->shards[i]}}.all_nodes()) {
        if (node.port == side.address.port) return topology->shards[i].slots;
      }
    }
    return SlotRanges::all();
  };
  if (a.kind != Endpoint::Kind::kNode || b.kind != Endpoint::Kind::kNode) return;
  if (slots_of(a) != slots_of(b))
    std::puts(
        "These nodes serve different slots. With --cluster, their whole clusters are compared.");
}

}  // namespace

int run_compare(const CompareOptions& given) {
  CompareOptions options = given;
  NodeAddress shared;
  shared.timeout_s = options.timeout_s;
  shared.tls = options.tls;
  Result<std::pair<Endpoint, Endpoint>> sides = resolve_sides(options.a, options.b, shared);
  if (!sides.ok()) return report_failure(sides.status());
  Endpoint* const a = &sides->first;
  Endpoint* const b = &sides->second;
  const Result<CompareWay> way = way_of(*a, *b, options);
  const Status usable = way.ok() ? spare_backups(*a, *b, &options) : way.status();
  if (!usable.ok()) return report_failure(usable);
  // A front has no keys of its own, so its address can only mean its cluster.
  for (const Endpoint* side : {a, b}) {
    options.whole_clusters |=
        side->kind == Endpoint::Kind::kNode && is_front_of_machine(impatient(side->address));
  }
  ComparisonReport report;
  const Result<std::unique_ptr<BackupNode>> backup_a = serve_backup(options, a, &report.a);
  if (!backup_a.ok()) return report_failure(backup_a.status());
  const Result<std::unique_ptr<BackupNode>> backup_b = serve_backup(options, b, &report.b);
  if (!backup_b.ok()) return report_failure(backup_b.status());
  const Status status = compare_or_repair(*a, *b, *way, options, &report);
  if (!status.ok()) {
    // What had been mended until then stays so, and is worth knowing.
    if (report.repair && report.repair->mended() != 0 && !report.dry_run) {
      std::fprintf(stderr, "syntropy: %s keys were repaired before the error:\n",
                   with_separators(report.repair->mended()).c_str());
    }
    return report_failure(status);
  }
  const int exit_code = print_report(report, options.json);
  if (exit_code != kExitOk && report.proof && !options.json && !options.whole_clusters &&
      options.slots.empty())
    suggest_whole_clusters(*a, *b);
  return exit_code;
}

}  // namespace syntropy
