// What each shard of a linked site stores about its group (docs/sites.md): the list of sites, and its
// marks. Both are strings beside the libraries (storage/row/library_row.h), so replicas get them through
// the log. A primary joins them with those of other nodes, so no entry and no stamp is ever lost.
//
//   name  := 00 "sites"
//   list  := format:u8=1 self:u64 keys:texts keyed_ms:varint authority:text flushed:varint n:varint site*n
//   site  := id:u64 name:text hub:u64 number:varint standing:u8 nonce:u64 databases:varint standalone:u8
//            scoped_ms:varint reads:texts writes:texts addressed_ms:varint addresses:texts
//            secret_ms:varint secret_check:u64 seen_ms:varint paused_ms:varint paused:u8    ascending by id
//   texts := n:varint text*n                text as in storage/base/text_coding.h
//
//   name  := 00 "marks"
//   marks := format:u8=1 has watermark 01       stamps as in storage/base/slot_stamps.h
//
// Marks that a site has stored before it wrote histories (history.h) lack the last byte, and mean the same.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/slot_stamps.h"
#include "storage/base/status.h"

namespace syntropy {

/// Random; 0 is no site.
using SiteId = uint64_t;

inline constexpr size_t kMaxCoreSites = 16;  // that aren't retired
inline constexpr size_t kMaxSiteNameBytes = 64;
inline constexpr size_t kMaxSitePrefixes = 16;  // of each kind, for one edge
inline constexpr size_t kMaxSiteAddresses = 32;
inline constexpr size_t kMaxSiteKeys = 4;
inline constexpr size_t kMaxSiteTextBytes = 256;  // of a prefix, an address or a key
inline constexpr size_t kMaxSiteListBytes = size_t{768} << 10;

/// 1 to kMaxSiteNameBytes letters, digits, '-', '_' or '.'.
bool is_site_name(std::string_view name);

/// The keys that an edge shares with its hub, by their prefixes. It also reads what it writes.
struct KeyScope {
  std::vector<std::string> reads;
  std::vector<std::string> writes;

  bool may_read(std::string_view key) const;
  bool may_write(std::string_view key) const;
  /// Where such keys can be. A prefix without a whole hash tag has keys in all slots.
  SlotRanges read_slots() const;
  SlotRanges write_slots() const;

  auto operator<=>(const KeyScope&) const = default;
};

/// A site only moves down this list.
enum class SiteStanding : uint8_t {
  kInvited = 0,  // it has never linked
  kActive = 1,   // a peer has let it in
  kRetired = 2,  // it is refused for good
};

struct Site {
  static constexpr uint32_t kAwaitedEdge = 1;

  SiteId id = 0;
  std::string name = {};
  SiteId hub = 0;  // 0: it is a core site
  /// Of a core site; the founder has 0. Of two core sites, the one with the greater number dials.
  /// Of an edge, kAwaitedEdge or 0.
  uint32_t number = 0;
  SiteStanding standing = SiteStanding::kInvited;
  uint64_t nonce = 0;          // drawn by the store that has used the invitation; 0: none has
  uint32_t databases = 0;      // that it had then
  bool is_standalone = false;  // and it was one node, without a cluster
  KeyScope scope = {};         // of an edge
  uint64_t scoped_ms = 0;      // Unix time at which its hub has changed `scope`; 0: it has not
  uint64_t addressed_ms = 0;   // Unix time at which `addresses` were set
  std::vector<std::string> addresses = {};  // "host:port" of a core site's nodes
  uint64_t secret_check = 0;  // names the newest secret that it has, or that its key is made of
  uint64_t secret_ms = 0;     // Unix time at which it got that; 0: with its invitation

  // What the list's own site says about that one. Other sites don't take it over.
  uint64_t seen_ms = 0;    // Unix time at which an edge was invited or linked; renewed now and then
  uint64_t paused_ms = 0;  // Unix time at which `is_paused` was set
  bool is_paused = false;

  bool is_edge() const { return hub != 0; }
  /// Whether its hub holds back the watermark for it from the invitation on. So it may write before it links.
  bool is_awaited_edge() const { return is_edge() && number == kAwaitedEdge; }
  bool is_active() const { return standing == SiteStanding::kActive; }
  bool is_retired() const { return standing == SiteStanding::kRetired; }
  bool operator==(const Site&) const = default;
};

/// A core site lists all core sites, and its own edges. An edge lists itself and its hub.
struct SiteList {
  SiteId self = 0;  // `sites` has it
  /// At a core site the group's secret, and the next ones during a rotation. At an edge its own key.
  std::vector<std::string> keys = {};
  std::string authority = {};  // the certificate that a peer's must be signed with (PEM); or empty
  HlcStamp flushed =
      0;  // no shard of the founder has a later flush; an awaited edge's invitation is as old
  std::vector<Site> sites = {};
  uint64_t keyed_ms = 0;  // Unix time at which `keys` were changed; 0: never

  /// Null if there is none.
  const Site* find(SiteId id) const;
  Site* find(SiteId id);
  const Site& own() const { return *find(self); }
  /// The site of that name; one that isn't retired comes first. Null if there is none.
  const Site* named(std::string_view name) const;
  /// The active sites that this one links with. A retired site keeps only its edges.
  std::vector<const Site*> peers() const;
  bool is_peer(const Site& site) const;
  /// Whether that is an awaited edge of this site which has yet to link.
  bool awaits(const Site& site) const {
    return site.is_awaited_edge() && site.hub == self && site.standing == SiteStanding::kInvited;
  }
  /// Whether this site has two core peers or more. It then holds rows that it doesn't send to one of
  /// them, because the other one does.
  bool has_third_core() const;
  /// A hash of which core sites are active, and at an edge of its scope. Marks count only while it stays
  /// equal, and only between core sites at which it is.
  uint64_t digest() const;

  /// Adds the site, or joins it with its entry. If two stores have used one invitation, the site is retired.
  void join(const Site& site, bool is_own_view);
  /// Takes all that a node of the same site knows, or the core sites that another core site knows.
  void join(const SiteList& other);

  bool operator==(const SiteList&) const = default;
};

std::string encode_site_list(const SiteList& list);
/// kCorruption if the bytes are not exactly one list within the limits above.
Result<SiteList> decode_site_list(std::string_view bytes);

struct SiteMarks {
  /// Stamp of `has` for a slot whose rows are here, and for which no mark has come yet.
  static constexpr HlcStamp kLoaded = 1;

  /// This shard holds all sites' writes up to these stamps. 0: the slot's rows have yet to be copied.
  SlotStamps has;
  /// All nodes of all sites hold them. Dead rows up to these stamps may be purged.
  SlotStamps watermark;

  SlotRanges unloaded() const { return has.below(SlotStamps(kLoaded)); }
  SiteMarks only(const SlotRanges& slots) const { return {has.only(slots), watermark.only(slots)}; }
  void raise(const SiteMarks& other) {
    has.raise(other.has);
    watermark.raise(other.watermark);
  }
  bool operator==(const SiteMarks&) const = default;
};

std::string encode_site_marks(const SiteMarks& marks);
/// kCorruption if the bytes are not exactly that, or a stamp is no time.
Result<SiteMarks> decode_site_marks(std::string_view bytes);

const std::string& site_list_row_key();
const std::string& site_marks_row_key();
inline bool is_site_row(std::string_view row_key) {
  return row_key == site_list_row_key() || row_key == site_marks_row_key();
}

}  // namespace syntropy
