// StoreDump: all keys and functions of a node, as of one moment, as a Redis dump
// (server/protocol/rdb/rdb_reader.h). It is made as it is taken. It holds one string, one element or the groups
// of one stream in memory, however large a collection is.
//
// Thread safety: one thread, which doesn't hold the keyspace's lock.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "server/execution/context.h"
#include "server/protocol/rdb/rdb_value.h"
#include "storage/keyspace/keyspace.h"
#include "storage/types/stored_value.h"

namespace syntropy {

class StoreDump {
 public:
  struct Options {
    RdbDialect dialect = RdbDialect::kRedis70;
    bool with_keys = true;
    bool with_functions = true;
  };
  /// The hashes that have a field that expires.
  struct ExpiringFields {
    struct Hash {
      uint16_t physical_db;
      std::string key;
    };
    std::vector<Hash> hashes;
    bool has_more = false;  // the search has ended at its limit
  };
  /// Takes the next bytes of the dump. False: no more are wanted.
  using Sink = std::function<bool(std::string bytes)>;

  /// Fixes the moment, and calls `at_that_moment` under the keyspace's lock. What has expired at
  /// `now_ms` (Unix time) is left out; 0: nothing is. `server` must outlive this.
  StoreDump(const ServerContext& server, uint64_t now_ms,
            const std::function<void()>& at_that_moment = {});
  /// Not ok: there was no moment at which all values were whole (freeze_whole_values()).
  const Status& status() const { return status_; }

  // Both fail with kUnavailable if the callback returns false, or with the error of a row.

  /// Ends when the commands that set the fields' expiry would take more than about `max_bytes`.
  Result<ExpiringFields> expiring_fields(uint64_t max_bytes,
                                         const std::function<bool()>& goes_on) const;
  /// Gives the same bytes each time.
  Status write(const Options& options, const Sink& sink) const;

 private:
  /// Calls `visit` for each live key until it returns false or a row can't be read.
  Status for_each_key(Tick& tick, const std::function<bool(const StoredValue&)>& visit) const;

  const ServerContext& server_;
  const uint64_t now_ms_;
  const uint64_t written_s_;       // Unix time
  std::vector<uint16_t> logical_;  // by physical database
  FrozenRows rows_;
  Status status_;
};

}  // namespace syntropy
