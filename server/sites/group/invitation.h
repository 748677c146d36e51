// How sites come into a group and leave it: ids and invitations. The keys are in group_secret.h.
//
// An invitation is the list with which the new site begins (storage/row/sites/site_list.h):
//
//   invitation := "syntropy-invitation-1:" hex(list check:u64)        check: XXH3-64 of the list
//
// Thread safety: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/sites/group/group_secret.h"
#include "storage/base/random.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {

/// "host:port", or "[host]:port". Unset: the text is neither.
std::optional<PeerAddress> parse_site_address(std::string_view text);

/// What a store brings into a group.
struct SiteFacts {
  uint32_t databases = 1;
  uint64_t wall_ms = 0;
  std::string address = {};  // of this node; empty if it only dials
  bool is_standalone = false;
};

/// The list of a new group. `secret` is random. kInvalidArgument: that is no name.
Result<SiteList> found_group(std::string_view name, std::string secret, const SiteFacts& facts,
                             Random& random);

/// kInvalidArgument: an edge can't have these prefixes.
Status check_scope(const KeyScope& scope);
/// What that site of the list may know of it, with its keys.
SiteList list_for_guest(const SiteList& list, const Site& guest);
/// The Unix time above which a shard writes, whose clock has come to `clock`. Its marks promise no more.
/// That is later than the date if the date was set back, or if another site's date is ahead.
uint64_t invitation_date_ms(HlcStamp clock, uint64_t wall_ms);
/// Adds an invited site to the list, and returns its invitation. With a scope, it is an edge of this site.
/// kInvalidArgument or kAlreadyExists say why that can't be.
/// With `awaited_ms`, from invitation_date_ms(), an edge is awaited (Site::is_awaited_edge()). The hub
/// must have histories then, and must have loaded, because it takes its watermark from its source.
Result<std::string> invite_site(SiteList* list, std::string_view name,
                                const std::optional<KeyScope>& scope, Random& random,
                                uint64_t awaited_ms = 0);

/// The site of that name, which is not the list's own. kInvalidArgument: there is none.
Result<const Site*> find_other_site(const SiteList& list, std::string_view name);
/// kInvalidArgument: there is no such site, or this one may not retire it. `is_loading`: this site has yet to
/// copy a peer. It would lose its source, and then serve without the group's keys.
Status retire_site(SiteList* list, std::string_view name, bool is_loading);
/// Pauses or resumes the link with that site, or with all that aren't retired. Errors as find_other_site().
Status pause_sites(SiteList* list, std::optional<std::string_view> name, bool is_paused,
                   uint64_t wall_ms);

/// The list in an invitation. White space and other encodings of the text don't matter. kInvalidArgument:
/// it is no invitation, or is damaged.
Result<SiteList> read_invitation(std::string_view text);
/// Each shard of a hub goes on purging until it hears of an awaited edge. The result is the invitation with
/// which the edge writes only above that time. `heard_ms`: the latest invitation_date_ms() of
/// all shards, once they have heard.
std::string postdate_invitation(SiteList given, uint64_t heard_ms);
/// Makes the list of an invitation that of a store which uses it.
void accept_invitation(SiteList* list, const SiteFacts& facts, Random& random);

}  // namespace syntropy
