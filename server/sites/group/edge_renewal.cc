#include "server/sites/group/edge_renewal.h"

#include <fmt/format.h>

#include <algorithm>

#include "server/sites/group/group_secret.h"
#include "server/sites/group/invitation.h"
#include "storage/merge/sites/edge_scope.h"
#include "storage/merge/sites/site_rows.h"

namespace syntropy {
namespace {

Status check_keeps_writes(const Site& edge, const KeyScope& next) {
  for (const std::string& prefix : edge.scope.writes) {
    if (next.may_write(prefix)) continue;
    return Status::invalid_argument(
        fmt::format("the edge '{}' may hold writes to '{}' that its hub lacks: keep that prefix, "
                    "or retire the edge "
                    "and let it rejoin",
                    edge.name, printable(prefix)));
  }
  return {};
}

Status not_standalone(const Site& edge) {
  return Status::invalid_argument(
      fmt::format("the edge '{}' is not one node that has joined: retire it, and invite it with "
                  "the new prefixes",
                  edge.name));
}

Status change_scope(Tick& tick, const SiteList& present, const KeyScope& after) {
  const Site& own = present.own();
  if (Status kept = check_keeps_writes(own, after); !kept.ok()) return kept;
  const uint32_t databases = std::min(own.databases, present.find(own.hub)->databases);
  const auto in_the_way = change_edge_scope(tick, own.scope, after, databases);
  if (!in_the_way.ok()) return in_the_way.status();
  const std::optional<std::string>& key = *in_the_way;
  if (!key) return {};
  return Status::invalid_argument(
      fmt::format("the edge '{}' has a key of its own under a new prefix: delete or rename '{}'",
                  own.name, printable(*key)));
}

}  // namespace

Status rescope_edge(SiteList* list, std::string_view name, const KeyScope& scope,
                    uint64_t wall_ms) {
  const Result<const Site*> found = find_other_site(*list, name);
  if (!found.ok()) return found.status();
  Site& edge = *list->find((*found)->id);
  if (edge.hub != list->self || edge.is_retired())
    return Status::invalid_argument(fmt::format("'{}' is no edge of this site", name));
  if (!edge.is_standalone) return not_standalone(edge);
  Status checked = check_scope(scope);
  if (checked.ok()) checked = check_keeps_writes(edge, scope);
  if (!checked.ok() || edge.scope == scope) return checked;
  edge.scope = scope;
  edge.scoped_ms = std::max(wall_ms, edge.scoped_ms + 1);
  return {};
}

std::optional<LinkRefusal> check_renewal(const SiteList& list, const Site& claimed) {
  const Site& edge = *list.find(claimed.id);
  if (claimed.scoped_ms > edge.scoped_ms)
    return LinkRefusal{RefusalKind::kLater, "a shard of the hub has not heard of the new prefixes"};
  if (claimed.scoped_ms == edge.scoped_ms && claimed.scope == edge.scope &&
      claimed.secret_check == newest_secret_check(list)) {
    return std::nullopt;
  }
  return LinkRefusal{RefusalKind::kOutdated,
                     "the edge has yet to take a new key or new prefixes",
                     {},
                     encode_site_list(list_for_guest(list, edge))};
}

Status take_renewal(Tick& tick, const SiteList& present, std::string_view renewal, bool is_alone,
                    uint64_t wall_ms) {
  const Result<SiteList> given = decode_site_list(renewal);
  if (!given.ok() || given->self != present.self || given->keys.size() != 1)
    return Status::invalid_argument("the hub has sent an ill-formed renewal");
  const Site& entry = given->own();
  SiteList next = present;
  Site& own = *next.find(next.self);
  if (given->keys != next.keys) {
    next.keys = given->keys;
    next.keyed_ms = std::max(wall_ms, next.keyed_ms + 1);
    own.secret_check = entry.secret_check;
    own.secret_ms = next.keyed_ms;
  }
  // Two shards of the hub may send theirs in any order.
  if (entry.scoped_ms >= own.scoped_ms &&
      std::tie(entry.scoped_ms, entry.scope) != std::tie(own.scoped_ms, own.scope)) {
    const Status changed =
        is_alone ? change_scope(tick, present, entry.scope) : not_standalone(own);
    if (!changed.ok()) return changed;
    own.scope = entry.scope;
    own.scoped_ms = entry.scoped_ms;
  }
  return next == present ? Status() : write_site_list(tick, next);
}

}  // namespace syntropy
