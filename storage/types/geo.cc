#include "storage/types/geo.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <numbers>
#include <set>
#include <utility>

namespace syntropy {
namespace {

constexpr int kBits = 26;
constexpr double kCells = 1 << kBits;  // in each direction
constexpr double kMostLongitude = 180;
constexpr double kMostLatitude = 85.05112878;
constexpr double kEarthRadius = 6372797.560856;  // metres, as Redis has it
constexpr double kDegree = std::numbers::pi / 180;

// A coordinate of exactly `most` is in a cell of its own, beyond the grid.
int64_t cell_of(double degrees, double most) {
  return static_cast<int64_t>(std::floor((degrees + most) / (2 * most) * kCells));
}

uint64_t interleave(int64_t column, int64_t row) {
  uint64_t bits = 0;
  for (int bit = kBits; bit >= 0; --bit)
    bits = (bits << 2) | static_cast<uint64_t>(((column >> bit) & 1) * 2 + ((row >> bit) & 1));
  return bits;
}

// Of the cell whose number is every second bit.
double middle_of(uint64_t bits, double most) {
  double cell = 0;
  for (int bit = 62; bit >= 0; bit -= 2) cell = 2 * cell + static_cast<double>((bits >> bit) & 1);
  const auto edge = [most](double number) { return number / kCells * (2 * most) - most; };
  return std::clamp((edge(cell) + edge(cell + 1)) / 2, -most, most);
}

// How many degrees of longitude the area may reach from its center, up to that latitude.
double reach_east(const GeoArea& area, double latitude) {
  const double angle = std::min(area.half_width / kEarthRadius, std::numbers::pi);
  const double sine = std::sin(angle / 2) / std::cos(latitude * kDegree);
  return sine >= 1 ? kMostLongitude : 2 * std::asin(sine) / kDegree;
}

// In degrees.
struct GeoBounds {
  double west, east, south, north;
};

GeoBounds bounds_of(const GeoArea& area) {
  if (!area.vertices.empty()) {
    const auto [west, east] = std::ranges::minmax(area.vertices, {}, &GeoPoint::longitude);
    const auto [south, north] = std::ranges::minmax(area.vertices, {}, &GeoPoint::latitude);
    return {west.longitude, east.longitude, south.latitude, north.latitude};
  }
  const double reach = area.half_height / kEarthRadius / kDegree;
  const double south = std::max(area.center.latitude - reach, -kMostLatitude);
  const double north = std::min(area.center.latitude + reach, kMostLatitude);
  const double east = reach_east(area, std::max(-south, north));
  return {area.center.longitude - east, area.center.longitude + east, south, north};
}

// A ray from a point inside crosses an odd number of edges.
bool encloses(const std::vector<GeoPoint>& vertices, GeoPoint point) {
  bool is_inside = false;
  GeoPoint from = vertices.back();
  for (const GeoPoint to : vertices) {
    if ((from.latitude > point.latitude) != (to.latitude > point.latitude)) {
      const double share = (point.latitude - to.latitude) / (from.latitude - to.latitude);
      is_inside ^= point.longitude < to.longitude + share * (from.longitude - to.longitude);
    }
    from = to;
  }
  return is_inside;
}

}  // namespace

bool GeoPoint::is_valid() const {
  return std::abs(longitude) <= kMostLongitude && std::abs(latitude) <= kMostLatitude;
}

double geo_score(GeoPoint point) {
  return static_cast<double>(
      interleave(cell_of(point.longitude, kMostLongitude), cell_of(point.latitude, kMostLatitude)));
}

GeoPoint geo_point(double score) {
  const auto bits = static_cast<uint64_t>(static_cast<int64_t>(std::clamp(score, -0x1p62, 0x1p62)));
  return {middle_of(bits >> 1, kMostLongitude), middle_of(bits, kMostLatitude)};
}

std::string geohash_text(GeoPoint point) {
  const uint64_t bits =
      interleave(cell_of(point.longitude, kMostLongitude), cell_of(point.latitude, 90));
  std::string text;
  for (int shift = 2 * kBits - 5; shift >= 0; shift -= 5)
    text.push_back("0123456789bcdefghjkmnpqrstuvwxyz"[(bits >> shift) % 32]);
  return text + '0';
}

// The haversine formula.
double geo_distance(GeoPoint a, GeoPoint b) {
  const double north = b.latitude * kDegree - a.latitude * kDegree;
  const double across = std::sin((b.longitude * kDegree - a.longitude * kDegree) / 2);
  if (across == 0) return kEarthRadius * std::abs(north);
  const double along = std::sin(north / 2);
  const double haversine = along * along + std::cos(a.latitude * kDegree) *
                                               std::cos(b.latitude * kDegree) * across * across;
  return 2 * kEarthRadius * std::asin(std::sqrt(std::min(haversine, 1.0)));
}

// Its center is the mean of the vertices in space, as in Valkey.
GeoArea GeoArea::polygon(std::vector<GeoPoint> vertices) {
  double x = 0;
  double y = 0;
  double z = 0;
  for (const auto [longitude, latitude] : vertices) {
    x += std::cos(latitude * kDegree) * std::cos(longitude * kDegree);
    y += std::cos(latitude * kDegree) * std::sin(longitude * kDegree);
    z += std::sin(latitude * kDegree);
  }
  return {.center = {std::atan2(y, x) / kDegree, std::atan2(z, std::hypot(x, y)) / kDegree},
          .vertices = std::move(vertices)};
}

std::optional<double> GeoArea::distance_to(GeoPoint point) const {
  if (!vertices.empty())
    return encloses(vertices, point) ? std::optional(geo_distance(center, point)) : std::nullopt;
  const GeoPoint corner{center.longitude, point.latitude};
  if (is_box &&
      (geo_distance(center, corner) > half_height || geo_distance(point, corner) > half_width))
    return std::nullopt;
  const double distance = geo_distance(center, point);
  return is_box || distance <= half_width ? std::optional(distance) : std::nullopt;
}

std::vector<std::pair<double, double>> GeoArea::cover() const {
  constexpr int64_t kMostCells = 12;
  const auto [west, east, south, north] = bounds_of(*this);
  int64_t left = cell_of(west, kMostLongitude);
  int64_t right = cell_of(east, kMostLongitude);
  int64_t bottom = cell_of(south, kMostLatitude);
  int64_t top = cell_of(north, kMostLatitude);
  int coarser = 0;
  for (; (right - left + 1) * (top - bottom + 1) > kMostCells; ++coarser) {
    for (int64_t* edge : {&left, &right, &bottom, &top}) *edge >>= 1;
  }
  const int64_t columns = int64_t{1} << (kBits - coarser);
  std::set<uint64_t> cells;
  for (int64_t row = bottom; row <= top; ++row) {
    for (int64_t column = left; column <= right; ++column) {
      const int64_t wrapped = (column + columns) % columns;
      cells.insert(interleave(wrapped, row));
      if (wrapped == 0) cells.insert(interleave(columns, row));
    }
  }
  std::vector<std::pair<double, double>> ranges;
  ranges.reserve(cells.size());
  for (const uint64_t cell : cells)
    ranges.emplace_back(cell << (2 * coarser), (cell + 1) << (2 * coarser));
  return ranges;
}

}  // namespace syntropy
