// WriterRole: whether the ticks of this node may change rows, and what a reply must know of those changes.
// A store in no shard always writes. A shard's member writes while it leads.
//
// A tick is judged at its commit, under the keyspace's lock. A change of roles holds that lock too, so nothing
// that was under way can slip in behind it.
//
// The first write of a lineage that is answered before the replicas have it stores that lineage, in the meta
// record `replication/early-reply` (20 bytes). So a former writer knows whether its tail was acknowledged.
//
// Thread safety: const functions and fence() from any thread; all else under the keyspace's lock, held
// exclusively.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "storage/base/lineage_id.h"
#include "storage/base/status.h"
#include "storage/engine/engine.h"
#include "storage/log/slot_offsets.h"

namespace syntropy {

class WriterRole {
 public:
  bool is_writer() const { return is_writer_.load(std::memory_order_acquire); }
  bool is_paused() const { return is_paused_.load(std::memory_order_acquire); }
  /// Whether a tick of that routing generation may change rows (Tick::set_routing_generation()).
  /// kUnavailable, with the reason: it may not.
  Status check(uint64_t generation = UINT64_MAX) const;

  /// This node writes the lineage, from `offset` on. Both end a pause, and set_only_judged().
  void begin_writing(const LineageId& lineage, uint64_t offset);
  void stop_writing();

  /// While true, ticks that change rows are refused, and all else goes on: a manual failover.
  void set_paused(bool paused) { is_paused_.store(paused, std::memory_order_release); }
  /// While true, a tick that changes rows is taken only if it has a routing generation: some slots are about
  /// to go, and a tick with a generation knows which.
  void set_only_judged(bool only) { only_judged_.store(only, std::memory_order_release); }
  /// Ticks that change rows under an older routing generation are refused from here on. Without the
  /// keyspace's lock, a commit that is under way may still succeed.
  void fence(uint64_t generation) { fence_.store(generation, std::memory_order_release); }

  /// Of a writer.
  SlotOffsets& slot_offsets() { return slot_offsets_; }

  /// Reads the record of early replies. Errors are the engine's, or kCorruption.
  Status load_early_reply(Engine& engine);
  /// The lineage in that record. None: there is no record.
  LineageId early_reply_lineage() const;
  /// Whether this node writes a lineage, and has yet to store that it answers early in it.
  bool lacks_early_reply_record() const {
    return lacks_early_reply_record_.load(std::memory_order_acquire);
  }
  /// Puts the record into `batch`; only if lacks_early_reply_record(). publish_early_reply() follows when the
  /// batch is written.
  void stage_early_reply(EngineBatch& batch) const;
  void publish_early_reply();

 private:
  void change_role(bool is_writer, const LineageId& lineage);

  std::atomic<bool> is_writer_{true};
  std::atomic<bool> is_paused_{false};
  std::atomic<bool> only_judged_{false};
  std::atomic<bool> lacks_early_reply_record_{false};
  std::atomic<uint64_t> fence_{0};
  LineageId lineage_;  // that this node writes; none: it follows, or is in no shard
  SlotOffsets slot_offsets_;

  mutable std::mutex mutex_;  // guards what follows
  LineageId early_reply_lineage_;
};

}  // namespace syntropy
