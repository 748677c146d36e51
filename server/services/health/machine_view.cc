#include "server/services/health/machine_view.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace syntropy {
namespace {

std::string step_progress(const InfoFields& fields) {
  constexpr int64_t kLongStallS = 10;
  std::vector<std::string> parts;
  if (const int64_t rows = field_number(fields, "step_rows"); rows != 0)
    parts.push_back(fmt::format("{} rows so far", rows));
  if (const int64_t seconds = field_number(fields, "step_seconds"); seconds >= kLongStallS)
    parts.push_back(fmt::format("no progress for {} s", seconds));
  if (std::string error = field_text(fields, "step_error"); !error.empty())
    parts.push_back(std::move(error));
  return fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace

MachineView MachineView::read(std::string_view text) {
  const InfoFields fields = parse_info(text);
  MachineView view;
  for (size_t i = 0; fields.contains(fmt::format("machine{}", i)); ++i)
    view.machines.push_back(parse_info_parts(field_text(fields, fmt::format("machine{}", i))));
  view.without = parse_info_parts(field_text(fields, "machine" + field_text(fields, "without")));
  std::ranges::sort(view.machines, {},
                    [](const InfoFields& machine) { return field_text(machine, "address"); });
  view.is_paused = field_number(fields, "paused") != 0;
  view.step = field_text(fields, "step");
  view.stalled_s = field_number(fields, "step_seconds");
  view.progress = step_progress(fields);
  for (size_t i = 0; fields.contains(fmt::format("next{}", i)); ++i)
    view.next_steps.push_back(field_text(fields, fmt::format("next{}", i)));
  view.has_more_steps = field_number(fields, "more_steps") != 0;
  view.obstacle = field_text(fields, "obstacle");
  return view;
}

const InfoFields* MachineView::find(std::string_view id) const {
  const auto found = std::ranges::find(
      machines, id, [](const InfoFields& machine) { return field_text(machine, "id"); });
  return found != machines.end() ? &*found : nullptr;
}

}  // namespace syntropy
