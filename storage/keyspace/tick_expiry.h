// TickExpiry: the time of a tick's commands, and what the tick drains of the expiry index.
// storage/keyspace/keyspace.h explains the watermark, and the overrun that a clock leaves which was
// ahead.
//
// Thread safety: one thread. Changes need the keyspace's lock, held exclusively.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/keyspace/feeds/tick_feeds.h"
#include "storage/keyspace/shared_state.h"
#include "storage/keyspace/tick_rows.h"
#include "storage/row/row.h"

namespace syntropy {

/// A record of the expiry index.
struct DueKey {
  uint64_t expires_at_ms;
  HlcStamp stamp;  // of the row
  uint16_t db;     // physical
  uint64_t hash;   // of row_key
  std::string row_key;
  bool leaves_count = false;  // set by KeyCounts
};

class TickExpiry {
 public:
  /// All must outlive this. Reads that fail are reported to `rows`.
  TickExpiry(SharedState& shared, TickRows& rows, TickFeeds& feeds)
      : shared_(shared), rows_(rows), feeds_(feeds) {}

  /// Rows count as expired at `now_ms` (Unix time), or at the watermark if that is later.
  void begin_command(uint64_t now_ms);
  /// The same, whatever was drained since: for a snapshot.
  void set_now(uint64_t now_ms) { now_ms_ = now_ms; }
  uint64_t now_ms() const { return now_ms_; }
  /// If the clock is behind the watermark, moves that back: a key that is written now must live.
  void follow_clock_back();

  const ExpiryWatermark& watermark() const {
    return has_watermark_ ? watermark_ : shared_.expiry.watermark;
  }
  Overrun overrun() const;
  /// Whether the store has the record of the expiry index that belongs to a counted row.
  bool is_indexed(uint64_t expires_at_ms, std::string_view row_key);
  /// Whether only the expiry index can tell if a committed row was drained before its time. It needs no lock.
  bool is_in_doubt(const RowView& row) const;
  /// Whether a committed row was drained before its time...
  bool drained_early(const RowView& row, std::string_view row_key);
  /// ...and clients were told so.
  bool stays_dead(const RowView& row, std::string_view row_key);

  /// Drains at most `limit` keys that are due, and stops at one that a feed has yet to report. Reads the disk.
  Status drain_due(uint64_t limit);
  /// Drains one record, due or not. The watermark stays.
  void drain(DueKey key);
  /// Counts a key again that was drained before its time.
  void recount(DueKey key) {
    feeds_.note_revived(key.db, key.row_key);
    recounted_.push_back(std::move(key));
  }
  /// Rows below `row_key` have nothing left of the overrun, which is `overrun` from now on.
  void settle_up_to(std::string row_key, const Overrun& overrun);
  std::vector<DueKey>& drained() { return drained_; }
  const std::vector<DueKey>& recounted() const { return recounted_; }

  // The commit.
  bool changed() const { return has_watermark_; }
  void save(EngineBatch& batch) const;
  void publish();
  void clear();

 private:
  void move_watermark(ExpiryWatermark to);

  SharedState& shared_;
  TickRows& rows_;
  TickFeeds& feeds_;
  uint64_t asked_ms_ = 0;  // the time that the command was begun with
  uint64_t now_ms_ = 0;
  std::vector<DueKey> drained_;
  std::vector<DueKey> recounted_;
  bool has_watermark_ = false;
  ExpiryWatermark watermark_;  // where draining stands with drained_, when has_watermark_
  Overrun overrun_;            // the same
  std::optional<std::string> settled_to_;
};

}  // namespace syntropy
