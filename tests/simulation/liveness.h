// LivenessCheck: a write of each shard commits within five node timeouts, whatever else is in progress.
// Excuses::find_majority() says when none has to.
//
// The check sends its own writes, which ask for a majority. A commit that needs a sync of a slow disk
// doesn't count: a primary with such a disk must hand over. Each write has a key of its own. Where a full
// disk refuses writes that add data, the check sends deletions, which must commit.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/simulation/request_path.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class LivenessCheck {
 public:
  static constexpr TimeMs kNodeTimeouts = 5;

  explicit LivenessCheck(World& world) : world_(world) {}

  /// Writes and checks from now on, as long as the world is troubled.
  void begin();

 private:
  struct Probe {
    std::string tag;  // of its keys
    TimeMs committed_at = 0;
    TimeMs added_at = 0;                 // when the last write committed that was no deletion
    std::vector<std::string> keys = {};  // that it has written, and not deleted
  };

  void look();
  void write_all();
  void write(Probe& probe, const Admitted& request, bool deletes);
  void note_commit(Probe& probe, SimNode& node, bool deletes, TimeMs sent_at);
  TimeMs limit_ms() const { return kNodeTimeouts * world_.mix().node_timeout_ms; }

  World& world_;
  std::vector<Probe> probes_;
  uint64_t writes_ = 0;
};

}  // namespace syntropy::testing
