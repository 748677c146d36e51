// UpstreamStore: writes into a node's store what comes from a redis-server (redis_upstream.h): the
// keys of its dump, then its commands. They are executed by the handlers that clients' commands
// have, at a time at which nothing has expired that the other hasn't deleted. A relative time
// (Redis 6 sends such) counts from this node's clock. Also see upstream_commands.h and upstream_scripts.h.
//
// What there is no place for here, such as modules' types and the commands that work on them, is
// counted by name. Unless it may be left out, it ends the copy: before a key was written of a dump
// that has any, the dump is read to its end, so that all can be named. A command that succeeded there and
// fails here ends it as well, or its keys are left out from then on, until they are replaced.
//
// It knows up to where of the other's stream its commands are in the store, and which database was
// selected there: both change with the write that brings the rows. So after a link that broke, or a
// disk that was full, the stream goes on exactly there.
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/execution/context.h"
#include "server/migration/upstream_scripts.h"
#include "server/protocol/rdb/rdb_reader.h"
#include "server/services/clients/client.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

class UpstreamStore {
 public:
  struct Counts {
    uint64_t keys = 0;                         // of the dump, written
    uint64_t commands = 0;                     // executed
    uint64_t failed = 0;                       // of these, with an error
    std::map<std::string, uint64_t> left_out;  // by type of key or name of command
    std::vector<std::string> examples;         // the first few keys and commands that were left out
  };

  /// `leave_out`: what there is no place for is left out. `server` outlives this.
  UpstreamStore(ServerContext& server, bool leave_out, UpstreamScripts::Stops stops = {});

  /// All that is here goes; the keys of the dump follow.
  Status begin_copy();
  /// Takes what a RdbReader yields, other than kMore and kEnd.
  Status take(RdbReader::Event event, const RdbReader::Entry& entry);
  Status put(const RdbReader::Entry& entry);
  Status pass_over(const RdbReader::Entry& entry);
  /// The commands behind the dump begin in `database`. kInvalidArgument: the dump has what there is no
  /// place for.
  Status end_copy(uint32_t database = 0);

  /// Executes a command; those between MULTI and EXEC when that comes, so that no commit parts them. kInvalidArgument as end_copy(),
  /// and when it names a database that there isn't here.
  Status apply(std::span<const std::string_view> command);
  /// All that came is applied, and the stream is at `offset` now. Not within a transaction.
  void reached(uint64_t offset);
  /// The connection is gone: what isn't committed comes again, from offset() on. Also lets go of the
  /// writers' lock, which is held from the first write to the commit.
  void abandon();
  /// Makes visible, and as durable as the node's policy demands, what was written so far. After an
  /// error offset() says whether it is visible; it is durable once the engine has recovered.
  Status commit();
  /// Where the stream goes on: behind the last command that is in the store.
  uint64_t offset() const { return committed_.offset; }

  /// Enough waits for commit().
  bool is_large() const;
  /// Nothing of a transaction waits for its EXEC: all that came is executed.
  bool at_rest() const { return !in_transaction_; }
  const Counts& counts() const { return counts_; }
  /// '2 array, such as "a" in database 0 (array), ...'.
  std::string left_out_text() const;

 private:
  using Args = std::vector<std::string>;
  struct Place {
    uint64_t offset = 0;
    uint16_t db = 0;  // selected there
  };

  Status execute(std::span<const std::string_view> command);
  Status execute_write(const CommandSpec& spec, std::span<const std::string_view> command);
  Status execute_unknown(std::span<const std::string_view> command);
  void add_example(std::string text);
  /// Runs `body()` as a command of tick_. Fails if a row could not be read.
  template <class Body>
  Status run(const Body& body);
  Status select(std::string_view database);
  Status set_database(uint64_t database);
  bool is_about_incomplete(const CommandSpec& spec, std::span<const std::string_view> command);
  Status leave_out_keys(const CommandSpec& spec, std::span<const std::string_view> command);

  ServerContext& server_;
  const bool leave_out_;
  std::optional<Tick> tick_;  // while something waits for its commit
  Client client_;
  UpstreamScripts scripts_;
  Place reached_;
  Place committed_;       // all up to there is in the store
  uint64_t batched_ = 0;  // commands and keys since the last commit
  bool in_transaction_ = false;
  std::vector<Args> transaction_;
  Counts counts_;
  std::set<std::pair<uint16_t, std::string>> incomplete_;  // database and key, of what was left out
};

}  // namespace syntropy
