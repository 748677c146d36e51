// RdbImport: writes the keys of a Redis dump (server/protocol/rdb/rdb_reader.h) to a server.
//
// A dump is read twice: survey() finds out whether it is sound and what is in it, before anything
// is written; then run() writes. Types that have no place here yet are counted, and whoever imports
// has to say that they may be left out.
//
// A large collection is sent in pieces, by RESTORE with the option APPEND. If a piece is refused, the
// key is deleted, so that no part is taken for the whole. An import that is killed does leave a part.
// So a large key that exists is counted as failed if it has fewer elements than the dump.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <istream>
#include <map>
#include <string>
#include <vector>

#include "server/protocol/rdb/rdb_reader.h"
#include "storage/base/status.h"
#include "tools/cli/resp_router.h"

namespace syntropy {

struct RdbSurvey {
  uint64_t importable = 0;
  uint64_t expired = 0;                    // of these
  std::map<std::string, uint64_t> others;  // by type: what can't be imported
  std::vector<std::string> examples;       // the first few of these, with their keys
  bool has_commands = false;               // behind the dump: the file is an AOF
  std::map<uint32_t, uint64_t> databases;  // of the importable ones
  std::vector<std::string> libraries;      // their code; RdbImport::run() doesn't write them

  uint64_t keys() const {
    uint64_t keys = importable;
    for (const auto& [type, count] : others) keys += count;
    return keys;
  }
};

struct RdbImportOptions {
  bool replace = false;  // keys that are there already; else these are left
  int64_t now_ms = 0;    // Unix time: what has expired by then isn't written
  uint64_t done = 0;  // of the dump's keys, from its beginning: an earlier import was told to stop
  std::function<bool()> stops = {};  // asked between two batches
};

struct RdbImportCounts {
  uint64_t written = 0;
  uint64_t kept = 0;  // were there already
  uint64_t expired = 0;
  uint64_t left_out = 0;  // of types that have no place here
  uint64_t failed = 0;
  uint64_t done = 0;  // of the dump's keys, from its beginning: all of them that will be there, are
  std::vector<std::string> failures;  // why, the first of them, with their keys
};

/// The command that writes a key of a dump, or a piece of it, to a Syntropy node.
RespCommand restore_command_of(const RdbReader::Entry& entry, bool replaces);

class RdbImport {
 public:
  /// Longest key or value that is taken, as a node's `proto-max-bulk-len` is by default.
  static constexpr uint64_t kMostBytes = uint64_t{512} << 20;

  /// The server's database of that number, open as long as the import.
  using Databases = std::function<Result<RespRouter*>(uint32_t database)>;
  /// Is told how many bytes of the dump have been read.
  using Progress = std::function<void(uint64_t bytes)>;

  /// The errors of RdbReader; kCorruption also when the dump ends too early.
  static Result<RdbSurvey> survey(std::istream& dump, int64_t now_ms, const Progress& progress);

  RdbImport(const RdbImportOptions& options, Databases databases)
      : options_(options), databases_(std::move(databases)) {}

  /// As survey(), and the errors of the server; a key that it refuses is counted. kUnavailable when it
  /// was told to stop. Whatever ended it, another import goes on from counts().done.
  Status run(std::istream& dump, const Progress& progress);
  const RdbImportCounts& counts() const { return counts_; }

 private:
  /// Of the key whose pieces are being read.
  enum class LargeKey : uint8_t {
    kNone,     // there is none, or its pieces are dropped
    kWriting,  // the server has a part of it
    kKept,     // the server had the key, and the elements of its pieces are only counted
  };

  Status take(RdbReader::Event event, const RdbReader::Entry& entry);
  Status take_piece(RdbReader::Event event, const RdbReader::Entry& entry);
  Status write_piece(const RdbReader::Entry& entry);
  Status count_kept_piece(const RdbReader::Entry& entry);
  Status drop_large_key(const RdbReader::Entry& entry);
  Result<RespReply> ask(uint32_t database, RespCommand command);
  void count_reply(const std::string& key, const RespReply& reply);
  Status write_batch();

  const RdbImportOptions options_;
  const Databases databases_;
  RdbImportCounts counts_;
  uint64_t met_ = 0;       // keys of the dump so far
  uint32_t database_ = 0;  // of the batch
  std::vector<RespCommand> batch_;
  uint64_t batch_bytes_ = 0;
  LargeKey large_key_ = LargeKey::kNone;
  int64_t kept_elements_ = 0;  // of the dump's pieces so far, while `large_key_` is kKept
};

}  // namespace syntropy
