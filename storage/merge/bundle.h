// Bundles: how a node that returns hands over its transactions whole.
//
//   1. The node takes the units (storage/row/unit.h) of its log that its primary lacks. A row holds the
//      effects of all earlier writes, so units that share a key, which one of them wrote, can't be
//      taken apart. They form a *bundle*.
//   2. It sends each bundle with the first rows of all its keys, and with those rows of the written
//      keys that differ from the primary's.
//   3. The primary decides as for a late EXEC. A key *has changed* if its first row there holds anything
//      that the node's lacks, or was written there after the two parted. A head is written with each
//      part, so this finds every write.
//   4. If no key has changed, the rows are merged in one commit, as if the units had run now. Otherwise
//      none is merged: the bundle is set aside (set_aside.h), and the node discards those rows.
//   5. The node may bring entries that it has set aside as a primary. If this primary has some of their
//      units, it sets only the others aside, and the node discards the entry.
//
// A primary logs the units that it merges, because it may be replaced too. Such a unit names its first
// origin, so a later primary knows it by either log.
//
//   batch  := k:varint flushed:u64*k purged:u64 n:varint point*n m:varint bundle*m      (little-endian)
//   bundle := n:varint (point unit)*n first_rows:rows rows            point, rows: as in set_aside.h
//
// Thread safety: values; merge_bundles() as the tick.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "storage/log/lineage.h"
#include "storage/log/unit_table.h"
#include "storage/merge/set_aside.h"

namespace syntropy {

struct Bundle {
  struct Member {
    LogPoint origin;  // where its log record begins
    Unit unit;
  };

  std::vector<Member> units = {};
  std::vector<EncodedRow> first_rows = {};  // of the keys that have one
  std::vector<EncodedRow> rows = {};

  /// Those of all units, as Unit::keys.
  std::map<UnitKey, bool> keys() const;
};

struct BundleBatch {
  std::vector<HlcStamp> flushed = {};  // the sender's last flush, by physical database
  HlcStamp purged = 0;                 // its purge watermark: it has had every row up to it
  /// With this batch, the sender has sent all its units up to these points.
  std::vector<LogPoint> ends = {};
  std::vector<Bundle> bundles = {};
};

/// Step 1. `history` is that of the log which has the units. The bundles have no rows yet.
std::vector<Bundle> make_bundles(std::vector<UnitTable::LoggedUnit> units, const History& history);

std::string encode_bundles(const BundleBatch& batch);
/// kCorruption if the bytes are not what encode_bundles() writes, or a row is ill-formed.
Result<BundleBatch> decode_bundles(std::string_view bytes);

/// The numbers are sent to the returning node.
enum class BundleOutcome : uint8_t {
  kMerged = 0,
  kSetAside = 1,  // the sender must discard the bundle's rows
};

/// Steps 3 and 4 in a tick of the writer, which has begun to write. `own` is its position, and `parted_at`
/// as in RowSender. `merge_row` takes one row over. After an error the tick must not be committed.
Result<std::vector<BundleOutcome>> merge_bundles(
    Tick& tick, const BundleBatch& batch, const LogPosition& own, HlcStamp parted_at,
    const std::function<Status(const EncodedRow&)>& merge_row);

}  // namespace syntropy
