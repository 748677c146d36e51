// MeetLog: writes down why another node can't be met, where no command can say it: CLUSTER MEET has answered
// by then, or the node is a member that runs another version. A node is dialed several times a second, so
// what was written isn't written again soon.
//
// Thread safety: none.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "rpc/transport.h"

namespace syntropy {

class MeetLog {
 public:
  static constexpr TimeMs kRepeatMs = 60'000;

  /// The line to write, if there is one. `now` never goes back.
  std::optional<std::string> note(const PeerAddress& address, const Status& why, TimeMs now);
  /// As note(), for the member called `name`, which has been refused in a handshake.
  std::optional<std::string> note_member(const std::string& name, const Status& why, TimeMs now);

 private:
  std::optional<std::string> unless_written(std::string line, TimeMs now);

  std::map<std::string, TimeMs> written_;  // by line; of the last kRepeatMs
};

}  // namespace syntropy
