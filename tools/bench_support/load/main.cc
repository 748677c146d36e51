// syntropy_bench_load: the load generator of tools/bench, for any RESP server at 127.0.0.1.
//
//   syntropy_bench_load --port 7379 --seconds 5 --keys 1000 'RPUSH l:{k} {v}' 'LPOP l:{k}'
//
// request_maker.h explains the commands. At a limit, or after SIGTERM, it prints one line of JSON.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <csignal>
#include <iomanip>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "tools/bench_support/load/load_run.h"
#include "tools/bench_support/load/request_maker.h"

namespace syntropy {
namespace {

std::atomic<bool> stop_requested = false;

int fail(const Status& status) {
  std::cerr << "syntropy_bench_load: " << status.message() << '\n';
  return 1;
}

void print_json(LoadFigures figures) {
  const auto is_unprintable = [](char byte) { return byte < ' ' || byte > '~'; };
  std::replace_if(figures.first_error.begin(), figures.first_error.end(), is_unprintable, '?');
  std::cout << std::fixed << "{\"requests\":" << figures.requests
            << ",\"seconds\":" << figures.seconds << ",\"worst_second\":" << figures.worst_second
            << ",\"p50\":" << figures.p50_ms << ",\"p99\":" << figures.p99_ms
            << ",\"p99.9\":" << figures.p999_ms << ",\"longest\":" << figures.longest_ms
            << ",\"misses\":" << figures.misses << ",\"errors\":" << figures.errors
            << ",\"first_error\":" << std::quoted(figures.first_error) << "}\n";
}

int run(int argc, char** argv) {
  const std::map<std::string, KeyOrder> orders = {{"uniform", KeyOrder::kUniform},
                                                  {"skewed", KeyOrder::kSkewed},
                                                  {"serial", KeyOrder::kSerial}};
  LoadOptions options;
  RequestShape shape;
  std::string order = "uniform";
  std::vector<std::string> commands;
  CLI::App app("Sends commands to a server at 127.0.0.1. Prints the waits in ms, as JSON.");
  app.option_defaults()->always_capture_default();
  app.add_option("--port", options.port)->required();
  app.add_option("--clients", options.clients)->check(CLI::PositiveNumber);
  app.add_option("--pipeline", options.pipeline)->check(CLI::PositiveNumber);
  app.add_option("--seconds", options.seconds, "0 is no limit");
  app.add_option("--requests", options.requests, "0 is no limit");
  app.add_option("--pause-ms", options.pause_ms, "before each pipeline; for a single client");
  app.add_option("--ack-group", options.ack_group, "XACK in this group what XREADGROUP delivers");
  app.add_option("--keys", shape.keys, "the range of {k}")->check(CLI::PositiveNumber);
  app.add_option("--elements", shape.elements, "the range of {f} and {i}")
      ->check(CLI::PositiveNumber);
  app.add_option("--value-bytes", shape.value_bytes, "of {v}");
  app.add_option("--batch", shape.batch, "repetitions of the words after [")
      ->check(CLI::PositiveNumber);
  app.add_option("--order", order, "of keys")->check(CLI::IsMember(orders));
  app.add_option("--seed", shape.seed);
  app.add_option("commands", commands, "such as 'SET k:{k} {v}'; chosen at random")->required();
  CLI11_PARSE(app, argc, argv);
  shape.order = orders.at(order);

  std::signal(SIGTERM, [](int) { stop_requested = true; });
  Result<RequestMaker> maker = RequestMaker::create(commands, shape);
  if (!maker.ok()) return fail(maker.status());
  const Result<LoadFigures> figures = run_load(options, &*maker, stop_requested);
  if (!figures.ok()) return fail(figures.status());
  print_json(*figures);
  return 0;
}

}  // namespace
}  // namespace syntropy

int main(int argc, char** argv) { return syntropy::run(argc, argv); }
