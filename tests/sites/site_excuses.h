// The excuses of the simulation of sites: each case in which it accepts less than "all sites have all durable
// writes, and show whole transactions". Each cites the sentence of the manual that allows it, and a test checks
// that the sentence is there. A check is waived only through SiteWorld::excuse(), which counts the use.
//
// Thread safety: constants.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace syntropy::testing {

enum class SiteExcuse : uint8_t {
  kLargeComparison,   // half of the pair of keys shows, in a run with a low limit for comparisons
  kRetiredWrite,      // a write of a site that is retired by now needn't have arrived
  kRetiredPieces,     // a long string that such a site has written lacks pieces
  kLostWithOldCopy,   // a node's writes between the copy of its folder and the start from it
  kBackdatedWrite,    // no mark covers an old copy's write that is dated before its lost clock
  kUncommittedToken,  // the token of a write that was never acknowledged, from a replaced primary
  kLostWithOnlyCopy,  // the writes on a lost disk that come after the log of the recovered survivor
};

struct CitedExcuse {
  std::string_view name;
  std::string_view page;      // below the root of the source
  std::string_view sentence;  // on one line of that page
};

/// In the order of SiteExcuse.
inline constexpr auto kSiteExcuses = std::to_array<CitedExcuse>({
    {"large comparison", "docs/internals/sites.md",
     "A reader can see a part of a transaction in three cases: while a "
     "[comparison](#how-it-works) brings more than 4 MiB"},
    {"write of a retired site", "docs/sites.md",
     "The group lacks the writes that the retired site had not delivered, until that site "
     "rejoins."},
    {"pieces of a retired site", "docs/sites.md",
     "A long string that it was sending at that moment may be unreadable until you write it "
     "again."},
    {"write lost with an old copy", "docs/sites.md",
     "It has lost the writes that it had not delivered."},
    {"backdated write", "docs/internals/sites.md",
     "Nor can an old copy tell that its clock was set back, so its first writes may be dated below "
     "a watermark."},
    {"uncommitted token", "docs/internals/sites.md",
     "It covers the writes of a primary that is replaced only if its successor had them"},
    {"write lost with the only copy", "docs/guarantees.md",
     "A shard with a witness loses the disk of one data node while the other one is away or "
     "behind."},
});

/// For each excuse, in how many runs it was used.
using SiteExcuseCounts = std::array<uint64_t, kSiteExcuses.size()>;

}  // namespace syntropy::testing
