// The arguments of the GEO commands. Functions reply with the error themselves when they return nothing.
//
// Thread safety: as handlers.
#pragma once

#include <optional>
#include <string_view>

#include "server/execution/command.h"
#include "storage/types/geo.h"
#include "storage/types/sorted_set.h"

namespace syntropy {

/// "longitude latitude"
std::optional<GeoPoint> point_argument(Call& call, size_t at);
/// The metres of a unit.
std::optional<double> unit_argument(Call& call, size_t at);

enum class GeoForm : uint8_t { kRadius, kRadiusByMember, kSearch, kSearchStore };

struct GeoQuery {
  GeoArea area;
  double unit = 1;  // metres
  bool with_distance = false;
  bool with_hash = false;
  bool with_point = false;
  int order = 0;  // by distance: 1 ascending, -1 descending, 0 none
  uint64_t count = UINT64_MAX;
  bool any = false;  // the first that are found, not the nearest
  std::optional<std::string_view> destination;
  bool stores_distance = false;
};

std::optional<GeoQuery> parse_geo_query(Call& call, GeoForm form, const SortedSet& set);

}  // namespace syntropy
