#include "server/sites/group/invitation.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <charconv>
#include <set>

#include "membership/base/facts.h"

namespace syntropy {
namespace {

constexpr std::string_view kInvitationPrefix = "syntropy-invitation-1:";

SiteId draw_site_id(bool is_edge, Random& random) {
  constexpr uint64_t kNeverZero = 2;
  return ((random.next() | kNeverZero) & ~uint64_t{1}) | (is_edge ? 1 : 0);
}

Status check_site_name(std::string_view name) {
  if (is_site_name(name)) return {};
  return Status::invalid_argument("a site's name has 1 to 64 letters, digits, '-', '_' or '.'");
}

// Above all numbers so far, and unlike those of the present sites modulo kMaxCoreSites.
Result<uint32_t> next_site_number(const SiteList& list) {
  uint32_t number = 0;
  std::set<uint32_t> taken;
  for (const Site& site : list.sites) {
    if (!site.is_edge()) number = std::max(number, site.number + 1);
    if (!site.is_edge() && !site.is_retired()) taken.insert(site.number % kMaxCoreSites);
  }
  if (taken.size() == kMaxCoreSites)
    return Status::invalid_argument(
        "a group has at most 16 core sites: retire one, or invite an edge");
  while (taken.contains(number % kMaxCoreSites)) ++number;
  return number;
}

std::string invitation_text(const SiteList& given) {
  std::string bytes = encode_site_list(given);
  put_fixed64_le(&bytes, XXH3_64bits(bytes.data(), bytes.size()));
  const std::vector<unsigned char> numbers(bytes.begin(), bytes.end());
  return fmt::format("{}{:02x}", kInvitationPrefix, fmt::join(numbers, ""));
}

}  // namespace

Status check_scope(const KeyScope& scope) {
  if (scope.reads.empty() && scope.writes.empty())
    return Status::invalid_argument("an edge needs a prefix to read or to write");
  const auto is_long = [](const std::string& prefix) { return prefix.size() > kMaxSiteTextBytes; };
  for (const std::vector<std::string>* const prefixes : {&scope.reads, &scope.writes}) {
    if (prefixes->size() <= kMaxSitePrefixes && std::ranges::none_of(*prefixes, is_long)) continue;
    return Status::invalid_argument(
        "an edge has at most 16 prefixes to read and 16 to write, of 256 bytes each");
  }
  return {};
}

SiteList list_for_guest(const SiteList& list, const Site& guest) {
  SiteList given{guest.id, list.keys, list.authority, list.flushed};
  if (guest.is_edge()) given.keys = {key_for_edge(list, guest.id)};
  for (const Site& site : list.sites) {
    const bool is_told =
        site.id == guest.id || (guest.is_edge() ? site.id == list.self : !site.is_edge());
    if (is_told) given.join(site, /*is_own_view=*/false);
  }
  given.find(guest.id)->secret_check = newest_secret_check(list);
  if (guest.is_awaited_edge()) given.find(guest.id)->seen_ms = guest.seen_ms;
  return given;
}

std::optional<PeerAddress> parse_site_address(std::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  uint16_t port = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data() + colon + 1, end, port);
  std::string_view host = text.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return std::nullopt;
  }
  if (error != std::errc() || stop != end || port == 0 || host.empty() || !valid_host(host))
    return std::nullopt;
  return PeerAddress{std::string(host), port};
}

Result<SiteList> found_group(std::string_view name, std::string secret, const SiteFacts& facts,
                             Random& random) {
  if (Status checked = check_site_name(name); !checked.ok()) return checked;
  SiteList list{draw_site_id(/*is_edge=*/false, random), {std::move(secret)}};
  list.sites.push_back({list.self, std::string(name)});
  list.sites.back().secret_check = newest_secret_check(list);
  accept_invitation(&list, facts, random);
  return list;
}

uint64_t invitation_date_ms(HlcStamp clock, uint64_t wall_ms) {
  return std::max(wall_ms, hlc_ms(clock));
}

Result<std::string> invite_site(SiteList* list, std::string_view name,
                                const std::optional<KeyScope>& scope, Random& random,
                                uint64_t awaited_ms) {
  if (list->own().is_edge())
    return Status::invalid_argument("an edge invites no sites: ask its hub");
  if (list->own().is_retired()) return Status::invalid_argument("this site was retired");
  Status checked = check_site_name(name);
  if (checked.ok() && scope) checked = check_scope(*scope);
  if (!checked.ok()) return checked;
  if (const Site* const other = list->named(name); other != nullptr && !other->is_retired())
    return Status::already_exists(
        fmt::format("there is a site '{}' already: retire it first", name));
  const Result<uint32_t> number = scope ? 0 : next_site_number(*list);
  if (!number.ok()) return number.status();
  Site guest{draw_site_id(scope.has_value(), random), std::string(name), scope ? list->self : 0,
             *number};
  guest.scope = scope.value_or(KeyScope());
  if (scope && awaited_ms != 0) {
    guest.number = Site::kAwaitedEdge;
    guest.seen_ms = awaited_ms;
  }
  guest.secret_check = newest_secret_check(*list);
  list->join(guest, /*is_own_view=*/true);
  return invitation_text(list_for_guest(*list, guest));
}

Result<const Site*> find_other_site(const SiteList& list, std::string_view name) {
  if (Status checked = check_site_name(name); !checked.ok()) return checked;
  const Site* const site = list.named(name);
  if (site == nullptr)
    return Status::invalid_argument(
        fmt::format("the site '{}' knows no site '{}'", list.own().name, name));
  if (site->id != list.self) return site;
  return Status::invalid_argument(fmt::format("'{}' is this site: name another one", name));
}

Status retire_site(SiteList* list, std::string_view name, bool is_loading) {
  const Result<const Site*> site = find_other_site(*list, name);
  if (!site.ok()) return site.status();
  if (list->own().is_edge())
    return Status::invalid_argument("an edge retires no sites: ask its hub");
  if (list->own().is_retired() && !(*site)->is_edge())
    return Status::invalid_argument("this site was retired");
  if (is_loading) {
    return Status::invalid_argument(
        "this site is still loading, as far as this node has heard: try later or at another site, "
        "or force it and do without the keys that are missing");
  }
  list->find((*site)->id)->standing = SiteStanding::kRetired;
  return {};
}

Status pause_sites(SiteList* list, std::optional<std::string_view> name, bool is_paused,
                   uint64_t wall_ms) {
  const Result<const Site*> named = name ? find_other_site(*list, *name) : nullptr;
  if (!named.ok()) return named.status();
  for (Site& site : list->sites) {
    const bool is_meant = name ? &site == *named : site.id != list->self && !site.is_retired();
    if (!is_meant || site.is_paused == is_paused) continue;
    site.is_paused = is_paused;
    site.paused_ms = std::max(wall_ms, site.paused_ms + 1);
  }
  return {};
}

Result<SiteList> read_invitation(std::string_view text) {
  const std::string plain = visible_ascii(text.substr(0, 8 * kMaxSiteListBytes));
  if (!plain.starts_with(kInvitationPrefix)) {
    return Status::invalid_argument(
        "that is no invitation: give what 'syntropy site invite' has printed");
  }
  const Status damaged =
      Status::invalid_argument("the invitation is damaged or cut off: copy it again");
  std::string bytes;
  for (size_t at = kInvitationPrefix.size(); at < plain.size(); at += 2) {
    uint8_t byte = 0;
    const char* const first = plain.data() + at;
    if (at + 2 > plain.size() || std::from_chars(first, first + 2, byte, 16).ptr != first + 2)
      return damaged;
    bytes.push_back(static_cast<char>(byte));
  }
  if (bytes.size() < sizeof(uint64_t)) return damaged;
  const size_t size = bytes.size() - sizeof(uint64_t);
  if (load_le<uint64_t>(bytes.data() + size) != XXH3_64bits(bytes.data(), size)) return damaged;
  Result<SiteList> list = decode_site_list({bytes.data(), size});
  if (!list.ok()) return Status::invalid_argument(std::string(list.status().message()));
  return list->keys.empty() ||
                 list->find(list->own().is_edge() ? list->own().hub : list->self) == nullptr
             ? damaged
             : list;
}

std::string postdate_invitation(SiteList given, uint64_t heard_ms) {
  // A round of marks that was under way may still end without the edge.
  constexpr uint64_t kRoundMs = 200;
  Site& guest = *given.find(given.self);
  assert(guest.is_awaited_edge());
  guest.seen_ms = std::max(guest.seen_ms, heard_ms + kRoundMs);
  return invitation_text(given);
}

void accept_invitation(SiteList* list, const SiteFacts& facts, Random& random) {
  Site& own = *list->find(list->self);
  own.standing = SiteStanding::kActive;
  own.nonce = random.next() | 1;
  own.databases = facts.databases;
  own.is_standalone = facts.is_standalone;
  own.addressed_ms = facts.wall_ms;
  if (!own.is_awaited_edge()) own.seen_ms = facts.wall_ms;  // its hub waits from that time on
  if (!facts.address.empty()) own.addresses = {facts.address};
}

}  // namespace syntropy
