// FormatGate: the newest format level that a store may write, so that no other node of its shard
// gets what it can't read.
//
// The gate knows two levels. The *limit* is what all readers have announced; the cluster sets it.
// The *held* level is the highest that the store has ever been given. A node that reads less can't
// copy the store anyway, so such a node takes no format away. The higher of the two is allowed.
//
// Invariants
//   1. The record of the held level is written before the first row of that level.
//   2. The held level falls only when the store discards all rows.
//   3. A store that isn't replicated may write all formats. It records only streams in one row, and
//      those parts that the versions before FormatLevel::kTerms can't read.
//
// Thread safety: any thread, but hold() and forget() need the keyspace's lock, held exclusively.
#pragma once

#include <algorithm>
#include <atomic>
#include <mutex>
#include <string>
#include <string_view>

#include "storage/base/format_level.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/row/part.h"

namespace syntropy {

/// The kind of the value that this row belongs to. Both arguments are encoded and well-formed.
inline RowKind kind_of_value(std::string_view row_key, std::string_view row) {
  if (has_subkey(row_key)) return kind_of_owner(row_key);
  // That of a string whose expiry has a version names no kind.
  return kind_entry(peek_kind(row)).is_known ? peek_kind(row) : RowKind::kString;
}

/// The lowest level that reads this row. Both arguments are encoded and well-formed.
FormatLevel format_level_of_row(std::string_view row_key, std::string_view row);

class FormatGate {
 public:
  /// Called once. The store counts as having held `min_level`, whatever it has recorded. Errors are
  /// the engine's, or kCorruption.
  Status load(Engine& engine, FormatLevel min_level);

  /// `reader` names a node that reads no more than `level`, for the error of check().
  void set_limit(FormatLevel level, std::string reader);
  /// `site` names a peer of this site that reads no more than `level`. Only check() goes by it.
  void set_site_limit(FormatLevel level, std::string_view site);

  FormatLevel limit() const { return limit_.load(); }
  FormatLevel held() const { return held_.load(); }
  /// The level that a node needs for the store's rows. Spools are only in the log.
  FormatLevel held_by_rows() const {
    return held() == FormatLevel::kSpools ? FormatLevel::kAllTypes : held();
  }
  /// A writer that has an older form for its data asks this, and uses that form if it is false.
  bool allows(FormatLevel level) const { return level <= std::max(limit_.load(), held()); }
  /// Ok if allows(), and no other site is known to read less. Otherwise kInvalidArgument, with a text for the client.
  Status check(FormatLevel level) const;

  /// Notes that the store is about to get data of that level. If the engine fails, nothing changes;
  /// the commit of the data then fails too.
  void hold(Engine& engine, FormatLevel level);
  /// Notes that the store has discarded all rows. Errors are the engine's.
  Status forget(Engine& engine);

 private:
  std::atomic<FormatLevel> limit_{kNewestFormatLevel};
  std::atomic<FormatLevel> held_{kNewestFormatLevel};
  mutable std::mutex mutex_;  // guards what follows
  std::string reader_;
  FormatLevel site_limit_ = kNewestFormatLevel;
  std::string site_;
};

}  // namespace syntropy
