// InnerPorts: chooses the port by which a tool reaches a member of a set or a cluster.
//
// A member may announce a port that is open only from outside (`cluster-announce-port`). A tool may run on
// either side. So it tries the announced port and the one on which the member listens, and takes the first
// at which the node with that member's id answers. Members that announce their own port are never probed.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "server/protocol/client/node_connection.h"

namespace syntropy {

class InnerPorts {
 public:
  /// Asks that node for the ports of all members. If it doesn't tell, the announced ports are used.
  void learn(NodeConnection& node);
  /// `announced`, or that address with the port on which its member listens. Blocks for a few seconds at
  /// most, and not at all once the member has answered.
  NodeAddress reachable(NodeAddress announced);

 private:
  struct Member {
    std::string id;
    std::string host;
    uint16_t announced = 0;
    uint16_t listening = 0;
    bool is_down = false;
  };

  std::vector<Member> members_at(const NodeAddress& announced) const;

  std::mutex mutex_;  // guards all fields, and is not held during a probe
  std::vector<Member> members_;
  std::map<std::string, uint16_t> reached_;  // the port that has worked, by announced address
  bool is_inside_ = false;                   // the last probe has succeeded at a listening port
};

}  // namespace syntropy
