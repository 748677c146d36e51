// What `syntropy compare` and `syntropy repair` share: their options, and the two ways to go: row
// by row between Syntropy nodes and directories (tools/cli/compare/row_comparison.h), key by key with any
// server that speaks the Redis protocol (tools/cli/compare/comparison.h).
//
// Thread safety: one thread.
#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <optional>
#include <string>

#include "server/backup/backup_folder.h"
#include "tools/cli/compare/comparison.h"
#include "tools/cli/compare/comparison_report.h"
#include "tools/cli/compare/endpoint.h"
#include "tools/cli/compare/explain/row_explanation.h"
#include "tools/cli/compare/key_repair.h"
#include "tools/cli/compare/resp_key_server.h"
#include "tools/cli/compare/side_options.h"
#include "tools/cli/node_options.h"

namespace syntropy {

struct CompareOptions {
  SideOptions a;
  SideOptions b;
  std::string slots;  // "0-100,200"; empty: all
  ScanOptions scan;
  uint32_t database = 0;         // where a URL names none
  bool database_chosen = false;  // else all are compared, but for a URL with one, or a deletion
  bool all_databases = false;    // also if keys are deleted; what can't be read is then an error
  ComparisonOptions comparison;
  uint64_t limit_keys_per_second = 0;   // 0: no limit, as below
  uint64_t limit_bytes_per_second = 0;  // of both sides together
  size_t max_keys = 10;                 // of each kind that are named
  size_t max_elements = 10;             // of each such key that are shown; 0: no key is explained
  bool whole_clusters = false;          // a node stands for its cluster or replica set
  BackupLocation backups;               // without its folder, which a side names
  RestoreChoice moment;
  std::string temp_dir = "/var/tmp";
  bool json = false;
  TlsOptions tls;  // of both sides (tools/cli/compare/side_options.h)
  double timeout_s = 5;
  std::optional<RepairOptions> repair;  // empty: compare only
  bool direction_chosen = false;        // of the repair; else it is that which the way suggests
  bool yes = false;                     // repair without a question, also at a terminal
};

/// Declares all of them, but for those of a repair.
void add_compare_options(CLI::App& command, CompareOptions* options);

/// "0-100,200" as slots; nothing when it is not that.
std::optional<SlotRanges> parse_slots(std::string_view text);

/// How long to wait, `elapsed_us` after the start, so that `done` things don't go beyond a limit
/// per second; 0 without a limit.
uint64_t throttle_us(uint64_t done, uint64_t limit_per_second, uint64_t elapsed_us);

/// How two sides are compared. kInvalidArgument: not at all, with these options.
enum class CompareWay : uint8_t { kRows, kKeys };
Result<CompareWay> way_of(const Endpoint& a, const Endpoint& b, const CompareOptions& options);

/// Compares, repairs, prints; the exit code.
int run_compare(const CompareOptions& options);
/// Compares and repairs row by row, and adds to the report. Neither side is a redis:// URL.
Status compare_rows(const Endpoint& a, const Endpoint& b, const CompareOptions& options,
                    ComparisonReport* report);
/// The sides that a repair row by row writes to.
WrittenSides sides_written_by_rows(const Endpoint& a, const Endpoint& b,
                                   const CompareOptions& options);
/// Whether the libraries of functions are compared by compare_rows(). Each shard has its own.
bool compares_libraries_by_rows(const Endpoint& a, const Endpoint& b,
                                const CompareOptions& options);

}  // namespace syntropy
