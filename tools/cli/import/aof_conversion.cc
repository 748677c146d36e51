#include "tools/cli/import/aof_conversion.h"

#include <spdlog/spdlog.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>

#include "server/commands/server/store_dump.h"
#include "server/migration/aof_replay.h"
#include "server/node/server.h"

namespace syntropy {
namespace {

Config scratch_config(const std::filesystem::path& folder) {
  Config config;
  config.general.databases = 1024;
  config.storage.dir = folder.string();
  config.storage.append_fsync = FsyncPolicy::kNever;
  config.storage.merkle_trees = false;
  config.storage.block_cache_size = uint64_t{128} << 20;  // the other caches go by it
  return config;
}

Status save_dump(const ServerContext& server, const std::filesystem::path& path,
                 const AofConversion::Progress& progress) {
  std::ofstream file(path, std::ios::binary);
  uint64_t size = 0;
  bool goes_on = true;
  // Keys that have expired are in it too, so that their order doesn't depend on the time.
  Status saved = StoreDump(server, 0).write({RdbDialect::kRedis74}, [&](const std::string& bytes) {
    goes_on = progress("saving its keys", size += bytes.size(), 0);
    return goes_on && file.write(bytes.data(), static_cast<std::streamsize>(bytes.size())).good();
  });
  file.close();
  if (!goes_on) return Status::unavailable("interrupted");
  if (!file.fail()) return saved;
  return Status::io_error("can't write " + path.string() + ": name another folder with --work-dir");
}

}  // namespace

AofConversion::~AofConversion() {
  std::error_code error;
  if (!folder_.empty()) std::filesystem::remove_all(folder_, error);
}

Status AofConversion::make_folder() {
  std::error_code error;
  if (work_dir_.empty()) work_dir_ = std::filesystem::temp_directory_path(error);
  std::string name = (work_dir_ / "syntropy-import-XXXXXX").string();
  if (error || ::mkdtemp(name.data()) == nullptr) {
    return Status::io_error("can't make the folder " + name + ": " + std::strerror(errno) +
                            "; name another place with --work-dir");
  }
  folder_ = name;
  return {};
}

Result<AofConversion::Report> AofConversion::run(std::span<const std::filesystem::path> files,
                                                 const Progress& progress) {
  if (Status made = make_folder(); !made.ok()) return made;
  spdlog::set_level(spdlog::level::off);  // the report says what matters of the store's log
  std::error_code error;
  uint64_t size = 0;
  for (const std::filesystem::path& file : files) size += std::filesystem::file_size(file, error);
  Report report;
  {
    const Result<std::unique_ptr<Server>> node =
        Server::open(scratch_config(folder_ / "store"), {});
    if (!node.ok()) return node.status();
    UpstreamStore store((*node)->context(), /*leave_out=*/true);
    const Result<AofEnd> end = replay_aof(
        files, store, [&](uint64_t bytes) { return progress("replaying the AOF", bytes, size); });
    if (!end.ok()) return end.status();
    const UpstreamStore::Counts& counts = store.counts();
    report = {counts.commands, counts.left_out, counts.examples, end->truncation};
    if (counts.failed != 0) report.left_out["commands that failed"] = counts.failed;
    if (Status saved = save_dump((*node)->context(), dump(), progress); !saved.ok()) return saved;
  }
  std::filesystem::remove_all(folder_ / "store", error);
  return report;
}

}  // namespace syntropy
