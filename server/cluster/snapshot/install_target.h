// InstallTarget: a follower's store while a snapshot is installed. It writes records to the tables as they are,
// derives the expiry index of keys, and keeps the sums that the store's trees will get at the end.
//
// The store has dead rows that no sum covers, and that stay until a compaction meets them. The *view* says which
// rows are dead. It is at first the follower's own RowCoverage, or after a StoreSweep that of the primary.
//
// Invariants, whenever write() has returned and is_known()
//   1. The tree is the sum over the rows that the view covers. So is each index sum that is not nullopt.
//   2. The expiry index has a record for each row that counts in the view and expires. Its other records are
//      of flushed rows.
//   3. No compaction drops a row that the view covers. MemberKeyspace lets no new one drop anything.
//
// Errors are the engine's.
//
// Thread safety: one thread at a time, which may wait for the disk.
#pragma once

#include <cstdint>
#include <flat_set>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "merkle/tree.h"
#include "server/cluster/snapshot/snapshot_message.h"
#include "storage/keyspace/commit/row_changes.h"
#include "storage/keyspace/follow/member_keyspace.h"
#include "storage/keyspace/keyspace.h"

namespace syntropy {

class InstallTarget {
 public:
  struct Sums {
    RowCoverage view;  // without an overrun and without a snapshot
    std::unique_ptr<Tree> tree;
    std::vector<std::optional<uint64_t>> index_sums;  // by slot; nullopt: it is being copied
    std::flat_set<uint16_t> databases;                // that may have rows, with kPartsArea
  };

  /// Both must outlive this.
  InstallTarget(Keyspace& keyspace, MemberKeyspace& member)
      : keyspace_(keyspace), member_(member) {}

  Keyspace& keyspace() const { return keyspace_; }
  MemberKeyspace& member() const { return member_; }
  Engine& engine() const { return keyspace_.engine(); }

  /// Before MemberKeyspace::begin_install(), which lets the keyspace forget it.
  void note_former_coverage() { former_ = keyspace_.coverage(); }
  /// A compaction that has begun before the install may still drop what is dead in this.
  RowCoverage former_coverage() const { return former_ ? *former_ : keyspace_.coverage(); }

  /// False at first, and after distrust(). The store then needs a StoreSweep.
  bool is_known() const { return is_known_; }
  /// The invariants hold for these sums, or will once a sweep has ended.
  void begin(Sums sums);
  void trust() { is_known_ = true; }
  void distrust() { is_known_ = false; }
  /// Only after begin().
  Sums& sums() { return sums_; }

  /// Whether the primary's rows can be installed over this store without a sweep. That needs a view in which
  /// nothing is dead that is alive at the primary.
  bool fits(const SnapshotOutline& outline) const;

  // The changes below are collected. They reach the tables when they are many, and with write().

  /// The view covers `row`, and no row that it covers is left at that key.
  Status add_row(const RowKeyView& key, const RowView& row, std::string_view row_key,
                 std::string_view value);
  /// Takes a stored row out of the sums and the expiry index. The caller erases or replaces it.
  Status remove_row(std::string_view row_key, std::string_view value);
  /// For a row that the view covers: notes its database, and puts its expiry record if it needs one.
  Status index_row(const RowView& row, std::string_view row_key);
  /// Makes the page's records the only ones in its range for which is_copied_record() holds. No row may be
  /// waiting for write().
  Status replace_records(const RecordPage& page, const SlotRanges& slots);
  Status erase(std::string_view key) { return change(key, std::nullopt); }
  Status write();

 private:
  struct Change {
    size_t key_bytes = 0;
    std::optional<size_t> value_bytes;  // nullopt: the key is erased
  };

  Status change(std::string_view key, std::optional<std::string_view> value);
  Status change_record(std::string_view key, std::optional<std::string_view> value);
  Status index_head(std::string_view summary_key, std::optional<std::string_view> summary);

  Keyspace& keyspace_;
  MemberKeyspace& member_;
  std::optional<RowCoverage> former_;  // nullopt: no install has begun in this process
  Sums sums_;
  bool is_known_ = false;
  std::vector<Change> changes_;
  std::string changed_bytes_;  // the keys and values of changes_, one after the other
};

}  // namespace syntropy
