// Replaying the later writes to a key on top of its restored value.
//
// The key was lost, and clients have written it anew. So its present value is what their writes make of
// nothing. Adding the restored value beneath it gives what they make of the restored value. The commands
// only add, so clients may go on writing meanwhile.
//
// Thread safety: pure functions. No I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/client/node_connection.h"
#include "storage/base/value_content.h"
#include "tools/cli/backup/undo/later_writes.h"

namespace syntropy {

struct ReplayPlan {
  std::vector<RespCommand> commands;  // each has a key of the same slot as its second word
  /// The value is a stream, to which commands can't add older entries: use join_streams().
  bool joins_streams = false;
  /// What of the restored value the key will lack, and why. Empty: nothing.
  std::string shortfall;

  bool writes() const { return joins_streams || !commands.empty(); }
};

/// Whether the key holds its restored value, and no increment has made it so by chance.
bool is_restored_value(const ValueContent& restored, const ValueContent& present,
                       const KeyHistory& history);

/// `expires_at_ms`: of the restored value; 0: never. `present`: nullopt if the key is gone again.
ReplayPlan plan_replay(const std::string& key, const ValueContent& restored, uint64_t expires_at_ms,
                       const std::optional<ValueContent>& present, const KeyHistory& history);

/// The restored stream with the later entries behind it. A group that both have goes on where the
/// restored one was, unless that had read all. nullopt: a later entry's id isn't above the restored ones.
std::optional<StreamContent> join_streams(StreamContent restored, const StreamContent& later);

}  // namespace syntropy
