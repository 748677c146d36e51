// syntropy_bench_embedded: how many calls a second one thread makes to a store in its own process.
//
//   syntropy_bench_embedded --store node --dir data --put --synced
//
// It fills a new store, opens it again, and then gets or puts keys at random. Prints the rate.
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>

#include <CLI/CLI.hpp>
#include <array>
#include <chrono>
#include <format>
#include <functional>
#include <map>
#include <memory>
#include <print>
#include <random>
#include <string>
#include <string_view>

#include "storage/engine/rocks/rocks_versions.h"
#include "syntropy/c.h"
#include "syntropy/node.h"

namespace syntropy {
namespace {

/// An open store. Its functions are empty if it could not be opened, and return false after a failure.
struct Store {
  std::function<bool(std::string_view key)> get;
  std::function<bool(std::string_view key, std::string_view value)> put;
};

const char* policy_of(bool is_synced) { return is_synced ? "always" : "no"; }

Store open_node(const std::string& dir, bool is_synced) {
  Result<Node> opened = Node::open({.dir = dir, .config = {{"appendfsync", policy_of(is_synced)}}});
  if (!opened.ok()) return {};
  const auto node = std::make_shared<Node>(*std::move(opened));
  return {
      [node](std::string_view key) {
        const auto value = node->get(key);
        return value.ok() && value->has_value();
      },
      [node](std::string_view key, std::string_view value) { return node->put(key, value).ok(); }};
}

Store open_c_node(const std::string& dir, bool is_synced) {
  const std::array<const char*, 3> options = {"appendfsync", policy_of(is_synced), nullptr};
  syntropy_node* opened = nullptr;
  if (syntropy_open(dir.c_str(), options.data(), &opened) != SYNTROPY_OK) return {};
  const std::shared_ptr<syntropy_node> node(opened, syntropy_close);
  return {[node](std::string_view key) {
            const syntropy_reply* reply = nullptr;
            const bool is_found =
                syntropy_get(node.get(), {key.data(), key.size()}, &reply) == SYNTROPY_OK &&
                reply->type == SYNTROPY_TEXT;
            syntropy_free(reply);
            return is_found;
          },
          [node](std::string_view key, std::string_view value) {
            return syntropy_put(node.get(), {key.data(), key.size()}, {value.data(), value.size()},
                                0) == SYNTROPY_OK;
          }};
}

// With a filter, and with a cache that holds all data, as the node has.
Store open_rocksdb(const std::string& dir, bool is_synced) {
  rocksdb::BlockBasedTableOptions tables;
  tables.block_cache = rocksdb::NewLRUCache(size_t{256} << 20);
  tables.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  rocksdb::Options options;
  options.create_if_missing = true;
  options.compression = rocksdb::kLZ4Compression;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
  std::unique_ptr<rocksdb::DB> opened;
  if (!open_database(options, dir, &opened).ok()) return {};
  const std::shared_ptr<rocksdb::DB> db = std::move(opened);
  rocksdb::WriteOptions writing;
  writing.sync = is_synced;
  return {[db](std::string_view key) {
            std::string value;
            return db->Get({}, key, &value).ok();
          },
          [db, writing](std::string_view key, std::string_view value) {
            return db->Put(writing, key, value).ok();
          }};
}

using OpenStore = Store (*)(const std::string& dir, bool is_synced);

struct Plan {
  OpenStore open = open_node;
  std::string dir;
  uint64_t keys = 100'000;
  size_t value_bytes = 100;
  double seconds = 1;
  bool puts = false;
  bool is_synced = false;
};

/// Calls a second; 0 after a failure.
double measure(const Plan& plan) {
  std::mt19937_64 random(plan.keys);
  // Values are cut from a random text, so that they differ.
  constexpr size_t kValueStarts = size_t{1} << 20;
  std::string text(kValueStarts + plan.value_bytes, ' ');
  for (char& byte : text) byte = static_cast<char>('a' + (random() % 16));
  const auto next_value = [&] {
    return std::string_view(text).substr(random() % kValueStarts, plan.value_bytes);
  };
  const auto key_of = [](uint64_t number) { return std::format("k:{:012}", number); };

  Store store = plan.open(plan.dir, /*is_synced=*/false);
  for (uint64_t number = 0; number < plan.keys; ++number) {
    if (!store.put || !store.put(key_of(number), next_value())) return 0;
  }
  store = {};
  store = plan.open(plan.dir, plan.is_synced);
  for (uint64_t number = 0; number < plan.keys; ++number) {
    if (!store.get || !store.get(key_of(number))) return 0;
  }

  const auto began = std::chrono::steady_clock::now();
  std::chrono::duration<double> elapsed{};
  uint64_t calls = 0;
  for (; elapsed.count() < plan.seconds; ++calls) {
    const std::string key = key_of(random() % plan.keys);
    if (!(plan.puts ? store.put(key, next_value()) : store.get(key))) return 0;
    elapsed = std::chrono::steady_clock::now() - began;
  }
  return static_cast<double>(calls) / elapsed.count();
}

int run(int argc, char** argv) {
  const std::map<std::string, OpenStore> stores = {
      {"node", open_node}, {"c", open_c_node}, {"rocksdb", open_rocksdb}};
  Plan plan;
  std::string store = "node";
  CLI::App app("Prints how many calls a second one thread makes to an embedded store.");
  app.option_defaults()->always_capture_default();
  app.add_option("--store", store)->check(CLI::IsMember(stores));
  app.add_option("--dir", plan.dir, "for the new store")->required();
  app.add_option("--keys", plan.keys)->check(CLI::PositiveNumber);
  app.add_option("--value-bytes", plan.value_bytes);
  app.add_option("--seconds", plan.seconds)->check(CLI::PositiveNumber);
  app.add_flag("--put", plan.puts, "put instead of get");
  app.add_flag("--synced", plan.is_synced, "each put waits for the disk");
  CLI11_PARSE(app, argc, argv);
  plan.open = stores.at(store);
  const double rate = measure(plan);
  if (rate == 0) {
    std::println(stderr, "syntropy_bench_embedded: the store in {} has failed a call", plan.dir);
    return 1;
  }
  std::println("{:.1f}", rate);
  return 0;
}

}  // namespace
}  // namespace syntropy

int main(int argc, char** argv) { return syntropy::run(argc, argv); }
