// AofConversion: turns an AOF into the dump that its redis-server would save after loading it.
//
// The commands can't go to the target as they are. There, keys would expire between two commands that
// came long ago, FLUSHALL would take the target's own keys, and a cluster would refuse commands on
// several slots. So they are replayed into a store in a temporary folder (server/migration/aof_replay.h).
// The same AOF gives the same keys in the same order, so an import can go on where another has stopped.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

class AofConversion {
 public:
  struct Report {
    uint64_t commands = 0;
    std::map<std::string, uint64_t> left_out;  // by type of key or name of command
    std::vector<std::string> examples;         // of these
    std::string truncation;                    // as AofEnd's
  };
  /// Is told what is being done, and how many bytes of it are. False ends the work with kUnavailable.
  using Progress = std::function<bool(std::string_view what, uint64_t done, uint64_t total)>;

  /// It makes a folder of its own in `work_dir`; empty: in TMPDIR, or /tmp.
  explicit AofConversion(std::filesystem::path work_dir) : work_dir_(std::move(work_dir)) {}
  /// Removes that folder.
  ~AofConversion();
  AofConversion(const AofConversion&) = delete;
  AofConversion& operator=(const AofConversion&) = delete;

  /// Once. Errors as replay_aof(); kIoError or kNoSpace if the folder can't take the data.
  Result<Report> run(std::span<const std::filesystem::path> files, const Progress& progress);
  /// After run() has succeeded.
  std::filesystem::path dump() const { return folder_ / "dump.rdb"; }

 private:
  Status make_folder();

  std::filesystem::path work_dir_;
  std::filesystem::path folder_;  // empty: there is none yet
};

}  // namespace syntropy
