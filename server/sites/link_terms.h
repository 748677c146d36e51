// LinkTerms: what both sides of a link have agreed on, as one of them sees it. And the rules by which a
// primary lets a link in.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/sites/link_message.h"
#include "storage/base/lineage_id.h"

namespace syntropy {

/// The rows that one half of a link carries.
struct RowFilter {
  SlotRanges slots;
  uint32_t databases = 0;                                 // those below this number
  std::optional<std::vector<std::string>> prefixes = {};  // unset: all keys

  /// `row_key` is well-formed.
  bool admits(std::string_view row_key) const;
};

struct LinkTerms {
  Site own;
  Site peer;
  SlotRanges slots;
  LineageId lineage;     // of this node's log; the link ends with it
  SiteMarks peer_marks;  // as in its hello
  RowFilter outgoing;
  RowFilter incoming;
  bool has_third_core = false;  // SiteList::has_third_core(), if the peer is a core site
  WriterId peer_writer = 0;  // as in its LinkFollow, which comes before its rows; 0: none has come

  bool has_edge() const { return own.is_edge() || peer.is_edge(); }
};

LinkTerms make_link_terms(const Site& own, const Site& peer, const LinkHello& hello,
                          const SlotRanges& slots, const LineageId& lineage);

/// The slots that the two sites share.
SlotRanges shared_slots(const Site& own, const Site& peer);
/// Whether `own` opens the links between the two.
bool dials(const Site& own, const Site& peer);

/// LinkHello::list for that peer.
std::string list_for_peer(const SiteList& list, const Site& peer);

/// Unset: the two dates are close enough. Both are Unix times.
std::optional<LinkRefusal> check_clocks(const Site& own, uint64_t own_ms, const Site& peer,
                                        uint64_t peer_ms, uint64_t max_drift_ms);

/// Whether the sender of the hello may link at all. If so, `list` takes what the sender may tell of
/// sites, and has the sender as active. Otherwise `list` stays as it is.
std::optional<LinkRefusal> admit_site(SiteList* list, const LinkHello& hello, uint64_t wall_ms,
                                      uint64_t max_drift_ms);

/// Refuses the link if one of the two has come from an old copy, or if neither has rows to give.
/// `list`: this site's, before admit_site().
std::optional<LinkRefusal> check_marks(const LinkTerms& terms, const SiteList& list,
                                       const SiteMarks& own);

}  // namespace syntropy
