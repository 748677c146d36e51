#include "server/commands/sorted_sets/geo_query.h"

#include <string>
#include <utility>
#include <vector>

#include "server/commands/common/arguments.h"

namespace syntropy {
namespace {

// Functions return false after replying with an error.
class GeoQueryParser {
 public:
  GeoQueryParser(Call& call, GeoForm form, const SortedSet& set)
      : call_(call), form_(form), set_(set) {}

  std::optional<GeoQuery> parse() {
    bool good = true;
    if (form_ == GeoForm::kRadius) good = from_point() && by_radius();
    if (form_ == GeoForm::kRadiusByMember && set_.size() != 0) good = from_member() && by_radius();
    if (form_ == GeoForm::kRadiusByMember) at_ = 5;
    if (form_ == GeoForm::kSearchStore) {
      query_.destination = call_.args[1];
      ++at_;
    }
    while (good && at_ < call_.argc()) good = option();
    if (!good || !is_complete()) return std::nullopt;
    if (query_.order == 0 && query_.count != UINT64_MAX && !query_.any) query_.order = 1;
    return query_;
  }

 private:
  bool fail(std::string_view error) {
    call_.reply.error(error);
    return false;
  }

  bool searches() const { return form_ == GeoForm::kSearch || form_ == GeoForm::kSearchStore; }

  // Whether the word just taken is that one, with so many values behind it.
  bool was(std::string_view name, size_t values = 0) const {
    return at_ + values <= call_.argc() && equals_ignoring_case(call_.args[at_ - 1], name);
  }

  bool option() {
    if (set_flag(call_.args[at_++], {{"withdist", &query_.with_distance},
                                     {"withhash", &query_.with_hash},
                                     {"withcoord", &query_.with_point},
                                     {"any", &query_.any}}))
      return true;
    if (was("count", 1)) return count();
    const bool may_store = !searches() && (call_.spec.flags & kWrite) != 0;
    if (was("asc") || was("desc")) {
      query_.order = was("asc") ? 1 : -1;
    } else if (may_store && (was("store", 1) || was("storedist", 1))) {
      query_.stores_distance = was("storedist");
      query_.destination = call_.args[at_++];
    } else if (form_ == GeoForm::kSearchStore && was("storedist")) {
      query_.stores_distance = true;
    } else {
      return searches() ? area_option() : fail(kSyntaxError);
    }
    return true;
  }

  bool area_option() {
    const bool has_area = has_point_ || has_member_ || has_radius_ || query_.area.is_box;
    if (has_polygon()) return fail(kSyntaxError);
    if (was("bypolygon", 3) && !has_area) return by_polygon();
    if (was("frommember", 1) && !has_point_) return from_member();
    if (was("fromlonlat", 2) && !has_member_) return from_point();
    if (was("byradius", 2) && !query_.area.is_box) return by_radius();
    if (was("bybox", 3) && !has_radius_) return by_box();
    return fail(kSyntaxError);
  }

  bool count() {
    const std::optional<int64_t> count = int64_argument(call_, at_++);
    query_.count = static_cast<uint64_t>(count.value_or(0));
    return count && (*count > 0 || fail("ERR COUNT must be > 0"));
  }

  bool from_point() {
    const std::optional<GeoPoint> point = point_argument(call_, std::exchange(at_, at_ + 2));
    query_.area.center = point.value_or(GeoPoint{});
    has_point_ = true;
    return point.has_value();
  }

  bool from_member() {
    const std::optional<double> score = set_.score_of(call_.args[at_++]);
    query_.area.center = geo_point(score.value_or(0));
    has_member_ = true;
    return score || set_.size() == 0 || fail("ERR could not decode requested zset member");
  }

  bool by_radius() {
    const std::optional<double> radius = parse_double(call_.args[at_++]);
    if (!radius) return fail("ERR need numeric radius");
    if (*radius < 0) return fail("ERR radius cannot be negative");
    has_radius_ = true;
    return in_unit(*radius, *radius);
  }

  bool by_box() {
    const std::optional<double> width = parse_double(call_.args[at_++]);
    const std::optional<double> height = parse_double(call_.args[at_++]);
    if (!width || !height)
      return fail(width ? "ERR need numeric height" : "ERR need numeric width");
    if (*width < 0 || *height < 0) return fail("ERR height or width cannot be negative");
    query_.area.is_box = true;
    return in_unit(*width / 2, *height / 2);
  }

  bool has_polygon() const { return !query_.area.vertices.empty(); }

  bool by_polygon() {
    // Each member near the polygon is compared with each edge.
    constexpr int64_t kMaxVertices = 100'000;
    const std::optional<int64_t> count = parse_int64(call_.args[at_++]);
    if (!count) return fail("ERR invalid number of vertices");
    if (*count < 3 || static_cast<uint64_t>(*count) > (call_.argc() - at_) / 2)
      return fail("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
    if (*count > kMaxVertices) return fail("ERR a polygon may have at most 100000 vertices");
    std::vector<GeoPoint> vertices;
    while (std::ssize(vertices) < *count) {
      const std::optional<GeoPoint> point = point_argument(call_, std::exchange(at_, at_ + 2));
      if (!point) return false;
      vertices.push_back(*point);
    }
    query_.area = GeoArea::polygon(std::move(vertices));
    return true;
  }

  bool in_unit(double half_width, double half_height) {
    query_.unit = unit_argument(call_, at_++).value_or(0);
    query_.area.half_width = half_width * query_.unit;
    query_.area.half_height = half_height * query_.unit;
    return query_.unit != 0;
  }

  bool is_complete() {
    const std::string name(call_.args[0]);
    if (query_.destination && (query_.with_distance || query_.with_hash || query_.with_point)) {
      return fail(std::string(searches() ? "ERR GEOSEARCHSTORE" : "ERR STORE option in GEORADIUS") +
                  " is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
    }
    const bool needs_center = searches() && !has_polygon();
    if (needs_center && !has_point_ && !has_member_)
      return fail("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + name);
    if (needs_center && !has_radius_ && !query_.area.is_box)
      return fail("ERR exactly one of BYRADIUS and BYBOX can be specified for " + name);
    return !query_.any || query_.count != UINT64_MAX ||
           fail("ERR the ANY argument requires COUNT argument");
  }

  Call& call_;
  const GeoForm form_;
  const SortedSet& set_;
  GeoQuery query_;
  size_t at_ = 2;  // the next argument
  bool has_point_ = false;
  bool has_member_ = false;
  bool has_radius_ = false;
};

}  // namespace

std::optional<GeoPoint> point_argument(Call& call, size_t at) {
  const std::optional<double> longitude = parse_double(call.args[at]);
  const std::optional<double> latitude = parse_double(call.args[at + 1]);
  if (!longitude || !latitude) return refuse(call, kNotFloat);
  const GeoPoint point{*longitude, *latitude};
  if (point.is_valid()) return point;
  return refuse(call, "ERR invalid longitude,latitude pair " + std::to_string(*longitude) + "," +
                          std::to_string(*latitude));
}

std::optional<double> unit_argument(Call& call, size_t at) {
  constexpr std::pair<std::string_view, double> kUnits[] = {
      {"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};
  for (const auto& [name, metres] : kUnits) {
    if (equals_ignoring_case(call.args[at], name)) return metres;
  }
  return refuse(call, "ERR unsupported unit provided. please use M, KM, FT, MI");
}

std::optional<GeoQuery> parse_geo_query(Call& call, GeoForm form, const SortedSet& set) {
  return GeoQueryParser(call, form, set).parse();
}

}  // namespace syntropy
