// What an action of the dashboard will do, step by step. Planning changes nothing.
//
// Thread safety: values and pure functions.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "server/cluster/cluster_plan.h"
#include "server/services/health/info_fields.h"

namespace syntropy {

struct ActionStep {
  enum class Kind : uint8_t {
    kTell,      // sends `words` once
    kInsist,    // sends them until they are accepted
    kMove,      // sends them and waits for the end of the move
    kFailover,  // sends them and waits until `node` is a primary
    kSnapshot,  // sends them and waits for the snapshot
    kJoin,      // gives `node` the secret, runs `words` here, and waits until it knows the cluster
    kFollow,    // as kInsist, and waits until `node` has copied the primary that they name last
    kCopyFunctions,  // from this node to `node`
  };

  Kind kind = Kind::kTell;
  ClusterMember node;
  std::vector<std::string> words;
  std::string text;  // a sentence for people
};

struct ActionPlan {
  std::vector<ActionStep> steps;  // none: there is nothing to do
  std::string confirm = {};       // if not empty, the user must type it
};

struct ActionInput {
  const InfoFields& fields;  // of the request
  const std::vector<ClusterMember>& members;
  const AskMember& ask;
};

struct ActionKind {
  std::string_view name;
  std::string_view rights;  // the commands that the user must be allowed, for missing_right()
  Result<ActionPlan> (*plan)(const ActionInput&);  // errors are for people
  bool exclusive = false;                          // only one such action runs at a time
  bool needs_cluster = true;
};

std::span<const ActionKind> action_kinds();

}  // namespace syntropy
