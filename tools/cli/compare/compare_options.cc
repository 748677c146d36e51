#include <charconv>

#include "tools/cli/compare.h"
#include "tools/cli/node_options.h"

namespace syntropy {
namespace {

void add_selection_options(CLI::App& command, CompareOptions* options) {
  command.add_option("--slots", options->slots, "Only keys of these slots: 0-100,200")
      ->check([](const std::string& text) {
        return parse_slots(text) ? std::string()
                                 : "expected slots from 0 to 16383, got '" + text + "'";
      });
  command.add_option("--match", options->scan.match, "Only keys that match this glob pattern");
  command
      .add_option("--db", options->database,
                  "Only this database, on each side whose URL names none; default: all")
      ->each([options](const std::string&) { options->database_chosen = true; });
  command
      .add_flag("--all-databases", options->all_databases,
                "All databases and the functions, also with --delete; fail if one can't be read")
      ->excludes("--db");
  command.add_flag("--ignore-ttl", options->comparison.ignore_ttl, "Don't compare expiries");
  command
      .add_option(
          "--ttl-tolerance", options->comparison.ttl_tolerance_ms,
          "Allowed expiry difference in milliseconds; at least 2000 if a server has no PEXPIRETIME")
      ->capture_default_str();
}

/// The first option that asks for something that only keys have; empty: none.
std::string_view option_of_keys(const CompareOptions& options) {
  if (!options.scan.match.empty()) return "--match";
  if (options.database != 0) return "--db";
  if (options.comparison.ignore_ttl) return "--ignore-ttl";
  if (options.comparison.ttl_tolerance_ms != 0) return "--ttl-tolerance";
  if (options.repair && options.repair->erase) return "--delete";
  return {};
}

}  // namespace

Result<CompareWay> way_of(const Endpoint& a, const Endpoint& b, const CompareOptions& options) {
  using Kind = Endpoint::Kind;
  const bool directory = a.kind == Kind::kDirectory || b.kind == Kind::kDirectory;
  if (options.all_databases && (a.database || b.database))
    return Status::invalid_argument("with --all-databases, a URL must not name a database");
  if (a.kind == Kind::kRedis || b.kind == Kind::kRedis) {
    if (!directory) return CompareWay::kKeys;
    return Status::invalid_argument(
        "a directory can only be compared with a Syntropy node or another directory: name the node "
        "by HOST:PORT, or start one on the directory");
  }
  const std::string_view option = option_of_keys(options);
  if (option.empty()) return CompareWay::kRows;
  if (!directory) return CompareWay::kKeys;
  return Status::invalid_argument(
      std::string(option) +
      " compares key by key, which is not possible with a directory: start a node on it");
}

void add_compare_options(CLI::App& command, CompareOptions* options) {
  command.set_help_flag("--help", "Print help and exit");
  command
      .add_option("A", options->a.text,
                  "One side: HOST:PORT, a directory, backups, or a redis:// URL")
      ->required();
  command.add_option("B", options->b.text, "The other side")->required();
  add_selection_options(command, options);
  command
      .add_option("--rechecks", options->comparison.rechecks,
                  "Number of times to recheck a key that seems to differ")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  command
      .add_option("--recheck-delay", options->comparison.recheck_delay_ms,
                  "Milliseconds between rechecks")
      ->check(CLI::Range(0, 60000))
      ->capture_default_str();
  command
      .add_option("--limit-keys-per-second", options->limit_keys_per_second,
                  "Maximum keys per second; 0: no limit")
      ->capture_default_str();
  command
      .add_option("--limit-bytes-per-second", options->limit_bytes_per_second,
                  "Maximum bytes per second for both sides together, such as 10MB; 0: no limit")
      ->transform(CLI::AsSizeValue(false));
  command.add_option("--batch", options->scan.batch, "Number of keys per request")
      ->check(CLI::Range(1, 100000))
      ->capture_default_str();
  command.add_option("--max-keys", options->max_keys, "Maximum number of keys listed per kind")
      ->capture_default_str();
  command
      .add_option("--max-elements", options->max_elements,
                  "Maximum number of elements shown per listed key; 0: only name the keys")
      ->capture_default_str();
  command.add_flag("--cluster", options->whole_clusters,
                   "A node stands for its whole cluster or replica set, as a machine always does");
  command.add_option("--output", "How to print the summary: text or json")
      ->check(CLI::IsMember({"text", "json"}))
      ->default_str("text")
      ->each([options](const std::string& form) { options->json = form == "json"; });
  add_side_options(command, "A", &options->a);
  add_side_options(command, "B", &options->b);
  add_tls_options(command, &options->tls);
  command.add_option("--timeout", options->timeout_s, "Seconds to wait for a server's answers")
      ->capture_default_str()
      ->check(CLI::Range(0.1, 86400.0));
}

std::optional<SlotRanges> parse_slots(std::string_view text) {
  SlotRanges slots;
  const char* at = text.data();
  const char* const end = at + text.size();
  const auto take = [&](uint16_t* slot) {
    const auto [next, error] = std::from_chars(at, end, *slot);
    at = next;
    return error == std::errc() && *slot < kSlotCount;
  };
  while (true) {
    SlotRange range;
    if (!take(&range.first)) return std::nullopt;
    range.last = range.first;
    if (at != end && *at == '-' && (++at, !take(&range.last))) return std::nullopt;
    if (range.last < range.first) return std::nullopt;
    slots.add(range);
    if (at == end) return slots;
    if (*at++ != ',') return std::nullopt;
  }
}

uint64_t throttle_us(uint64_t done, uint64_t limit_per_second, uint64_t elapsed_us) {
  if (limit_per_second == 0) return 0;
  const double needed_us = static_cast<double>(done) * 1e6 / static_cast<double>(limit_per_second);
  const auto needed = static_cast<uint64_t>(needed_us);
  return needed > elapsed_us ? needed - elapsed_us : 0;
}

}  // namespace syntropy
