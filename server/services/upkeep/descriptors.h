// Who gets how many of the file descriptors that the process may have: the store has one for each
// open table file and closes those that it hasn't read lately (storage/engine/descriptor_pool.h), a client
// has one, and the rest (listeners, the cluster's bus, logs) needs some.
//
// The shares are set at the start, before the store is opened, and never change: however many
// clients come, the store can open its files.
//
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/config/config.h"

namespace syntropy {

struct DescriptorNeeds {
  uint64_t tables = 0;      // table files that the store has at the start
  int max_open_files = -1;  // as the option: -1 is all of them
  uint64_t max_clients = 0;
};

struct DescriptorShares {
  uint64_t clients = 0;     // so many may be connected; can be more than were asked for
  int max_open_files = -1;  // for the store; -1: all, because there is room for many times as many
};

/// Divides `limit` descriptors. Clients get what they ask for if that leaves enough to the store;
/// if not, the store gets up to half.
DescriptorShares share_descriptors(uint64_t limit, const DescriptorNeeds& needs);

/// Before the store is opened: raises the process' limit as far as the system allows, and shares it
/// out. Where clients get fewer than 'maxclients', that is lowered in `config`, and the log says
/// so.
DescriptorShares settle_descriptors(Config* config);

/// `why` something failed; where it was for want of descriptors, with how many there may be and how
/// to get more.
std::string with_descriptor_limit(std::string_view why);

}  // namespace syntropy
