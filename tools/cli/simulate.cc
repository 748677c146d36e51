// syntropy simulate: the scale study of membership, in virtual time.
#include <cstdio>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "tools/cli/commands.h"
#include "tools/simulate/reconciliation_study.h"
#include "tools/simulate/scale_study.h"

namespace syntropy {
namespace {

constexpr char kExplanation[] =
    "Simulates cluster membership in virtual time. The network delays messages by 1 to 50 ms and "
    "loses some. Reports the gossip rounds (200 ms) until all nodes know a change, traffic "
    "per node (sent and received), the time until all nodes see a failure, and false failure "
    "detections. The same seed gives the same figures.";

struct SimulateOptions {
  std::vector<size_t> nodes = ScaleSpec().nodes;
  std::vector<double> loss_percent = {0, 10, 30};
  uint64_t seed = 1;
  uint64_t node_timeout_ms = 1000;
  size_t changes = 100;
  uint64_t traffic_s = 10;
  size_t deaths = 30;
  double watch = 0;
  bool push_pull_only = false;
  bool precise = false;
  bool writes = false;
  std::string svg;
};

ScaleSpec spec_of(const SimulateOptions& options) {
  ScaleSpec spec;
  spec.nodes = options.nodes;
  spec.losses.clear();
  for (const double percent : options.loss_percent) spec.losses.push_back(percent / 100);
  if (options.push_pull_only) spec.modes = {GossipMode::kPushPull};
  spec.seed = options.seed;
  spec.traffic_ms = options.traffic_s * 1000;
  spec.writes = options.writes;
  spec.node_timeout_ms = options.node_timeout_ms;
  spec.changes = options.changes;
  spec.deaths = options.deaths;
  spec.watched_node_seconds = static_cast<uint64_t>(options.watch * 1e6);
  return spec;
}

int simulate(const SimulateOptions& options) {
  if (options.precise) {
    std::fputs(staleness_table(options.seed).c_str(), stdout);
    return kExitOk;
  }
  std::fputs(scale_table_head().c_str(), stdout);
  const std::vector<ScaleResult> results =
      run_scale_study(spec_of(options), [](const ScaleResult& result) {
        std::fputs(scale_table_line(result).c_str(), stdout);
        std::fflush(stdout);
      });
  if (options.svg.empty()) return kExitOk;
  std::ofstream file(options.svg);
  file << scale_chart(results);
  file.close();
  if (!file) return report_failure(Status::io_error("can't write '" + options.svg + "'"));
  std::printf("The chart is in %s\n", options.svg.c_str());
  return kExitOk;
}

}  // namespace

void add_simulate_command(CLI::App& app, int* exit_code) {
  auto options = std::make_shared<SimulateOptions>();
  CLI::App* command = app.add_subcommand("simulate", "Simulate how cluster membership scales");
  command->description(kExplanation);
  command
      ->add_option("--nodes", options->nodes,
                   "Cluster sizes, separated by commas; 100000 needs about 8 GB")
      ->delimiter(',')
      ->check(CLI::Range(size_t{2}, GossipOptions().limits.max_members))
      ->capture_default_str();
  command->add_option("--loss", options->loss_percent, "Messages lost, in percent")
      ->delimiter(',')
      ->check(CLI::Range(0.0, 90.0))
      ->capture_default_str();
  command->add_option("--seed", options->seed, "Random seed")->capture_default_str();
  command->add_option("--node-timeout", options->node_timeout_ms, "cluster-node-timeout in ms")
      ->check(CLI::Range(300, 60000))
      ->capture_default_str();
  command->add_option("--changes", options->changes, "Changes to measure per line")
      ->capture_default_str();
  command->add_option("--deaths", options->deaths, "Node failures to measure per push-pull line")
      ->capture_default_str();
  command
      ->add_option("--watch", options->watch,
                   "Million node-seconds to watch for false failure detections, per push-pull line")
      ->check(CLI::Range(0.0, 1000.0))
      ->capture_default_str();
  command->add_flag("--push-pull-only", options->push_pull_only,
                    "Skip the push-only and pull-only modes");
  command
      ->add_option("--seconds", options->traffic_s, "Simulated time over which traffic is measured")
      ->check(CLI::Range(1, 3600))
      ->capture_default_str();
  command->add_flag("--writes", options->writes, "Every shard takes writes all the time");
  command->add_option("--svg", options->svg, "Write a chart to this file");
  command->add_flag("--precise", options->precise,
                    "Instead, compare how stale views get with Scuttlebutt and with precise "
                    "reconciliation; takes only --seed");
  command->callback([command, options, exit_code] {
    for (const CLI::Option* given : command->parse_order()) {
      const std::string name = given->get_name();
      if (options->precise && name != "--precise" && name != "--seed") {
        throw CLI::ExcludesError("--precise", name);
      }
    }
    *exit_code = simulate(*options);
  });
}

}  // namespace syntropy
