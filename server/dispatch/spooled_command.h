// SpooledCommand: a command that has run on a snapshot, and whose writes wait in a spool for their commit
// (storage/keyspace/spool/spool_writer.h). Without a commit it has no effect.
//
// Thread safety: one worker, on the thread of its turn.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "server/dispatch/command_runner.h"
#include "storage/keyspace/spool/spool_writer.h"

namespace syntropy {

class SpooledCommand {
 public:
  enum class State : uint8_t {
    kReady,    // for SpoolWriter::commit()
    kRefused,  // reply() is the command's own error, and there is nothing to commit
    kLocked,   // another spool has one of its keys
    kUnfit,    // it needs an ordinary tick
    kFailed,   // error() says why
  };

  /// Runs the command. `keys` are locked against writers, until the commit or until this goes.
  /// The calling thread must not hold the keyspace's lock.
  SpooledCommand(ServerContext& server, Client& client, const CommandRunner::Command& command,
                 std::span<const std::string_view> keys, const Turn& turn);

  State state() const { return state_; }
  std::string& reply() { return reply_; }
  const Status& error() const { return reader_.error(); }
  /// With kLocked: the key, if the command has found it only while it ran.
  const std::optional<LockedKey>& locked_key() const { return reader_.key_locks().locked_key(); }
  SpoolWriter& spool() { return spool_; }

 private:
  Tick reader_;
  SpoolWriter spool_;
  std::string reply_;
  State state_ = State::kFailed;
};

}  // namespace syntropy
