// Every kind of problem. docs/problems.md and the alert rules are made from this table
// (tests/server/services/health/problem_pages_test.cc). A kind that isn't in it doesn't compile.
//
// Thread safety: constants.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace syntropy {

/// The worst comes first. Only events can be kGood.
enum class Severity : uint8_t { kCritical, kWarning, kNotice, kGood };

/// The rule in docs/monitoring/alerts.yml that reports a kind.
enum class AlertRule : uint8_t {
  kRefusal,
  kDataLoss,
  kLastCopy,
  kAttention,
  kSiteApart,
  kHeldPurge,
  kOfAllNodes,  // no node lists the kind itself, so it has no metric; a failed scrape shows it
  kNone,        // only for notices
};

struct ProblemKind {
  std::string_view name;  // stable
  Severity usual_level;
  AlertRule alert;
  std::string_view meaning;  // Markdown
};

inline constexpr ProblemKind kProblemKinds[] = {
    {"shard-down", Severity::kCritical, AlertRule::kRefusal,
     "All members of the set or the shard are down."},
    {"no-primary", Severity::kCritical, AlertRule::kRefusal,
     "A primary is down, and no replica has taken over yet."},
    {"no-quorum", Severity::kCritical, AlertRule::kRefusal,
     "Too few members follow the primary for a majority, or for `cluster-write-acks`."},
    {"too-few-replicas", Severity::kCritical, AlertRule::kRefusal,
     "`min-replicas-to-write` is not met."},
    {"slots-unassigned", Severity::kCritical, AlertRule::kRefusal,
     "Slots of a cluster have no owner."},
    {"disk-failed", Severity::kCritical, AlertRule::kRefusal,
     "The last write to the disk has failed."},
    {"sync-failed", Severity::kCritical, AlertRule::kRefusal, "The last sync has failed."},
    {"disk-hung", Severity::kCritical, AlertRule::kRefusal,
     "A write or a sync has not ended for two seconds."},
    {"disk-full", Severity::kCritical, AlertRule::kRefusal,
     "The disk has reached `disk-reserve`. Writes that add data are refused."},
    {"replica-disks-full", Severity::kCritical, AlertRule::kRefusal,
     "Too many replicas have reached `disk-reserve`. Writes that add data are refused."},
    {"store-full", Severity::kCritical, AlertRule::kRefusal,
     "The store is at `max-stored-bytes`, and nothing can be evicted."},
    {"clients-at-limit", Severity::kCritical, AlertRule::kRefusal, "`maxclients` is reached."},
    {"writes-rolled-back", Severity::kCritical, AlertRule::kDataLoss,
     "A member was started from an old copy of its disk, and the set or the shard has lost "
     "acknowledged writes. They are set aside."},
    {"cut-off", Severity::kCritical, AlertRule::kAttention,
     "The node can't reach its primary. Or it is a primary that may have been replaced, so it "
     "refuses clients."},
    {"loading", Severity::kCritical, AlertRule::kAttention,
     "The node is copying a redis-server or another site."},
    {"incomplete-copy", Severity::kCritical, AlertRule::kAttention,
     "A replica has not finished copying its primary."},
    {"not-counted", Severity::kCritical, AlertRule::kAttention,
     "A member doesn't count in the majority yet, or the id that it had before it lost its disk "
     "still does."},
    {"not-formed", Severity::kCritical, AlertRule::kAttention,
     "The node waits for its seeds, or a new set or shard for its members."},
    {"disk-unfit", Severity::kCritical, AlertRule::kAttention,
     "A primary has stepped down, mostly because of its disk, and has been silent since."},
    {"snapshot-failed", Severity::kCritical, AlertRule::kAttention,
     "The last snapshot has failed."},
    {"last-copy", Severity::kWarning, AlertRule::kLastCopy,
     "A member is down, and only one copy of the data is left."},
    {"node-down", Severity::kWarning, AlertRule::kAttention,
     "A member is down. On a machine it is a notice, beside `machine-silent`."},
    {"no-margin", Severity::kWarning, AlertRule::kAttention,
     "Writes stop if one more member fails. Members that are down count until they are removed."},
    {"not-following", Severity::kWarning, AlertRule::kAttention,
     "A replica is not connected to its primary, or has not caught up since it connected."},
    {"proof-old", Severity::kWarning, AlertRule::kAttention,
     "A replica was last found equal to its primary more than ten times `anti-entropy-interval` "
     "ago."},
    {"set-aside", Severity::kWarning, AlertRule::kAttention,
     "Writes that only a replaced primary had are set aside. It is a notice unless version 1 has "
     "set aside transactions. From half of the limit on it is critical."},
    {"settings-differ", Severity::kWarning, AlertRule::kAttention,
     "The files of a member disagree with its set, or the member can't take a value of the set."},
    {"eviction-refused", Severity::kWarning, AlertRule::kAttention,
     "The node's policy and limit would at once evict much of its data, so they are not in force."},
    {"bus-unguarded", Severity::kWarning, AlertRule::kAttention,
     "Another member has set a password, and this node's bus has neither a secret nor TLS. The "
     "node talks only to nodes on its own machine."},
    {"certificate-expiry", Severity::kWarning, AlertRule::kAttention,
     "A certificate expires within a week. Once it has expired, the problem is critical."},
    {"backup-lost", Severity::kWarning, AlertRule::kAttention,
     "Files of the backups are gone or damaged. It ends ten seconds after the loss, once the "
     "newest moment can be restored again."},
    {"backup-not-shared", Severity::kWarning, AlertRule::kAttention,
     "Not all members see the folder of `backup-to`, so a failover would split the archive."},
    {"backup-failing", Severity::kWarning, AlertRule::kAttention,
     "`backup-to` has saved nothing for ten seconds."},
    {"backup-old", Severity::kWarning, AlertRule::kAttention,
     "The last backup is older than `backup-max-age`."},
    {"disk-low", Severity::kWarning, AlertRule::kAttention,
     "Free space is below 256 MiB, or below 30% of the store's size."},
    {"log-damaged", Severity::kWarning, AlertRule::kAttention,
     "This start has found the write-ahead log damaged, and has dropped writes that were synced, "
     "or may have been."},
    {"write-stall", Severity::kWarning, AlertRule::kAttention, "Writes wait for compaction."},
    {"clients-near-limit", Severity::kWarning, AlertRule::kAttention,
     "90% of `maxclients` are connected."},
    {"clock-drift", Severity::kWarning, AlertRule::kAttention,
     "Since the start, another node's clock was further ahead than `max-clock-drift-ms`."},
    {"seed-unreachable", Severity::kWarning, AlertRule::kAttention,
     "A seed doesn't resolve, doesn't answer, or has another secret. This and the next four are "
     "critical until the node has joined."},
    {"seed-mismatch", Severity::kWarning, AlertRule::kAttention,
     "A node has another set name, shape or number of databases."},
    {"foreign-data", Severity::kWarning, AlertRule::kAttention,
     "A node with keys of its own wants to join. No keys are merged or dropped."},
    {"two-groups", Severity::kWarning, AlertRule::kAttention,
     "The seeds lead to two sets or clusters. No keys are merged or dropped."},
    {"removed", Severity::kWarning, AlertRule::kAttention,
     "This node was removed. To add it again, empty its folder."},
    {"shard-in-one-zone", Severity::kWarning, AlertRule::kAttention,
     "A primary and all its replicas are in one zone."},
    {"zone-holds-majority", Severity::kWarning, AlertRule::kAttention,
     "Without one of the zones, no primary could be elected."},
    {"majority-on-host", Severity::kWarning, AlertRule::kAttention,
     "One host has half of a shard's nodes or more, or runs two machines."},
    {"primaries-on-host", Severity::kWarning, AlertRule::kAttention,
     "In a cluster that was placed by hand, primaries have gathered on one host."},
    {"machine-silent", Severity::kWarning, AlertRule::kAttention,
     "A machine or one of its nodes is silent. The problem says when its copies will be made "
     "anew."},
    {"too-few-copies", Severity::kWarning, AlertRule::kAttention,
     "A shard of a cluster of machines has fewer than three complete copies."},
    {"no-room", Severity::kWarning, AlertRule::kAttention,
     "A step would fill a machine's disk beyond 80%, or a machine has no free port."},
    {"step-fails", Severity::kWarning, AlertRule::kAttention,
     "The planner's step has not advanced for a minute."},
    {"site-keys-returned", Severity::kWarning, AlertRule::kAttention,
     "A site has lost deletions under an older version, so deleted keys may have returned."},
    {"site-down", Severity::kWarning, AlertRule::kSiteApart,
     "A site has had no link for ten seconds, or is refused."},
    {"site-lagging", Severity::kWarning, AlertRule::kSiteApart,
     "A site is more than 30 seconds behind."},
    {"site-clock", Severity::kWarning, AlertRule::kSiteApart,
     "The clocks of two sites are too far apart, or this site's writes are dated ahead."},
    {"site-retired", Severity::kWarning, AlertRule::kSiteApart,
     "This site was retired, and serves alone."},
    {"site-holds-purge", Severity::kWarning, AlertRule::kHeldPurge,
     "Deleted keys stay on the disk because a site is away. For an edge it is a notice, after a "
     "day."},
    {"unreachable", Severity::kWarning, AlertRule::kOfAllNodes,
     "The tool or the dashboard can't ask a node. For a primary it is critical."},
    {"not-joined", Severity::kWarning, AlertRule::kOfAllNodes,
     "A node was met, and has not joined yet."},
    {"site-paused", Severity::kNotice, AlertRule::kNone, "The link with a site is paused."},
    {"placement-paused", Severity::kNotice, AlertRule::kNone,
     "A machine has `machine-placement no`, or a node is on no machine yet."},
    {"no-witness", Severity::kNotice, AlertRule::kNone,
     "A set or a shard has two members and no witness, so it stops if either fails."},
    {"no-replica", Severity::kNotice, AlertRule::kNone, "A shard has only one node."},
    {"rows-repaired", Severity::kNotice, AlertRule::kNone,
     "Since the start, keys that differed between members were repaired."},
    {"disk-recovered", Severity::kNotice, AlertRule::kNone,
     "Since the start, the disk has failed and recovered."},
    {"unsynced-writes-lost", Severity::kNotice, AlertRule::kNone,
     "The machine had stopped before this start, and writes that were not synced are lost."},
};

static_assert(std::ranges::all_of(kProblemKinds, [](const ProblemKind& kind) {
  return (kind.alert == AlertRule::kNone) == (kind.usual_level == Severity::kNotice);
}));

/// The name of an entry of kProblemKinds.
class ProblemName {
 public:
  consteval ProblemName(const char* name)  // NOLINT(google-explicit-constructor)
      : name_(std::ranges::find(kProblemKinds, std::string_view(name), &ProblemKind::name)->name) {}
  std::string text() const { return std::string(name_); }

 private:
  std::string_view name_;
};

}  // namespace syntropy
