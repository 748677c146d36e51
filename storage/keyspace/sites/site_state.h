// SiteState: the list of sites and the marks (storage/row/sites/site_list.h) as of the last commit, decoded.
// A store is *linked* while it has the list. Its writes then have histories (storage/row/sites/history.h).
//
// Invariant: the watermark of a slot is that of the stored marks, and 0 without them.
//
// Thread safety: any thread, but loading and note_row() need the keyspace's lock, held exclusively.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <span>
#include <string_view>

#include "storage/engine/engine.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {

class SiteState {
 public:
  /// Errors are the engine's, or kCorruption.
  Status load(Engine& engine);
  /// Loads one of the two rows.
  Status load_row(Engine& engine, const std::string& row_key);
  /// A commit has written that row. `row` is checked; empty: the row is gone.
  void note_row(std::string_view row_key, std::string_view row);

  bool is_linked() const { return is_linked_.load(std::memory_order_acquire); }
  bool is_edge() const { return is_edge_.load(std::memory_order_relaxed); }
  /// SiteList::has_third_core().
  bool has_third_core() const { return has_third_core_.load(); }
  /// Site::number of this site.
  uint32_t number() const { return number_.load(std::memory_order_relaxed); }
  /// SiteList::flushed. All writes have greater versions, or the founder would take them for flushed.
  HlcStamp floor() const { return floor_.load(std::memory_order_relaxed); }
  /// Only if is_linked().
  HlcStamp watermark(uint16_t slot) const {
    return (*watermarks_)[slot].load(std::memory_order_relaxed);
  }
  /// Whether the store is linked, and the rows of any slot, or of that one, have yet to be copied.
  bool is_loading() const { return is_linked() && has_unloaded_.load(std::memory_order_relaxed); }
  bool is_loading(uint16_t slot) const { return is_loading() && marks()->has.at(slot) == 0; }
  /// Whether this edge has yet to copy its hub for the first time, and takes writes meanwhile.
  bool writes_before_loading() const;
  /// Whether it does, and serves these keys meanwhile: there are some, and it only reads none of them.
  bool serves_before_loading(std::span<const std::string_view> keys) const;

  /// Null unless is_linked(). A change makes a new object.
  std::shared_ptr<const SiteList> list() const;
  /// Never null.
  std::shared_ptr<const SiteMarks> marks() const;

  /// Of an edge. kInvalidArgument, with a text for the client: the edge may only read the row's key.
  Status check_write(std::string_view row_key) const;
  /// Whether this is an edge that has the row's key from its hub, and never sends it.
  bool only_reads(std::string_view row_key) const {
    return is_edge() && check_write(row_key).is(StatusCode::kInvalidArgument);
  }

 private:
  using Watermarks = std::array<std::atomic<HlcStamp>, kSlotCount>;

  std::atomic<bool> is_linked_{false};
  std::atomic<bool> is_edge_{false};
  std::atomic<bool> has_third_core_{false};
  std::atomic<bool> has_unloaded_{true};
  std::atomic<uint32_t> number_{0};
  std::atomic<HlcStamp> floor_{0};
  std::unique_ptr<Watermarks> watermarks_;  // made before the store is first linked, and kept

  mutable std::mutex mutex_;  // guards the two pointers
  std::shared_ptr<const SiteList> list_;
  std::shared_ptr<const SiteMarks> marks_ = std::make_shared<SiteMarks>();
};

}  // namespace syntropy
