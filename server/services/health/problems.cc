#include "server/services/health/problems.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "storage/base/shell_quote.h"
#include "storage/base/slot.h"

namespace syntropy {
namespace {

constexpr uint64_t kLeastFreeBytes = uint64_t{256} << 20;
constexpr uint64_t kMissedProofs = 10;
constexpr uint64_t kMaxArchiveStallS = 10;
constexpr const char* kCatchUpAdvice = "Wait for it to catch up. If it doesn't, read its log.";

class ProblemFinder {
 public:
  explicit ProblemFinder(const HealthFacts& facts) : facts_(facts) {}

  std::vector<HealthProblem> find() && {
    check_disk();
    check_backups();
    if (!facts_.members.empty()) check_cluster();
    check_service();
    check_replication();
    check_access();
    add_by_kind(facts_.of_sites);
    for (const HealthProblem& problem : facts_.of_machines) add(problem);
    std::stable_sort(found_.begin(), found_.end(),
                     [](const auto& a, const auto& b) { return a.level < b.level; });
    return std::move(found_);
  }

 private:
  using Shard = std::vector<const HealthFacts::Member*>;

  void add(Severity level, ProblemName kind, const std::string& node, std::string title,
           std::string advice) {
    add(HealthProblem::of(level, kind, node, std::move(title), std::move(advice)));
  }
  void add(HealthProblem problem) {
    // Two members may have had one address.
    if (std::none_of(found_.begin(), found_.end(),
                     [&](const auto& other) { return other.is_same(problem); })) {
      found_.push_back(std::move(problem));
    }
  }
  void add_own(Severity level, ProblemName kind, const std::string& what, std::string advice) {
    add(level, kind, facts_.address,
        (facts_.address.empty() ? "This node" : facts_.address) + " " + what, std::move(advice));
  }
  void add_by_kind(const std::vector<HealthProblem>& problems);
  void check_disk();
  void check_backups();
  void check_service();
  void check_majority();
  void check_replication();
  void check_cluster();
  void check_access();
  void check_zones(const std::map<std::string, Shard>& shards);
  void check_hosts(const std::map<std::string, Shard>& shards);
  void check_shard(const Shard& shard);

  const HealthFacts& facts_;
  std::vector<HealthProblem> found_;
};

void ProblemFinder::check_disk() {
  if (!facts_.disk_error.empty()) {
    add_own(Severity::kCritical, "disk-failed",
            "has a failed disk, so writes are refused: " + facts_.disk_error,
            "Free some space or replace the disk. The node retries every second.");
  } else if (facts_.sync_failed) {
    add_own(Severity::kCritical, "sync-failed", "could not sync to disk",
            "Check the disk. The newest writes may not be durable.");
  }
  if (facts_.disk_hangs()) {
    add_own(
        Severity::kCritical, "disk-hung",
        fmt::format("has waited {} s for its disk to write or sync", facts_.disk_wait_ms / 1000),
        fmt::format(
            "Check the disk{}. Its volume may be frozen. If a replica can take over, a primary "
            "steps aside by itself.",
            facts_.address.empty() ? "" : " of " + facts_.address));
  }
  if (facts_.has_damaged_log) {
    add_own(Severity::kWarning, "log-damaged",
            "found its write-ahead log damaged at its start, and may have lost synced writes",
            facts_.members.size() > 1
                ? "Check the disk. The node gets the writes back from its shard, and doesn't vote "
                  "until then."
                : "Check the disk. Restore the newest writes from a backup, if you have one.");
  }
  if (facts_.snapshot_failed) {
    add_own(Severity::kCritical, "snapshot-failed", "could not make its last snapshot",
            "Look for the reason in its log. Then make a new snapshot.");
  }
  constexpr const char* kFullAdvice =
      "Delete keys, or give the volume more space. Reads and deletions go on, and writes resume by "
      "themselves.";
  if (facts_.replica_disks_full) {
    add_own(Severity::kCritical, "replica-disks-full",
            "refuses writes that add data, because the disks of its replicas are nearly full",
            kFullAdvice);
  }
  if (facts_.disk_full) {
    add_own(Severity::kCritical, "disk-full",
            "has a nearly full disk, so it has no room for writes that add data", kFullAdvice);
  } else if (facts_.free_bytes &&
             *facts_.free_bytes < std::max(kLeastFreeBytes, facts_.store_bytes / 10 * 3)) {
    add_own(Severity::kWarning, "disk-low",
            fmt::format("has only {} MiB of free disk space", *facts_.free_bytes >> 20),
            "Free some space. Compaction needs room for new files.");
  }
  if (facts_.write_stalled) {
    add_own(Severity::kWarning, "write-stall", "delays writes because compaction is behind",
            "Write less or use a faster disk.");
  }
  if (facts_.disk_recoveries != 0) {
    add_own(Severity::kNotice, "disk-recovered", "has recovered from a disk failure",
            "Check the disk.");
  }
  if (facts_.tail_dropped && !facts_.has_damaged_log) {
    add_own(Severity::kNotice, "unsynced-writes-lost",
            "lost unsynced writes when its machine stopped",
            "If every write must survive a power loss, set 'appendfsync always'.");
  }
}

void ProblemFinder::check_backups() {
  if (const std::optional<std::string>& why = facts_.backup_loss) {
    add_own(Severity::kWarning, "backup-lost",
            why->empty() ? "was told that the newest backup is lost" : "has lost backups: " + *why,
            "Find out what has removed or changed the files. 'syntropy backup list' shows what can "
            "still be restored. With 'backup-to', the primary takes a new backup by itself, unless "
            "a volume is no longer mounted.");
  }
  if (!facts_.unshared_archive.empty()) {
    add_own(Severity::kWarning, "backup-not-shared", facts_.unshared_archive,
            "Give all members the same 'backup-to': a bucket, or a folder that all of them have "
            "mounted, "
            "with the same key. A relative folder lies in each member's own 'dir'.");
  }
  if (facts_.archive_stall_s >= kMaxArchiveStallS) {
    add_own(Severity::kWarning, "backup-failing",
            fmt::format("has archived nothing for {} s{}{}", facts_.archive_stall_s,
                        facts_.archive_error.empty() ? "" : ": ", facts_.archive_error),
            "Check the folder or the bucket of 'backup-to'. The members keep up to 1 GiB of writes "
            "meanwhile, and archive them later.");
  }
  if (facts_.max_backup_age_s != 0 && facts_.backup_age_s > facts_.max_backup_age_s) {
    add(Severity::kWarning, "backup-old", {},
        fmt::format("The last backup is {} h {} min old", facts_.backup_age_s / 3600,
                    facts_.backup_age_s / 60 % 60),
        "Check 'backup-to', or the job that runs 'syntropy backup'. 'backup-max-age' sets the "
        "limit.");
  }
}

void ProblemFinder::check_service() {
  // A node that has yet to join has the problem not-formed.
  if (facts_.cut_off && facts_.has_place) {
    add_own(Severity::kCritical, "cut-off", "is cut off from the other nodes and refuses clients",
            "Check the other nodes and the network. The node's log has the reason.");
  } else if (!facts_.unreached_primary.empty()) {
    add_own(Severity::kCritical, "cut-off", "can't reach its primary " + facts_.unreached_primary,
            "Check that primary, and the network between the two nodes.");
  }
  if (facts_.loading) {
    add_own(Severity::kCritical, "loading", "refuses clients until it has copied its primary",
            "Wait for the copy. INFO replication shows the progress.");
  }
  if (facts_.copying) {
    add_own(Severity::kCritical, "incomplete-copy", "has not finished copying its primary",
            "Wait for the copy. INFO replication shows the progress.");
  }
  if (facts_.store_full) {
    add_own(Severity::kCritical, "store-full", "is at its size limit and refuses new data",
            "Delete keys or raise 'max-stored-bytes'.");
  }
  if (facts_.lacks_replicas) {
    add_own(Severity::kCritical, "too-few-replicas",
            "refuses writes because it has too few replicas",
            "Start a replica or lower 'min-replicas-to-write'.");
  }
  check_majority();
  if (facts_.max_clients != 0 && facts_.clients * 10 >= facts_.max_clients * 9) {
    const bool full = facts_.clients >= facts_.max_clients;
    add_own(full ? Severity::kCritical : Severity::kWarning,
            full ? ProblemName("clients-at-limit") : ProblemName("clients-near-limit"),
            fmt::format("has {} of {} allowed clients", facts_.clients, facts_.max_clients),
            "Close unused connections or raise 'maxclients'.");
  }
  if (facts_.refused_drift_ms != 0) {
    add_own(Severity::kWarning, "clock-drift",
            fmt::format("has seen another node's clock {} ms ahead", facts_.refused_drift_ms),
            "Synchronize the clocks of the machines.");
  }
}

void ProblemFinder::check_majority() {
  if (!facts_.missing_quorum.empty()) {
    add_own(Severity::kCritical, "no-quorum",
            "refuses writes because its shard's majority needs " + facts_.missing_quorum,
            "Start the missing nodes. If the disks of half of the members or more are lost for "
            "good, run 'syntropy cluster recover'.");
  }
  if (!facts_.old_id.empty()) {
    add(Severity::kCritical, "not-counted", facts_.address,
        fmt::format("{} has a new id, and its old id {} still counts in the majority",
                    facts_.address, facts_.old_id),
        fmt::format(
            "Stop no other member yet. With seeds, the old id is forgotten when all members "
            "are up and have their copies. Otherwise run 'syntropy cluster remove {}'.",
            facts_.old_id));
  } else if (!facts_.uncounted.empty() && !facts_.copying && facts_.unreached_primary.empty()) {
    add_own(Severity::kCritical, "not-counted",
            "doesn't count in the majority yet, because it " + facts_.uncounted,
            "Stop no other member until it does. If that takes long, read its log.");
  }
  if (!facts_.no_margin || !facts_.missing_quorum.empty() || facts_.is_forming) return;
  const std::string shard =
      facts_.forwards_requests ? "the replica set" : "the shard of " + facts_.address;
  const auto& [members, missing] = *facts_.no_margin;
  // Two sound members are what the operator has chosen, and no fault.
  if (members == 2 && missing.empty()) {
    return add(Severity::kNotice, "no-witness", facts_.address,
               fmt::format("T{} has two members and no witness: writes stop if either member fails",
                           shard.substr(1)),
               facts_.forwards_requests
                   ? "Add a third member on another machine. With 'replica-set-witness yes' it "
                     "only votes, and keeps no data."
                   : "Add a second replica. Or add another shard, one of whose nodes then votes as "
                     "the witness.");
  }
  add(Severity::kWarning, "no-margin", facts_.address,
      fmt::format("The majority of {} has no margin: writes stop if one more member fails "
                  "(members: {}{})",
                  shard, members, missing.empty() ? "" : "; missing: " + missing),
      missing.empty() ? "Add members until there are three."
      : members > 3   ? "Start the missing members. Remove those that are gone for good with "
                        "'syntropy cluster remove'."
                      : "Start the missing member, or replace it.");
}

void ProblemFinder::check_replication() {
  if (!facts_.lost_primary.empty()) {
    add_own(Severity::kWarning, "not-following",
            "is not in sync with its primary " + facts_.lost_primary +
                (facts_.primary_refusal.empty() ? "" : ": " + facts_.primary_refusal),
            kCatchUpAdvice);
  }
  for (const HealthFacts::Member& member : facts_.members) {
    if (member.is_behind && !member.failed) {
      add(Severity::kWarning, "not-following", member.address,
          member.address + " is not in sync with its primary " + facts_.address, kCatchUpAdvice);
    }
  }
  for (const HealthFacts::Replica& replica : facts_.replicas) {
    if (facts_.proof_interval_s == 0 ||
        replica.proof_age_s <= kMissedProofs * facts_.proof_interval_s)
      continue;
    add(Severity::kWarning, "proof-old", replica.address,
        fmt::format("{} was last found equal to its primary {} s ago", replica.address,
                    replica.proof_age_s),
        "Check the replica's load. It may be too slow to follow.");
  }
  if (facts_.rollbacks != 0) {
    add(Severity::kCritical, "writes-rolled-back", {},
        fmt::format("A shard has lost acknowledged writes. A member that still had them has "
                    "set them aside (entries: {})",
                    facts_.rollbacks),
        "Review them with 'syntropy set-aside', write again what you need, and drop the entries. "
        "Never start a member from an old copy of its disk: give it an empty folder.");
  }
  if (facts_.set_aside_entries > facts_.rollbacks) {
    const Severity usual =
        facts_.set_aside_transactions == 0 ? Severity::kNotice : Severity::kWarning;
    add_own(facts_.set_aside_percent < 50 ? usual : Severity::kCritical, "set-aside",
            fmt::format("has set aside writes that only a former primary had (entries: {}, {}% of "
                        "the limit)",
                        facts_.set_aside_entries, facts_.set_aside_percent),
            "Review the writes that are set aside. 'syntropy set-aside' shows and drops them.");
  }
  if (facts_.has_lost_deletions) {
    add_own(Severity::kWarning, "site-keys-returned",
            "has lost deletions under an older version, so deleted keys may have returned",
            "Delete those keys again. This warning ends with the first restart after the site has "
            "compared with all peers.");
  }
  if (facts_.repaired_rows != 0) {
    add_own(Severity::kNotice, "rows-repaired",
            fmt::format("has repaired {} rows that differed in its shard", facts_.repaired_rows),
            "Check the shard's disks with 'syntropy verify'.");
  }
}

// A node has one problem of each kind.
void ProblemFinder::add_by_kind(const std::vector<HealthProblem>& problems) {
  constexpr size_t kMaxTitleBytes = 1000;
  std::map<std::string, HealthProblem> by_kind;
  for (const HealthProblem& problem : problems) {
    const auto [first, is_new] = by_kind.emplace(problem.kind, problem);
    if (!is_new && first->second.title.size() < kMaxTitleBytes)
      first->second.title += ". " + problem.title;
  }
  for (const auto& [kind, problem] : by_kind) {
    add({problem.level, kind, facts_.address, problem.title, problem.advice});
  }
}

void ProblemFinder::check_access() {
  constexpr int64_t kDayS = 86'400;
  constexpr int64_t kCertificateWarningS = 7 * kDayS;
  add_by_kind(facts_.of_seeds);
  if (!facts_.has_place) {
    add_own(Severity::kCritical, "not-formed",
            facts_.forwards_requests ? "has not joined its replica set yet"
                                     : "has not joined its cluster yet",
            "Start all seeds with the same options. The first time, each of them must answer.");
  }
  if (!facts_.differing_settings.empty()) {
    constexpr size_t kMaxNamed = 10;
    const std::span all(facts_.differing_settings);
    add_own(Severity::kWarning, "settings-differ",
            fmt::format("differs from its set in {}{}",
                        fmt::join(all.first(std::min(all.size(), kMaxNamed)), ", "),
                        all.size() > kMaxNamed ? " and more" : ""),
            "Give all members the same files and flags, or decide with CONFIG SET or ACL. The "
            "values of the set hold, as far as this member can take them while it runs.");
  }
  if (!facts_.eviction_refusal.empty()) {
    add_own(Severity::kWarning, "eviction-refused", "refuses its limit on the stored data",
            facts_.eviction_refusal + ".");
  }
  if (facts_.is_bus_confined) {
    add_own(Severity::kWarning, "bus-unguarded",
            "has closed its bus to other machines, because clients need a password now",
            "Restart all nodes with the same 'cluster-secret-file', or with 'tls-cluster yes'.");
  }
  const int64_t life_s = facts_.certificate_life_s.value_or(kCertificateWarningS);
  if (life_s >= kCertificateWarningS) return;
  add_own(life_s > 0 ? Severity::kWarning : Severity::kCritical, "certificate-expiry",
          life_s > 0 ? fmt::format("has a certificate that expires in {} h", life_s / 3600)
                     : "has a certificate that has expired",
          "Replace its file. The node reads it again by itself.");
}

// Only if the operator has named several zones.
void ProblemFinder::check_zones(const std::map<std::string, Shard>& shards) {
  std::set<std::string> zones;
  for (const HealthFacts::Member& member : facts_.members) zones.insert(member.zone);
  zones.erase("");
  if (zones.size() < 2) return;
  for (const std::string& zone : zones) {
    size_t owners = 0;
    size_t stuck = 0;  // their primary is in the zone, and the rest can't elect by themselves
    for (const auto& [id, shard] : shards) {
      const HealthFacts::Member& owner =
          **std::ranges::max_element(shard, {}, &HealthFacts::Member::slots);
      if (owner.slots == 0) continue;
      const auto inside =
          static_cast<size_t>(std::ranges::count(shard, zone, &HealthFacts::Member::zone));
      ++owners;
      if ((owner.zone == zone || facts_.forwards_requests) && 2 * inside >= shard.size()) ++stuck;
      if (inside != shard.size() || inside == 1) continue;
      add(Severity::kWarning, "shard-in-one-zone", owner.address,
          fmt::format("{} and all its replicas are in zone {}", owner.address, zone),
          "Add a replica in another zone.");
    }
    if (owners == 0 || 2 * stuck < owners) continue;
    add(Severity::kWarning, "zone-holds-majority", {},
        fmt::format("Without zone {}, no primary could be elected", zone),
        "Spread the primaries and their replicas over three zones.");
  }
}

// Only what the operator could mend with the hosts that there are.
void ProblemFinder::check_hosts(const std::map<std::string, Shard>& shards) {
  std::map<std::string, size_t> primaries;  // by host
  for (const HealthFacts::Member& member : facts_.members) {
    if (!member.failed) primaries[host_of_address(member.address)] += member.slots != 0 ? 1 : 0;
  }
  for (const auto& [id, shard] : shards) {
    const HealthFacts::Member& owner =
        **std::ranges::max_element(shard, {}, &HealthFacts::Member::slots);
    if (owner.slots == 0 || std::ranges::any_of(shard, &HealthFacts::Member::failed)) continue;
    const std::string own_host = host_of_address(owner.address);
    std::map<std::string, size_t> members;  // by host
    for (const HealthFacts::Member* member : shard) {
      const std::string host = host_of_address(member->address);
      const size_t fair = (shard.size() + primaries.size() - 1) / primaries.size();
      if (++members[host] > fair && 2 * members[host] >= shard.size()) {
        add(Severity::kWarning, "majority-on-host", owner.address,
            fmt::format("The shard of {} has no majority without the host {}", owner.address, host),
            "Move one of its nodes to another host. With 'machine yes', a cluster places its nodes "
            "by itself.");
      }
      if (primaries[own_host] < primaries[host] + 2) continue;
      add(Severity::kWarning, "primaries-on-host", {},
          fmt::format("The host {} has {} primaries, and {} has {}", own_host, primaries[own_host],
                      host, primaries[host]),
          fmt::format("With 'machine yes', a cluster spreads its primaries by itself. Otherwise "
                      "run: syntropy cluster failover {}",
                      shell_quote(member->address)));
    }
  }
}

void ProblemFinder::check_cluster() {
  std::map<std::string, Shard> shards;
  uint32_t owned = 0;
  for (const HealthFacts::Member& member : facts_.members) {
    shards[member.shard].push_back(&member);
    owned += member.slots;
  }
  for (const auto& shard : shards) check_shard(shard.second);
  check_zones(shards);
  if (!facts_.forwards_requests && !facts_.is_on_machine) check_hosts(shards);
  if (owned >= kSlotCount || !facts_.has_place) return;
  add(Severity::kCritical, "slots-unassigned", {},
      fmt::format("{} slots have no owner{}", kSlotCount - owned,
                  facts_.covered ? "" : ", so all keys are refused"),
      owned == 0
          ? "Create or join a cluster. Use 'syntropy cluster create' or 'syntropy cluster add'."
          : "Assign the slots. Use CLUSTER ADDSLOTSRANGE on a primary.");
}

void ProblemFinder::check_shard(const Shard& shard) {
  const HealthFacts::Member& owner = **std::max_element(
      shard.begin(), shard.end(), [](const auto* a, const auto* b) { return a->slots < b->slots; });
  const auto up = std::ranges::count_if(
      shard, [](const auto* member) { return !member->failed && !member->is_witness; });
  for (const HealthFacts::Member* member : shard) {
    if (!member->failed) continue;
    const std::string& node = member->address;
    if (member->slots != 0) {
      add(Severity::kCritical, up == 0 ? ProblemName("shard-down") : ProblemName("no-primary"),
          node,
          facts_.forwards_requests
              ? "The primary " + node + " is down"
              : fmt::format("{} is down and its {} slots are not served", node, member->slots),
          fmt::format("Start {}. {}{}", node,
                      up == 0 ? "It has the newest data of its shard."
                              : "If you can't, and no replica is elected, promote one.",
                      facts_.covered
                          ? ""
                          : " Until then all keys are refused ('cluster-require-full-coverage')."));
      continue;
    }
    if (member->has_stepped_aside && owner.slots != 0) {
      add(Severity::kCritical, "disk-unfit", node,
          node +
              " has stepped aside as the primary, and is silent now. Its disk has hung, failed or "
              "lost data, or its links are cut",
          fmt::format("Check the disk of {}, and whether its volume is frozen. The node catches up "
                      "by itself when its disk works.",
                      node));
      continue;
    }
    const bool last = up == 1 && owner.slots != 0;
    if (facts_.is_on_machine && !last) {
      add(Severity::kNotice, "node-down", node, node + " is down", "Check its machine.");
      continue;
    }
    add(Severity::kWarning, last ? ProblemName("last-copy") : ProblemName("node-down"), node,
        node + (last ? " is down, and one copy of its data is left" : " is down"),
        fmt::format("Start {}. It catches up by itself. If it is gone for good, add another node "
                    "and remove this one.",
                    node));
  }
  if (shard.size() == 1 && up == 1 && owner.slots != 0 && !facts_.is_on_machine) {
    add(Severity::kNotice, "no-replica", owner.address, owner.address + " has no replica",
        "Add a replica. Without one, its keys are not served if this node fails.");
  }
}

}  // namespace

std::string_view severity_name(Severity level) {
  constexpr std::string_view kNames[] = {"critical", "warning", "notice", "good"};
  return kNames[static_cast<size_t>(level)];
}

std::vector<HealthProblem> find_problems(const HealthFacts& facts) {
  return ProblemFinder(facts).find();
}

std::vector<HealthProblem> read_problems(const InfoFields& info) {
  std::vector<HealthProblem> problems;
  while (true) {
    const std::string name = fmt::format("problem{}", problems.size());
    if (!info.contains(name)) return problems;
    const InfoFields parts = parse_info_parts(field_text(info, name));
    HealthProblem& problem = problems.emplace_back();
    for (const Severity level : {Severity::kCritical, Severity::kWarning}) {
      if (field_text(parts, "level") == severity_name(level)) problem.level = level;
    }
    problem.kind = field_text(parts, "kind");
    problem.node = field_text(parts, "node");
    problem.since_ms = static_cast<uint64_t>(field_number(parts, "since_ms"));
    problem.title = field_text(info, name + "_title");
    problem.advice = field_text(info, name + "_advice");
  }
}

}  // namespace syntropy
