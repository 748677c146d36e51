// How a follower gets the records of its primary when the primary's log no longer reaches back to it.
// These are the interfaces that the replication cores use; store_snapshots.h implements them.
//
//   primary                                    follower
//   SnapshotStore::freeze() ── position() ───────> SnapshotStore::install()
//   SnapshotSource::answer() <── requests ──── SnapshotInstaller::begin(), receive(), resume()
//                            ─── replies ────>
//
// The caller carries the requests and the replies. They are opaque, each request gets one reply, and both
// keep their order. When the link breaks, the caller drops the source and the installer. What has been
// copied stays, and the next installer fetches only the rest.
//
// Thread safety: one thread at a time for a SnapshotStore and the installers that it has made, and one for each
// source. All calls may wait for the disk. None may hold the keyspace's lock.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"
#include "storage/engine/lineage.h"

namespace syntropy {

/// A primary's records, frozen where a segment of its log begins. It keeps replaced records on the disk, so
/// it should not live longer than it is used. It serves any number of installers, one after the other.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;

  /// The history of the log, and the offset that the records belong to. It may not be committed yet.
  virtual const LogPosition& position() const = 0;
  /// A reply has about a megabyte at most, and the row that reaches that size.
  /// kCorruption: the bytes are no request. Other errors are the engine's.
  virtual Result<std::string> answer(std::string_view request) = 0;
};

/// After an error of any function, the installer is of no further use. kCorruption: a reply is ill-formed or
/// false, or a file is damaged. kUnavailable: try again later, with a new source.
class SnapshotInstaller {
 public:
  struct Step {
    std::vector<std::string> requests = {};  // to be sent now, in this order
    /// The installer is reading its own store, a bounded part in each step. No reply is outstanding, and
    /// the caller goes on with resume().
    bool is_busy = false;
    bool is_done = false;  // no reply is outstanding
    uint64_t records = 0;  // that this installer has received so far
  };

  virtual ~SnapshotInstaller() = default;

  /// The first call.
  virtual Result<Step> begin() = 0;
  /// Takes the reply to the oldest request that has none.
  virtual Result<Step> receive(std::string_view reply) = 0;
  /// Only after a step that is busy.
  virtual Result<Step> resume() = 0;
};

class SnapshotStore {
 public:
  /// Is told a row that differs, and whether the follower has a row at that key. It may be told a key twice.
  using RowListener = std::function<void(std::string_view row_key, bool is_here)>;

  virtual ~SnapshotStore() = default;

  /// On the writer. kUnavailable while its trees are being rebuilt, and on a follower.
  virtual Result<std::unique_ptr<SnapshotSource>> freeze() = 0;
  /// On a follower; `position` is that of the source. The installer calls CommitLog::begin_install() when the
  /// first reply has come, and CommitLog::finish_install() before it is done. The keyspace and the trees are
  /// then those of the new records. There is one installer at a time.
  /// `committed`: how far the primary knows its log to be committed, which may be below the snapshot's offset.
  virtual std::unique_ptr<SnapshotInstaller> install(const LogPosition& position,
                                                     uint64_t committed = UINT64_MAX) = 0;
  /// The next install trusts none of the follower's sums, and reads all its rows. For a follower whose mender is
  /// stuck, or whose root has differed from its primary's. Any thread.
  virtual void suspect_damage() {}
  /// On a follower that may have to set rows aside before install() drops them. The result changes nothing, and
  /// is never busy. When it is done, `listener` has been told all rows that differ. Its begin() returns
  /// kUnavailable while the follower's trees are being rebuilt.
  virtual std::unique_ptr<SnapshotInstaller> list_differences(const LogPosition& position,
                                                              RowListener listener) = 0;
};

}  // namespace syntropy
