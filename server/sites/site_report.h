// SiteReport: how a node stands with the other sites, for INFO, the problems and the embedded API.
// A primary reports on its own slots.
//
// Thread safety: values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/sites/link_channel.h"

namespace syntropy {

enum class PeerCondition : uint8_t {
  kFollowing,  // all slots follow the log, both ways
  kComparing,
  kDown,  // a slot has no link
  kPaused,
  kClock,    // the two dates differ too much
  kRefused,  // until an operator acts
  kInvited,
  kRetired,
  kUnshared,  // this node leads no slot that the two sites share
};

constexpr std::string_view condition_name(PeerCondition condition) {
  switch (condition) {
    case PeerCondition::kFollowing:
      return "following";
    case PeerCondition::kComparing:
      return "comparing";
    case PeerCondition::kDown:
      return "down";
    case PeerCondition::kPaused:
      return "paused";
    case PeerCondition::kClock:
      return "clock";
    case PeerCondition::kRefused:
      return "refused";
    case PeerCondition::kInvited:
      return "invited";
    case PeerCondition::kRetired:
      return "retired";
    case PeerCondition::kUnshared:
      break;
  }
  return "unshared";
}

struct PeerReport {
  std::string name;
  bool is_edge = false;
  PeerCondition condition = PeerCondition::kDown;
  uint64_t lag_ms =
      0;  // for how long it has lacked writes of this node, or has not followed its log
  /// The age of its oldest mark that the watermark waits for. 0: it holds back no slot of this node.
  uint64_t mark_age_ms = 0;
  int64_t clock_ahead_ms = 0;
  LinkTraffic traffic = {};  // this and the counts below are since the start
  uint64_t sent_rows = 0;
  uint64_t comparisons = 0;
  uint64_t round_trips = 0;  // that this node has waited for, to compare or to resume
  uint32_t format_level =
      0;  // the least SiteLink::peer_level(); 0: a slot has no link, or no heartbeat yet
  SiteMergeCounts merged = {};
  std::string error = {};  // why the last link has ended or was refused; printable
};

struct SiteReport {
  std::string name;  // empty: the store isn't linked
  bool is_edge = false;
  bool is_retired = false;
  bool is_loading = false;
  uint64_t slots = 0;             // that this node leads
  uint64_t watermark_age_ms = 0;  // of the oldest among those
  std::string shard_error = {};   // why this shard has made no mark in its last round; or empty
  std::vector<PeerReport> peers = {};  // by name
  std::string node_error = {};         // why this node runs no links; or empty
  uint64_t held_bytes = 0;             // of the dead rows that wait for other sites
  uint64_t purged_rows = 0;            // by this node, since its start
  uint64_t log_bytes = 0;              // LogSpill::bytes()
  uint64_t secrets = 1;                // that are valid; more than one during a rotation
  bool has_tls = false;
  HlcStamp delivered = 0;        // SiteUpkeep::delivered()
  uint64_t stamps_ahead_ms = 0;  // how far the newest row is ahead of the date; 0: within the drift
};

}  // namespace syntropy
