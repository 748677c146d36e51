// Commands on sorted sets whose scores are places on the earth.
#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "server/commands/sorted_sets/geo_query.h"
#include "server/commands/sorted_sets/scores.h"
#include "storage/types/element_budget.h"

namespace syntropy {
namespace {

void geoadd_command(Call& call) {
  AddRules rules;
  bool counts_changes = false;
  size_t at = 2;
  while (at < call.argc() && set_flag(call.args[at], {{"nx", &rules.only_new},
                                                      {"xx", &rules.only_present},
                                                      {"ch", &counts_changes}})) {
    ++at;
  }
  const size_t rest = call.argc() - at;
  if (rest == 0 || rest % 3 != 0 || (rules.only_new && rules.only_present))
    return reply_syntax_error(call);
  std::vector<ScoredMember> members;
  for (; at < call.argc(); at += 3) {
    const std::optional<GeoPoint> point = point_argument(call, at);
    if (!point) return;
    members.push_back({geo_score(*point), call.args[at + 2]});
  }
  add_scored(call, members, rules, counts_changes);
}

void reply_distance(Call& call, double distance) {
  call.reply.bulk(fmt::format("{:.4f}", distance));
}

void reply_point(Call& call, std::optional<double> score) {
  if (!score) return call.reply.null_array();
  const GeoPoint point = geo_point(*score);
  call.reply.array(2);
  LongDoubleText text;
  for (const double degrees : {point.longitude, point.latitude})
    call.reply.double_text(format_long_double(degrees, &text));
}

void reply_geohash(Call& call, std::optional<double> score) {
  if (!score) return call.reply.null();
  call.reply.bulk(geohash_text(geo_point(*score)));
}

template <void (*kReply)(Call&, std::optional<double>)>
void locate_command(Call& call) {
  const SortedSet set(call.tick, call.db(), call.args[1]);
  if (!check_type(call, set)) return;
  call.reply.array(call.argc() - 2);
  for (const std::string_view member : call.args.subspan(2)) kReply(call, set.score_of(member));
}

void geodist_command(Call& call) {
  if (call.argc() > 5) return reply_syntax_error(call);
  const std::optional<double> unit = call.argc() == 5 ? unit_argument(call, 4) : 1.0;
  const SortedSet set(call.tick, call.db(), call.args[1]);
  if (!unit || !check_type(call, set)) return;
  const std::optional<double> from = set.score_of(call.args[2]);
  const std::optional<double> to = set.score_of(call.args[3]);
  if (!from || !to) return call.reply.null();
  reply_distance(call, geo_distance(geo_point(*from), geo_point(*to)) / *unit);
}

struct Nearby {
  std::string member;
  double score;
  double distance;  // in the query's unit
};

std::vector<Nearby> find_nearby(const SortedSet& set, const GeoQuery& query) {
  std::vector<Nearby> found;
  const auto look = [&](std::string_view member, std::string_view encoded) {
    if (query.any && found.size() == query.count) return false;
    const double score = decode_score(encoded);
    const std::optional<double> metres = query.area.distance_to(geo_point(score));
    if (!metres) return true;
    found.push_back({std::string(member), score, *metres / query.unit});
    return take_element_copy(member.size());
  };
  for (const auto& [from, to] : query.area.cover())
    set.walk({set.count_below(from, false), set.count_below(to, false)}, false, look);
  std::stable_sort(found.begin(), found.end(), [&](const Nearby& a, const Nearby& b) {
    return a.distance * query.order < b.distance * query.order;
  });
  found.resize(std::min<uint64_t>(found.size(), query.count));
  return found;
}

void search_area(Call& call, GeoForm form) {
  const bool is_store = form == GeoForm::kSearchStore;
  const SortedSet set(call.tick, call.db(), call.args[is_store ? 2 : 1]);
  if (!check_type(call, set)) return;
  const std::optional<GeoQuery> query = parse_geo_query(call, form, set);
  if (!query) return;
  const std::vector<Nearby> found = find_nearby(set, *query);
  if (query->destination) {
    const auto fill = [&](ElementWriter& writer) {
      for (const Nearby& one : found)
        writer.put(one.member, encode_score(query->stores_distance ? one.distance : one.score));
    };
    return store_scored(call, *query->destination, is_store ? "geosearchstore" : "georadiusstore",
                        fill);
  }
  const size_t extras =
      size_t{query->with_distance} + size_t{query->with_hash} + size_t{query->with_point};
  call.reply.array(found.size());
  for (const Nearby& one : found) {
    if (extras != 0) call.reply.array(1 + extras);
    call.reply.bulk(one.member);
    if (query->with_distance) reply_distance(call, one.distance);
    if (query->with_hash) call.reply.integer(static_cast<int64_t>(one.score));
    if (query->with_point) reply_point(call, one.score);
  }
}

template <GeoForm kForm>
void search_command(Call& call) {
  search_area(call, kForm);
}

bool georadius_keys(std::span<const std::string_view> args, std::vector<size_t>* indexes) {
  *indexes = {1};
  for (size_t i = 5; i + 1 < args.size(); ++i) {
    if (equals_ignoring_case(args[i], "store") || equals_ignoring_case(args[i], "storedist"))
      *indexes = {1, ++i};
  }
  return args.size() > 1;
}

constexpr CommandSpec kGeoCommands[] = {
    {.name = "geoadd",
     .arity = -5,
     .flags = kWrite | kDenyOom,
     .keys = {1, 1, 1, "RW update"},
     .handler = geoadd_command,
     .prefetch = Prefetch::kLastNamed,
     .since = "3.2.0",
     .summary = "Adds members with their coordinates.",
     .complexity = "O(log N) for each member.",
     .syntax = "key [NX|XX] [CH] longitude latitude member [longitude latitude member ...]"},
    {.name = "geodist",
     .arity = -4,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = geodist_command,
     .since = "3.2.0",
     .summary = "Returns the distance between two members.",
     .complexity = "O(1)",
     .syntax = "key member1 member2 [M|KM|FT|MI]"},
    {.name = "geohash",
     .arity = -2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = locate_command<reply_geohash>,
     .since = "3.2.0",
     .summary = "Returns the geohashes of members.",
     .complexity = "O(1) for each member.",
     .syntax = "key [member [member ...]]"},
    {.name = "geopos",
     .arity = -2,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = locate_command<reply_point>,
     .since = "3.2.0",
     .summary = "Returns the coordinates of members.",
     .complexity = "O(1) for each member.",
     .syntax = "key [member [member ...]]"},
    {.name = "georadius",
     .arity = -6,
     .flags = kWrite | kDenyOom | kMovableKeys | kSpools,
     .keys = {1, 1, 1, "RO access"},
     .handler = search_command<GeoForm::kRadius>,
     .since = "3.2.0",
     .summary = "Returns or stores the members around a point.",
     .complexity = "O(log N + M) for M members near the area.",
     .syntax = "key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] "
               "[ASC|DESC] [COUNT count [ANY]] [STORE key] [STOREDIST key]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`GEOSEARCH`",
     .find_keys = georadius_keys},
    {.name = "georadius_ro",
     .arity = -6,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = search_command<GeoForm::kRadius>,
     .since = "3.2.10",
     .summary = "Returns the members around a point.",
     .complexity = "O(log N + M) for M members near the area.",
     .syntax = "key longitude latitude radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] "
               "[ASC|DESC] [COUNT count [ANY]]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`GEOSEARCH`"},
    {.name = "georadiusbymember",
     .arity = -5,
     .flags = kWrite | kDenyOom | kMovableKeys | kSpools,
     .keys = {1, 1, 1, "RO access"},
     .handler = search_command<GeoForm::kRadiusByMember>,
     .since = "3.2.0",
     .summary = "Returns or stores the members around a member.",
     .complexity = "O(log N + M) for M members near the area.",
     .syntax = "key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [ASC|DESC] [COUNT "
               "count [ANY]] [STORE key] [STOREDIST key]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`GEOSEARCH`",
     .find_keys = georadius_keys},
    {.name = "georadiusbymember_ro",
     .arity = -5,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = search_command<GeoForm::kRadiusByMember>,
     .since = "3.2.10",
     .summary = "Returns the members around a member.",
     .complexity = "O(log N + M) for M members near the area.",
     .syntax = "key member radius <M|KM|FT|MI> [WITHCOORD] [WITHDIST] [WITHHASH] [ASC|DESC] [COUNT "
               "count [ANY]]",
     .deprecated_since = "6.2.0",
     .replaced_by = "`GEOSEARCH`"},
    {.name = "geosearch",
     .arity = -7,
     .flags = kReadOnly,
     .keys = {1, 1, 1, "RO access"},
     .handler = search_command<GeoForm::kSearch>,
     .since = "6.2.0",
     .summary = "Returns the members in a circle, a box or a polygon.",
     .complexity = "O(log N + M) for M members near the area.",
     .syntax = "key [FROMMEMBER member|FROMLONLAT longitude latitude] <BYRADIUS radius "
               "<M|KM|FT|MI>|BYBOX width height <M|KM|FT|MI>|BYPOLYGON count longitude latitude "
               "[longitude latitude ...]> [ASC|DESC] [COUNT count [ANY]] "
               "[WITHCOORD] [WITHDIST] [WITHHASH]"},
    {.name = "geosearchstore",
     .arity = -8,
     .flags = kWrite | kDenyOom | kSpools,
     .keys = {1, 2, 1, "OW update|RO access"},
     .handler = search_command<GeoForm::kSearchStore>,
     .since = "6.2.0",
     .summary = "Stores what GEOSEARCH would return.",
     .complexity = "O(log N + M) for M members near the area.",
     .syntax =
         "destination source [FROMMEMBER member|FROMLONLAT longitude latitude] <BYRADIUS radius "
         "<M|KM|FT|MI>|BYBOX width height <M|KM|FT|MI>|BYPOLYGON count longitude latitude "
         "[longitude latitude ...]> [ASC|DESC] [COUNT count [ANY]] [STOREDIST]"},
};

}  // namespace

std::span<const CommandSpec> geo_commands() { return kGeoCommands; }

}  // namespace syntropy
