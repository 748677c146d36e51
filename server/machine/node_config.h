// The options of a machine's nodes, made from those of its front.
//
// Each node has a *number*. Its folder is `nodes/NUMBER`, and each of its ports is the front's plus that number.
//
// Thread safety: pure functions; they look at the file system to locate files.
#pragma once

#include <string>
#include <vector>

#include "membership/base/facts.h"
#include "server/config/config.h"
#include "server/config/config_store.h"

namespace syntropy {

/// What a node must know of its front.
struct FrontIdentity {
  NodeId id;
  AddressFact address;  // an empty host: the front doesn't know it yet

  bool operator==(const FrontIdentity&) const = default;
};

/// The numbers within `machine-ports`, ascending, without those at which two ports would meet.
std::vector<unsigned> node_numbers(const Config& front);

/// kInvalidArgument: the machine has too few ports or too little memory for its nodes. `memory_bytes`: that
/// the machine may use.
Status check_node_shares(const Config& front, uint64_t memory_bytes);

std::string node_folder(const Config& front, unsigned number);
Config node_config(const Config& front, const FrontIdentity& identity, unsigned number);

/// What a running node must be told. The options that all nodes share are left out, because the nodes
/// exchange those themselves.
std::vector<ConfigStore::Pair> changed_node_options(const Config& before, const Config& now);

}  // namespace syntropy
