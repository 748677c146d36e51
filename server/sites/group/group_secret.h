// The secret of a group of sites, the keys that are made of it, and its rotation.
//
// All core sites know one secret. A site dials with the key HMAC-SHA256(secret, its id). An edge gets
// only its own key. Its id is odd, so it can't pass for a core site.
//
// A rotation has two steps at each core site. After the first it accepts both secrets, dials with the old
// one, and gives its edges new keys. After the second it knows only the new one. The secret never travels
// over a link, so whoever has the old one can't fetch it.
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "rpc/bus.h"
#include "storage/base/random.h"
#include "storage/keyspace/sites/site_state.h"

namespace syntropy {

inline constexpr size_t kMinSiteSecretBytes = 32;

constexpr bool is_edge_id(SiteId id) { return id % 2 != 0; }

/// The site that a node on the bus between sites belongs to.
SiteId site_of(const NodeId& node);
/// Who a process is on that bus, and its limits. Its keys are those of the list in `state`, which outlives
/// the bus. Until the store has that site's list, they are those of `list`.
BusOptions site_bus_options(const SiteList& list, const SiteState& state, Random& random);

// These two are of the newest secret of a core site.
std::string key_for_edge(const SiteList& list, SiteId edge);
/// Site::secret_check.
uint64_t newest_secret_check(const SiteList& list);

/// The first step. White space and the encoding of `secret` don't matter. It may be repeated, also with another
/// secret. kInvalidArgument says why it can't be done.
Status begin_rotation(SiteList* list, std::string_view secret, uint64_t wall_ms);
/// The second step. kInvalidArgument: none has begun, or a site that it names would be locked out.
Status finish_rotation(SiteList* list, uint64_t wall_ms);

/// The text without white space, control characters and bytes above ASCII. That undoes a BOM and UTF-16.
std::string visible_ascii(std::string_view text);

}  // namespace syntropy
