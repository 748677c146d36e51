// BudgetScope: while it lives, one budget pays for all that a tick and its thread do.
//
// Thread safety: as the tick.
#pragma once

#include "storage/base/request_budget.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

class BudgetScope {
 public:
  /// Both must outlive this. A null `budget`: nobody pays, as for the node's own work.
  BudgetScope(Tick& tick, RequestBudget* budget)
      : thread_(budget), rows_(tick.store().rows(), budget) {}

 private:
  RequestBudget::Scope thread_;
  TickRows::Charging rows_;
};

}  // namespace syntropy
