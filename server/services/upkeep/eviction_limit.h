// EvictionLimit: a policy with its limit, and the rule by which a node takes a new one.
//
// A *mass eviction* deletes more than a fifth of the stored data at once. A limit that would cause one is
// refused, unless the option `evict-down-to` confirms the limit.
//
// Only a limit that is stricter than the one in force is checked. So a cache that writes have pushed
// over its limit goes on evicting. The file <dir>/eviction-limit keeps the limit in force over a restart:
//
//   file := policy SP bytes LF        policy: as `maxmemory-policy`; bytes: decimal
//
// Thread safety: any thread, but one writer of the file at a time.
#pragma once

#include <cstdint>
#include <string>

#include "server/config/config.h"
#include "storage/base/status.h"

namespace syntropy {

class Keyspace;
class SizeLedger;

struct EvictionLimit {
  EvictionPolicy policy = EvictionPolicy::kNone;
  uint64_t bytes = 0;  // of this node's stored data; 0 = no limit

  static EvictionLimit of(const Config& config) {
    return {config.eviction.policy, config.stored_bytes_limit()};
  }
  bool evicts() const { return policy != EvictionPolicy::kNone && bytes != 0; }
  /// Whether this limit can evict a key that `other` keeps.
  bool is_stricter_than(const EvictionLimit& other) const;
  /// `sizes` must be complete. Under a volatile policy, only the keys with an expiry count as lost.
  bool causes_mass_eviction(const SizeLedger& sizes) const;

  bool operator==(const EvictionLimit&) const = default;
};

/// The limit as the user gives it. On a machine, that is the limit of all its nodes together.
uint64_t configured_limit_bytes(const Config& config);
/// Whether `evict-down-to` allows a mass eviction under the limit of these options.
bool confirms_mass_eviction(const Config& config);
/// Says what the limit of these options would evict, and how to ask for that.
std::string mass_eviction_text(const Config& config, const SizeLedger& sizes);

/// A limit that evicts nothing if the file is missing or damaged, so that any other is checked again.
EvictionLimit load_eviction_limit(const std::string& dir);
/// Ok: the file is durable.
Status store_eviction_limit(const std::string& dir, const EvictionLimit& limit);

/// kInvalidArgument: a start with these options would cause a mass eviction. If the limit is stricter than
/// the stored one, this reads all rows. Call it before anything else counts the keyspace.
Status check_eviction_at_start(const Config& config, Keyspace& keyspace);

}  // namespace syntropy
