// The actions of the dashboard: each reads the fields of a request, and plans an operation.
//
// Thread safety: values and pure functions.
#pragma once

#include <span>
#include <string>

#include "server/admin/operations.h"
#include "server/services/health/info_fields.h"

namespace syntropy {

struct ActionPlan {
  OperationSteps steps;      // none: there is nothing to do
  std::string confirm = {};  // if not empty, the user must type it
};

struct ActionInput {
  const InfoFields& fields;  // of the request
  const ClusterMembers& members;
  NodeCaller& nodes;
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
