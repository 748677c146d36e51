// The reconciliation study: how stale do views get if nodes write faster than a message can carry?
// It compares Scuttlebutt, which gossip uses, with precise reconciliation (membership/gossip/delta.h).
//
// 30 nodes have 8 entries each. In each of 60 rounds, 15 entries change, and every node exchanges a
// digest and a delta with a random peer, in both directions. No message is lost.
//
// Source: van Renesse, Dumitriu, Gough, Thomas, LADIS 2008, section 3.
//
// Thread safety: free functions. The same arguments give the same figures.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>

#include "membership/gossip/delta.h"

namespace syntropy {

/// Scuttlebutt with one of its orders, or precise reconciliation with one of its own.
using DeltaMethod = std::variant<DeltaOrder, PreciseOrder>;

struct Staleness {
  double stale_entries = 0;   // of a view after a round; the mean
  size_t max_lag_rounds = 0;  // the longest that a view lacked the newest value of an entry
  double digest_bytes = 0;    // the mean
};

/// Runs the study with deltas of at most `budget_bytes`.
Staleness measure_staleness(DeltaMethod method, size_t budget_bytes, uint64_t seed);
/// A table of all methods, with a tight budget and with an ample one.
std::string staleness_table(uint64_t seed);

}  // namespace syntropy
