// WriteFence: makes sure that a write is not executed after the Routing that admitted it has
// stopped allowing it.
//
// The threads that serve clients admit a request by a Routing (routing.h) and execute it a little
// later, in a tick that carries the Routing's generation. When this node holds slots for a move,
// gives slots away, loses slots or is deposed, the generation grows. The log is then *fenced*: it refuses ticks
// of older generations (WriterRole::fence()). This class says when to fence, and knows how far
// the log is fenced. ClusterNode publishes the Routing and fences the log.
//
// Holding slots disturbs no write that is under way, if that ends soon:
//   1. hold()           the next Routing makes new writes to the slots wait
//   2. take_due()       no thread uses an older Routing any more, or kGraceMs have passed
//   3. hold_fenced()    the log is fenced, and the caller of hold() is told
//   4. release()
//
// A read has no commit that could be refused. So the rows of a slot that has gone stay until no thread
// uses a Routing by which this node owned it: may_be_read().
//
// Invariant: the generation never falls, and the log is never fenced beyond it.
//
// Thread safety: none. It does no I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "membership/base/entry.h"
#include "server/cluster/routing.h"
#include "storage/base/status.h"

namespace syntropy {

class WriteFence {
 public:
  /// Writes that were admitted before clients were made to wait have so long to end by themselves.
  static constexpr TimeMs kGraceMs = 10;

  /// Routing::generation and Routing::held of the next Routing.
  uint64_t generation() const { return generation_; }
  const SlotRanges& held() const { return held_; }
  /// Whether the log refuses all older generations.
  bool is_fenced() const { return fenced_ == generation_; }

  /// This node is no primary any more: the next Routing begins a generation.
  void depose() { begins_generation_ = true; }
  /// `slots` are no longer this node's. The next Routing begins a generation, unless the `present` one
  /// has already announced that they go.
  void note_lost(SlotRange slots, const Routing& present);
  /// Call before each Routing is made. `outdated`: the Routing that it replaces. `given`: its
  /// Routing::given. True if a generation begins: fence the log, then call fenced().
  bool next_routing(const std::shared_ptr<const Routing>& outdated, const SlotRanges& given);
  /// The log refuses generations before this one.
  void fenced(uint64_t generation);

  /// Calls `done` once nothing can be written to `slots`, unless release() comes first.
  void hold(const SlotRanges& slots, std::function<void(const Status&)> done, TimeMs now);
  /// When to call take_due(); UINT64_MAX: never.
  TimeMs next_deadline() const { return check_at_; }
  /// True once for each hold(): fence the log at generation(), then call hold_fenced().
  bool take_due(TimeMs now);
  void hold_fenced(uint64_t generation);
  /// False if no slots were held.
  bool release();

  /// Whether a request that a replaced Routing has admitted for one of `slots` may still be running.
  bool may_be_read(const SlotRanges& slots) const;

 private:
  void forget_unused();

  uint64_t generation_ = 0;
  uint64_t fenced_ = 0;
  bool begins_generation_ = false;                      // the next Routing does
  SlotRanges given_;                                    // in the last Routing
  std::vector<std::weak_ptr<const Routing>> outdated_;  // replaced, and maybe still in use

  SlotRanges held_;
  std::function<void(const Status&)> on_held_;
  uint64_t held_since_ = 0;  // the first generation in which `held_` is held
  TimeMs check_at_ = UINT64_MAX;
  TimeMs grace_until_ = 0;
};

}  // namespace syntropy
