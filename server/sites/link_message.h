// What two primaries of different sites say to each other. One connection is a *link*. It has two
// *halves*, one for each direction of the rows, and each half is led by its receiver:
//
//   dialer ── LinkHello ──> other site ── LinkHello or LinkRefusal ──> dialer
//
//   receiver ── LinkFollow ──> sender          from this point of the log, or by a comparison
//            <── LinkStart ──
//            ── LinkAsk ──>  <── LinkAnswer ── ...  ── LinkCompared ──>      only in a comparison
//            <── LinkRows, LinkMark ── ...     ── LinkAck ──>
//            <── LinkRestart ──                the sender's log no longer reaches
//
// LinkPublish, LinkUses, LinkLost and LinkLeave belong to neither half, and are sent at most once.
//
// A receiver begins a new *round* with each LinkFollow. Messages of earlier rounds are ignored.
//
//   message := index:u8 field*     the index in LinkMessage, and the fields in their order here
//   field   := varint for a number or a flag | bytes:varint bytes for a text | n:varint field*n for a list
//
// Slots, stamps and log points have the forms of their own headers. Later versions may append fields.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "server/sites/site_mark.h"
#include "storage/base/format_level.h"
#include "storage/base/log_point.h"
#include "storage/merge/sites/site_merger.h"
#include "storage/row/sites/site_list.h"

namespace syntropy {

/// Purpose of the streams between sites (rpc/transport.h).
inline constexpr uint8_t kSiteStream = 8;
/// The newest version of this conversation. A link uses the lower of its two sides'.
inline constexpr uint64_t kLinkVersion = 1;

/// Which node of a site leads which slots.
struct SlotAddress {
  SlotRanges slots;
  std::string address;  // "host:port"

  bool operator==(const SlotAddress&) const = default;
};

struct LinkHello {
  uint64_t version = kLinkVersion;
  SiteId from = 0;
  SiteId to = 0;
  uint64_t wall_ms = 0;
  SlotRanges slots = {};  // that the dialer wants linked; in the answer, those that are
  SiteMarks marks = {};   // as stored, for those slots
  std::string list =
      {};  // the sender's own entry and, between core sites, all others; without the key
  std::vector<SlotAddress> owners = {};
};

/// Numbers are part of the wire format.
enum class RefusalKind : uint8_t {
  kElsewhere = 0,  // this node leads none of the slots
  kLater = 1,      // a site is still copying from another one
  kPaused = 2,
  kClock = 3,
  kOldCopy = 4,
  kRetired = 5,   // the site that gets the refusal
  kInvalid = 6,   // the invitation, the version, or rows that the site may not send
  kOutdated = 7,  // the edge must take LinkRefusal::renewal
};

struct LinkRefusal {
  RefusalKind kind = RefusalKind::kInvalid;
  std::string text = {};  // for operators at both sites
  std::vector<SlotAddress> owners = {};
  std::string renewal = {};  // edge_renewal.h
};

struct LinkFollow {
  uint64_t round = 0;
  std::optional<LogPoint> from = {};  // unset: compare
  bool is_check = false;              // the other half is to compare as well
  /// The receiver has all writes of this writer above that stamp, because they are its own.
  WriterId writer = 0;
  HlcStamp clock = 0;
};

struct LinkStart {
  uint64_t round = 0;
  LogPoint point = {};  // where LinkRows begin
  bool compares = false;
  HlcStamp clock = 0;    // the sender's at that point; 0 unless it compares
  SiteMarks marks = {};  // the sender's at that point; empty unless it compares
};

/// Requests of merkle/reconcile_message.h.
struct LinkAsk {
  uint64_t round = 0;
  std::vector<std::string> requests = {};
};

/// The replies to the oldest LinkAsk without an answer.
struct LinkAnswer {
  uint64_t round = 0;
  std::vector<std::string> replies = {};
};

struct LinkCompared {
  uint64_t round = 0;
  uint64_t differences = 0;  // rows that the receiver lacked
};

/// The rows of whole commits, as the LogShipper makes them. The receiver merges them in one commit.
struct LinkRows {
  uint64_t round = 0;
  uint64_t offset = 0;  // of the sender's log, behind those commits
  HlcStamp clock = 0;   // all of the sender's own writes up to it have been sent; 0: not known
  uint64_t poll = 0;    // all that the sender had when that LinkPing came has been sent
  uint64_t wall_ms = 0;
  std::vector<SiteRow> rows = {};
  uint64_t epoch = 0;   // LedSlots::epoch when `clock` was read
  WriterId writer = 0;  // the sender's then
};

struct LinkMark {
  uint64_t round = 0;
  SiteMark mark = {};
};

/// Counts the LinkStart, and the LinkRows that have rows.
struct LinkAck {
  uint64_t round = 0;
  uint64_t merged = 0;
  uint64_t held = 0;    // as safely as the receiver's shard holds a client's write
  uint64_t offset = 0;  // of the sender's log, from which the receiver would resume
};

struct LinkRestart {
  uint64_t round = 0;
};

/// The heartbeat. Each side sends one as soon as the link is let in.
struct LinkPing {
  uint64_t wall_ms = 0;
  uint64_t poll = 0;  // not 0: send LinkRows with it, also without rows
  /// What all nodes of the sender's shard read. If it is below kMinSiteFormatLevel, the peer is refused, and
  /// the later fields are not decoded. It is decoded as 0 if the message ends before it.
  FormatLevel level = kFormatLevel;
  /// Only version 1.1.0 reads these two. They tell it that the whole group reads and writes histories.
  FormatLevel edge_level = kFormatLevel;
  bool has_histories = true;
  bool evicts = false;  // the sender wants LinkUses
};

/// A message of Pub/Sub.
struct LinkPublish {
  std::string channel;
  std::string message;
  bool to_shard = false;
};

/// Keys that the sender's clients have used: KeyUses::take_listed(), each as a u64, little-endian.
struct LinkUses {
  std::string hashes;
};

/// Writes of the receiver that have lost at the sender, as rows without histories.
struct LinkLost {
  std::vector<SiteRow> rows;
};

/// The sender asks to be retired.
struct LinkLeave {};

using LinkMessage = std::variant<LinkHello, LinkRefusal, LinkFollow, LinkStart, LinkAsk, LinkAnswer,
                                 LinkCompared, LinkRows, LinkMark, LinkAck, LinkRestart, LinkPing,
                                 LinkPublish, LinkUses, LinkLost, LinkLeave>;

std::string encode_link_message(const LinkMessage& message);
/// kCorruption if the bytes don't begin with a message, or a list in it is longer than its limit.
Result<LinkMessage> decode_link_message(std::string_view bytes);

/// A peer's text, or a key, as it may go into a log or into INFO.
std::string printable(std::string_view text);

/// Limits of the lists in a message.
inline constexpr size_t kMaxLinkRequests = 64;
inline constexpr size_t kMaxLinkRows = size_t{4} << 20;

}  // namespace syntropy
