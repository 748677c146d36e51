#include "server/cluster/machines/machine_report.h"

#include <utility>

namespace syntropy {

MachineReport report_machines(MachineLayout layout, TimeMs now) {
  MachineReport report{.layout = std::move(layout), .at = now};
  report.plan = plan_placement(report.layout);
  const PlacementStep& step = report.plan.step;
  const MachineLayout::Node* const actor = step.kind == PlacementStep::Kind::kDrop
                                               ? &report.layout.find_shard(step.shard)->primary()
                                               : report.layout.find_node(step.node);
  if (actor == nullptr) return report;
  report.rows = actor->fact.rows;
  report.error = actor->fact.error;
  return report;
}

}  // namespace syntropy
