#include "server/sites/link_terms.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "server/sites/group/invitation.h"
#include "storage/row/row.h"

namespace syntropy {
namespace {

// The rows that `from` sends to `to`.
RowFilter filter_between(const Site& from, const Site& to, const SlotRanges& slots) {
  RowFilter filter{slots, std::min(from.databases, to.databases)};
  if (from.is_edge()) {
    filter.slots = slots.intersection(from.scope.write_slots());
    filter.prefixes = from.scope.writes;
  } else if (to.is_edge()) {
    std::vector<std::string> prefixes = to.scope.reads;
    prefixes.insert(prefixes.end(), to.scope.writes.begin(), to.scope.writes.end());
    filter.prefixes = std::move(prefixes);
  }
  return filter;
}

// An edge holds back purging only where it writes, so elsewhere it may be far behind.
bool is_old_copy(const Site& site, const SiteMarks& marks, const SiteMarks& of_peer,
                 const SlotRanges& slots) {
  const SlotRanges behind =
      proven_marks(marks).below(of_peer.watermark).intersection(slots).difference(marks.unloaded());
  return site.is_edge() ? behind.intersects(site.scope.write_slots()) : !behind.empty();
}

// A site without core peers raises its marks by its own clock. If a core site comes that has copied its
// rows already, it has forgotten that site, and those marks prove nothing.
bool has_run_ahead_alone(const LinkTerms& terms, const SiteList& list, const SiteMarks& own) {
  if (terms.has_edge() || !std::ranges::all_of(list.peers(), &Site::is_edge)) return false;
  const SlotRanges loaded = terms.slots.difference(terms.peer_marks.unloaded());
  return proven_marks(terms.peer_marks).below(proven_marks(own)).intersects(loaded);
}

// The peer has joined through a site that this one retired before it heard of the peer.
bool was_left_behind(const LinkTerms& terms, const SiteList& list) {
  const auto is_retired_core = [](const Site& site) {
    return !site.is_edge() && site.is_retired();
  };
  return list.find(terms.peer.id) == nullptr && std::ranges::any_of(list.sites, is_retired_core);
}

// Neither has slots to give, or each would wait for the other to finish loading before it sends.
bool are_both_loading(const LinkTerms& terms, const SiteMarks& own) {
  const SlotRanges here = own.unloaded().intersection(terms.slots);
  const SlotRanges there = terms.peer_marks.unloaded().intersection(terms.slots);
  return here.intersection(there).contains(terms.slots) ||
         (!here.difference(there).empty() && !there.difference(here).empty());
}

LinkRefusal invalid(std::string text) { return {RefusalKind::kInvalid, std::move(text)}; }

std::optional<LinkRefusal> check_standing(const SiteList& list, const Site& claimed) {
  const Site& own = list.own();
  const Site* const known = list.find(claimed.id);
  if (claimed.is_edge() && known == nullptr)
    return invalid(fmt::format("the site '{}' has no edge '{}'", own.name, claimed.name));
  if (own.is_edge() && claimed.id != own.hub)
    return invalid(fmt::format("the site '{}' is not the hub of '{}'", claimed.name, own.name));
  if (known != nullptr && known->nonce != 0 && known->nonce != claimed.nonce) {
    return invalid(fmt::format(
        "the invitation of '{}' was used by another store: ask for a new one", known->name));
  }
  if (known != nullptr && known->is_retired()) {
    return LinkRefusal{RefusalKind::kRetired,
                       fmt::format("the site '{}' was retired: it serves alone until "
                                   "'syntropy site rejoin'",
                                   known->name)};
  }
  if (own.is_retired() && claimed.hub != own.id)
    return invalid(fmt::format("the site '{}' was retired", own.name));
  if (known != nullptr && known->is_paused) {
    return LinkRefusal{
        RefusalKind::kPaused,
        fmt::format("the site '{}' has paused its link with '{}'", own.name, known->name)};
  }
  return std::nullopt;
}

}  // namespace

bool RowFilter::admits(std::string_view row_key) const {
  if (!slots.contains(load_be<uint16_t>(row_key.data())) || database_of_row(row_key) >= databases)
    return false;
  if (!prefixes) return true;
  const std::string_view key = decode_row_key(row_key)->key;
  return std::ranges::any_of(*prefixes,
                             [key](const std::string& prefix) { return key.starts_with(prefix); });
}

LinkTerms make_link_terms(const Site& own, const Site& peer, const LinkHello& hello,
                          const SlotRanges& slots, const LineageId& lineage) {
  return {own,
          peer,
          slots,
          lineage,
          hello.marks.only(slots),
          filter_between(own, peer, slots),
          filter_between(peer, own, slots)};
}

SlotRanges shared_slots(const Site& own, const Site& peer) {
  if (own.is_edge()) return own.scope.read_slots();
  return peer.is_edge() ? peer.scope.read_slots() : SlotRanges::all();
}

bool dials(const Site& own, const Site& peer) {
  if (own.is_edge() || peer.is_edge()) return own.is_edge();
  return std::tie(own.number, own.id) > std::tie(peer.number, peer.id);
}

std::string list_for_peer(const SiteList& list, const Site& peer) {
  SiteList shown{.self = list.self, .flushed = list.flushed};
  for (const Site& site : list.sites) {
    const bool is_between_cores = !peer.is_edge() && !list.own().is_edge() && !site.is_edge();
    if (site.id == list.self || is_between_cores) shown.join(site, /*is_own_view=*/false);
  }
  return encode_site_list(shown);
}

std::optional<LinkRefusal> check_clocks(const Site& own, uint64_t own_ms, const Site& peer,
                                        uint64_t peer_ms, uint64_t max_drift_ms) {
  const uint64_t drift_ms = std::max(own_ms, peer_ms) - std::min(own_ms, peer_ms);
  if (drift_ms <= max_drift_ms) return std::nullopt;
  const bool is_ahead = own_ms > peer_ms;
  return LinkRefusal{
      RefusalKind::kClock,
      fmt::format("the clock of '{}' is {} s ahead of that of '{}': set the one that is wrong",
                  is_ahead ? own.name : peer.name, drift_ms / 1000,
                  is_ahead ? peer.name : own.name)};
}

std::optional<LinkRefusal> admit_site(SiteList* list, const LinkHello& hello, uint64_t wall_ms,
                                      uint64_t max_drift_ms) {
  const Site& own = list->own();
  if (hello.version == 0) return invalid("the two sites have no version of links in common");
  if (hello.to != own.id || hello.from == own.id)
    return invalid(fmt::format("the address leads to another site, '{}'", own.name));
  const Result<SiteList> theirs = decode_site_list(hello.list);
  if (!theirs.ok()) return invalid(std::string(theirs.status().message()));
  const Site& claimed = theirs->own();
  if (claimed.id != hello.from || claimed.is_edge() != is_edge_id(claimed.id) || claimed.nonce == 0)
    return invalid(fmt::format("the site '{}' is not what its key says", claimed.name));
  if (auto refusal = check_standing(*list, claimed)) return refusal;
  if (auto refusal = check_clocks(own, wall_ms, claimed, hello.wall_ms, max_drift_ms))
    return refusal;
  if (!claimed.is_edge()) {
    list->join(*theirs);
    return std::nullopt;
  }
  Site& edge = *list->find(claimed.id);
  if (claimed.secret_check != edge.secret_check &&
      claimed.secret_check == newest_secret_check(*list)) {
    edge.secret_check = claimed.secret_check;
    edge.secret_ms = std::max(wall_ms, edge.secret_ms + 1);
  }
  if (edge.is_active()) return std::nullopt;
  edge.is_standalone = claimed.is_standalone;
  edge.standing = SiteStanding::kActive;
  edge.nonce = claimed.nonce;
  edge.databases = claimed.databases;
  edge.seen_ms = wall_ms;
  return std::nullopt;
}

std::optional<LinkRefusal> check_marks(const LinkTerms& terms, const SiteList& list,
                                       const SiteMarks& own) {
  const bool is_ahead = has_run_ahead_alone(terms, list, own);
  const bool is_own_old = is_old_copy(terms.own, own, terms.peer_marks, terms.slots) ||
                          (is_ahead && !was_left_behind(terms, list));
  if (is_own_old || is_ahead || is_old_copy(terms.peer, terms.peer_marks, own, terms.slots)) {
    return LinkRefusal{RefusalKind::kOldCopy,
                       fmt::format("the site '{}' has come from an old copy, and would bring back "
                                   "deleted keys: retire it, and run 'syntropy site rejoin' there",
                                   is_own_old ? terms.own.name : terms.peer.name)};
  }
  // An edge compares only once, so its hub must have all rows by then.
  const bool has_too_little =
      terms.peer.is_edge() ? own.unloaded().intersects(terms.slots) : are_both_loading(terms, own);
  if (has_too_little)
    return LinkRefusal{RefusalKind::kLater,
                       fmt::format("the site '{}' is still loading", terms.own.name)};
  return std::nullopt;
}

}  // namespace syntropy
