// Places on the earth as scores of a sorted set, in Redis' format: 26 bits each of longitude and latitude,
// interleaved, the longitude's first. So a cell of the grid is one range of scores.
//
// Check: 13.361389 E, 38.115556 N has the score 3479099956230698.
//
// Thread safety: pure functions and values.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace syntropy {

struct GeoPoint {
  double longitude = 0;  // degrees, -180 .. 180
  double latitude = 0;   // degrees, -85.05112878 .. 85.05112878

  bool is_valid() const;
};

/// `point` is valid.
double geo_score(GeoPoint point);
/// The middle of the score's cell.
GeoPoint geo_point(double score);
/// The usual geohash, of 11 characters.
std::string geohash_text(GeoPoint point);
/// Metres on a sphere.
double geo_distance(GeoPoint a, GeoPoint b);

/// A circle, a box or a polygon.
struct GeoArea {
  /// Its edges are straight on a map of longitudes and latitudes. There are at least three vertices.
  static GeoArea polygon(std::vector<GeoPoint> vertices);

  GeoPoint center;
  bool is_box = false;
  double half_width = 0;  // metres; of a circle both are the radius
  double half_height = 0;
  std::vector<GeoPoint> vertices = {};  // empty unless it is a polygon

  /// From the center; nullopt: the point is outside.
  std::optional<double> distance_to(GeoPoint point) const;
  /// Ranges of scores that cover it, ascending: each from `first` on, below `second`.
  std::vector<std::pair<double, double>> cover() const;
};

}  // namespace syntropy
