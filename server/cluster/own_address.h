// OwnAddress: which host a node tells where nobody has said which (cluster-announce-ip).
//
// It tells the one that it had for as long as this process answers there, whatever a peer sees: nodes on
// one machine, or behind several addresses, are often seen at another one. When nobody or somebody else
// answers there, the node has moved. Then it tells the first host at which this process does answer: the
// one at which a peer sees it, or one at which it listens. A loopback address takes the place of none but
// a loopback address.
//
//   a peer sees it elsewhere -> doubt() -> question(): dial that host -> answered() -> the next one
//
// Thread safety: none.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "membership/base/entry.h"

namespace syntropy {

class OwnAddress {
 public:
  static bool is_loopback(const std::string& host);

  /// A peer sees this node at `seen` (empty: it isn't known where), and was told `told`. `listening`:
  /// hosts at which it listens, without those that stand for all. False: nothing happens, because
  /// that was looked into lately.
  bool doubt(const std::string& told, const std::string& seen,
             const std::vector<std::string>& listening, TimeMs now);
  /// The host to dial, to see who answers there; empty: none.
  std::string question() const { return hosts_.empty() ? std::string() : hosts_.front(); }
  /// Whether this process answered at that host. The one to tell from now on; empty: as before.
  std::string answered(const std::string& host, bool itself);

 private:
  std::deque<std::string> hosts_;  // to be tried; the first of a doubt is the one that is told
  bool moved_ = false;             // it isn't reached there
  TimeMs next_at_ = 0;             // no new doubt before
};

}  // namespace syntropy
