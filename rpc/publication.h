// Publication: what a client published, on its way to the other nodes (server/services/clients/pubsub.h). Like every
// message of the bus it may be lost, and a node that is cut off misses it.
//
// Thread safety: free functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

/// Type of its frame, beside those of rpc/codec.h. Part of the wire format.
inline constexpr uint8_t kPublicationType = 48;
/// The same for messages about users and options, of server/cluster/settings/settings_exchange.h.
inline constexpr uint8_t kUsersType = 49;
/// Of membership/formation/declaration.h, and of witness.h and succession.h in server/cluster.
inline constexpr uint8_t kDeclarationType = 50;
inline constexpr uint8_t kWitnessMarkType = 51;
inline constexpr uint8_t kWitnessAckType = 52;
inline constexpr uint8_t kSuccessionType = 53;
/// Of server/sites/cluster_home.h. Only nodes that read FormatLevel::kSites get it.
inline constexpr uint8_t kSitesType = 54;

struct Publication {
  std::string channel;
  std::string message;
  bool to_shard = false;  // SPUBLISH
};

std::string encode_publication(const Publication& publication);
/// kCorruption: it isn't one.
Result<Publication> decode_publication(std::string_view payload);

}  // namespace syntropy
