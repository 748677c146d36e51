// Reads at a replica, as after READONLY. They wait for the replay as the server's do, and they fill the replica's
// row cache, which stays if it is promoted.
//
//   current   a read that is told so sees all that the replica had acknowledged to its primary, as after WAIT
//   cached    the row that a reader gets is the one that the replay has left in the store
//
// Thread safety: none.
#pragma once

#include <string>

#include "tests/simulation/world.h"

namespace syntropy::testing {

/// Reads the key at each replica of the shard that has its slot.
void read_at_replicas(World& world, const std::string& key);

}  // namespace syntropy::testing
