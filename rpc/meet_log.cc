#include "rpc/meet_log.h"

namespace syntropy {

std::optional<std::string> MeetLog::note(const PeerAddress& address, const Status& why,
                                         TimeMs now) {
  const std::string where = to_text(address);
  std::string reason(why.message());
  // Some reasons begin with the address.
  if (reason.starts_with(where + ": ")) reason.erase(0, where.size() + 2);
  return unless_written("CLUSTER MEET: the node at " + where + " can't be met: " + reason, now);
}

std::optional<std::string> MeetLog::note_member(const std::string& name, const Status& why,
                                                TimeMs now) {
  return unless_written("cluster: no link to the node " + name + ": " + std::string(why.message()),
                        now);
}

std::optional<std::string> MeetLog::unless_written(std::string line, TimeMs now) {
  std::erase_if(written_, [now](const auto& old) { return now >= old.second + kRepeatMs; });
  if (!written_.emplace(line, now).second) return std::nullopt;
  return line;
}

}  // namespace syntropy
