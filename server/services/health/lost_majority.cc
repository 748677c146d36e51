#include "server/services/health/lost_majority.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <sstream>
#include <tuple>

namespace syntropy {
namespace {

using Reports = std::vector<const NodeReport*>;

constexpr size_t kShortIdDigits = 8;

uint64_t unsigned_field(const InfoFields& info, std::string_view name) {
  return static_cast<uint64_t>(field_number(info, name));
}

// A node with an empty disk may answer at a member's address before the others have noticed.
bool answers_itself(const NodeReport& report) {
  const std::string id = field_text(report.info, "shard_node_id");
  return !report.info.empty() && (id.empty() || id == report.member.id);
}

Survivor survivor_of(const NodeReport& report) {
  const InfoFields& info = report.info;
  Survivor survivor{report.member, field_number(info, "replica_set_witness") != 0,
                    field_number(info, "shard_recovering") != 0};
  if (info.contains("shard_log_offset")) {
    survivor.log = {unsigned_field(info, "shard_log_term"),
                    unsigned_field(info, "shard_log_offset"),
                    field_number(info, "shard_log_whole") != 0};
  }
  for (const auto& [name, value] : info) {
    if (name.starts_with("db")) survivor.keys += unsigned_field(parse_info_parts(value), "keys");
  }
  return survivor;
}

std::vector<NodeId> ids_in(const InfoFields& info, std::string_view field) {
  std::vector<NodeId> nodes;
  std::istringstream words(field_text(info, field));
  for (std::string word; words >> word;) {
    if (const Result<NodeId> id = NodeId::parse(word); id.ok()) nodes.push_back(*id);
  }
  std::ranges::sort(nodes);
  return nodes;
}

bool is_hosted_witness(const NodeId& id, const Reports& shard) {
  return std::ranges::any_of(shard, [&id](const NodeReport* report) {
    return std::ranges::contains(ids_in(report->info, "shard_hosted_voters"), id);
  });
}

// As its host tells it. Nullopt: no node that answers runs that witness.
std::optional<Survivor> find_hosted_witness(const NodeId& id, const std::vector<NodeReport>& all) {
  for (const NodeReport& report : all) {
    for (const auto& [name, value] : report.info) {
      if (!name.starts_with("hosted_witness")) continue;
      const InfoFields parts = parse_info_parts(value);
      if (field_text(parts, "id") != id.hex()) continue;
      Survivor witness{report.member, /*is_witness=*/true, field_number(parts, "recovering") != 0};
      if (parts.contains("log_offset")) {
        witness.log = {unsigned_field(parts, "log_term"), unsigned_field(parts, "log_offset"),
                       /*is_whole=*/true};
      }
      return witness;
    }
  }
  return std::nullopt;
}

// Says why the shard's hosted witness doesn't help. `witness` is unset if it doesn't answer.
void note_witness_fault(const std::optional<Survivor>& witness, const Reports& shard,
                        const std::vector<NodeReport>& all, LostMajority* lost) {
  if (witness) {
    const std::string name = "the witness at " + witness->node.address();
    if (witness->is_recovering) {
      lost->witness_fault = name + " may lack its votes";
    } else if (lost->has_data() && witness->log > lost->survivors.front().log) {
      lost->witness_fault =
          name + " knows of writes that " + lost->survivors.front().node.address() + " lacks";
    }
    return;
  }
  lost->witness_fault = "its witness doesn't answer";
  lost->has_unasked_witness = std::ranges::any_of(all, [&shard](const NodeReport& host) {
    return host.info.empty() && !host.member.failed &&
           field_text(shard.front()->info, "shard_witness") == host.member.address();
  });
}

// The newest one that a node of the shard has stored.
ShardConfig newest_config(const Reports& shard) {
  ShardConfig newest;
  for (const NodeReport* report : shard) {
    const ConfigStamp stamp{unsigned_field(report->info, "shard_config_term"),
                            unsigned_field(report->info, "shard_config_version")};
    if (stamp > newest.stamp)
      newest = {stamp, ids_in(report->info, "shard_voters"),
                ids_in(report->info, "shard_former_voters")};
  }
  return newest;
}

bool has_sound_majority(const ShardConfig& config, const std::map<std::string, Survivor>& living) {
  return std::ranges::any_of(living, [&](const auto& entry) {
    const Survivor& heir = entry.second;
    return !heir.is_witness && config.has_majority([&](const NodeId& id) {
      const auto voter = living.find(id.hex());
      if (voter == living.end() || voter->second.is_recovering) return false;
      // A primary's offset may be older than its witness's mark, as the nodes answer at different times.
      const bool is_ahead =
          voter->second.is_witness && !heir.node.is_primary() && voter->second.log > heir.log;
      return !heir.is_recovering && !is_ahead;
    });
  });
}

// Whether a sound witness is ahead of all members with data, so that the log of its mark is lost. If all of
// those members are recovering, they elect one of themselves (ShardGroup::is_ahead()).
bool is_blocked_by_witness(const std::map<std::string, Survivor>& voters) {
  std::optional<LogMark> mark;
  std::optional<LogMark> longest;
  bool has_sound_copy = false;
  for (const auto& [id, voter] : voters) {
    if (voter.is_witness) {
      if (!voter.is_recovering) mark = std::max(mark, voter.log);
    } else if (voter.is_member) {
      longest = std::max(longest, voter.log);
      has_sound_copy = has_sound_copy || !voter.is_recovering;
    }
  }
  return has_sound_copy && mark > longest;
}

void add_names(const ClusterMember& member, std::set<std::string>* names) {
  names->insert({member.address(), member.id, member.id.substr(0, kShortIdDigits)});
}

// `shard` has the reports that name its id.
std::optional<LostMajority> judge_shard(const Reports& shard, const std::vector<NodeReport>& all) {
  const ShardConfig config = newest_config(shard);
  // A node with an empty folder is a shard of its own until it has been given a place.
  const auto has_place = [](const NodeReport* report) {
    return !report->member.primary.empty() || !report->member.slots.empty();
  };
  if (config.empty() || std::ranges::none_of(shard, has_place)) return std::nullopt;
  LostMajority lost;
  std::vector<NodeId> hosted;
  std::map<std::string, Survivor> living;  // by id
  for (const NodeReport* report : shard) living.emplace(report->member.id, survivor_of(*report));
  for (const NodeId& id : config.nodes()) {
    if (is_hosted_witness(id, shard)) {
      hosted.push_back(id);
      continue;
    }
    ++lost.members;
    const auto report = std::ranges::find(all, id.hex(), [](const auto& r) { return r.member.id; });
    if (report == all.end()) {
      lost.silent.emplace_back().id = id.hex();
      lost.silent.back().failed = true;
    } else if (answers_itself(*report)) {
      living.emplace(id.hex(), survivor_of(*report)).first->second.is_member = true;
    } else {
      lost.silent.push_back(report->member);
      const auto is_at_its_address = [&report](const NodeReport& other) {
        return !other.info.empty() && other.member.address() == report->member.address();
      };
      if (std::ranges::any_of(all, is_at_its_address)) lost.silent.back().port = 0;
    }
  }
  std::map<std::string, Survivor> voters = living;
  for (const NodeId& id : hosted) {
    if (const auto witness = find_hosted_witness(id, all)) voters.emplace(id.hex(), *witness);
  }
  if (has_sound_majority(config, voters)) return std::nullopt;

  lost.needs_reset = lost.silent.empty() && is_blocked_by_witness(voters);
  for (const auto& [id, survivor] : living) lost.survivors.push_back(survivor);
  sort_by_completeness(&lost.survivors);
  for (const NodeId& id : hosted)
    note_witness_fault(find_hosted_witness(id, all), shard, all, &lost);
  const bool is_only_shard = shard.front()->info.contains("replica_set");
  for (const NodeReport& report : all) {
    const ClusterMember& member = report.member;
    const bool belongs = is_only_shard || living.contains(member.id) ||
                         std::ranges::count(lost.silent, member.id, &ClusterMember::id) != 0;
    if (belongs) add_names(member, &lost.nodes);
    if (belongs && !member.slots.empty()) lost.primary = name_of_member(member);
  }
  lost.name = is_only_shard
                  ? "the replica set"
                  : "the shard of " +
                        (lost.primary.empty() ? shard.front()->member.address() : lost.primary);
  return lost;
}

std::string cause_of(const LostMajority& shard) {
  std::string cause;
  const auto add = [&cause](const std::string& part) {
    cause += (cause.empty() ? "" : "; ") + part;
  };
  for (const ClusterMember& member : shard.silent) {
    add(name_of_member(member) + (member.port == 0 ? " is gone" : " doesn't answer"));
  }
  for (const Survivor& survivor : shard.survivors) {
    if (survivor.is_recovering && survivor.is_member)
      add(survivor.node.address() + " may lack writes");
    if (survivor.is_witness && shard.has_data() && survivor.log > shard.survivors.front().log)
      add("the witness knows of writes that " + shard.survivors.front().node.address() + " lacks");
  }
  if (!shard.witness_fault.empty()) add(shard.witness_fault);
  return cause.empty() ? "its members have not caught up" : cause;
}

}  // namespace

void sort_by_completeness(std::vector<Survivor>* survivors) {
  std::ranges::stable_sort(*survivors, std::greater(), [](const Survivor& survivor) {
    // A node that is installing a snapshot has its primary's offset before it has the rows.
    const bool counts_log = survivor.has_whole_log();
    return std::tuple(survivor.has_data(), counts_log, counts_log ? 0 : survivor.keys, survivor.log,
                      survivor.node.is_primary(), !survivor.is_recovering);
  });
  // A salvage leaves no log to compare, so only the keys can tell that the longest log is far behind.
  const auto salvaged = std::ranges::find_if(*survivors, &Survivor::is_salvaged);
  if (salvaged != survivors->end() && salvaged->keys > survivors->front().keys)
    std::rotate(survivors->begin(), salvaged, std::next(salvaged));
}

std::vector<LostMajority> find_lost_majorities(const std::vector<NodeReport>& reports) {
  std::map<std::string, Reports> shards;  // by id
  for (const NodeReport& report : reports) {
    if (answers_itself(report) && report.info.contains("shard_id"))
      shards[field_text(report.info, "shard_id")].push_back(&report);
  }
  std::vector<LostMajority> found;
  for (const auto& [id, shard] : shards) {
    if (std::optional<LostMajority> lost = judge_shard(shard, reports))
      found.push_back(std::move(*lost));
  }
  return found;
}

std::string name_of_member(const ClusterMember& member) {
  return member.port != 0 ? member.address() : "node " + member.id.substr(0, kShortIdDigits);
}

void replace_consequences(const LostMajority& shard, std::vector<HealthProblem>* problems) {
  constexpr std::string_view kInShard[] = {
      "disk-unfit", "incomplete-copy", "last-copy",     "no-margin",  "no-primary", "no-quorum",
      "node-down",  "not-counted",     "not-following", "not-formed", "proof-old",  "unreachable"};
  // The silent members may be seeds, and the other primaries may need their votes.
  constexpr std::string_view kAnywhere[] = {"cut-off", "seed-unreachable"};
  std::erase_if(*problems, [&](const HealthProblem& problem) {
    const bool is_in_shard = shard.nodes.contains(problem.node);
    return (is_in_shard && std::ranges::count(kInShard, problem.kind) != 0) ||
           ((is_in_shard || !shard.silent.empty()) &&
            std::ranges::count(kAnywhere, problem.kind) != 0);
  });
  problems->insert(
      problems->begin(),
      HealthProblem::of(
          Severity::kCritical, "no-quorum", shard.primary,
          fmt::format("T{} has no majority of its {} members, so it takes no writes: {}",
                      shard.name.substr(1), shard.members, cause_of(shard)),
          shard.needs_reset
              ? "No member is missing, and none can be elected. Run 'syntropy cluster recover'."
              : "Start the missing members with their folders. If those are lost for good, run "
                "'syntropy cluster recover'."));
}

}  // namespace syntropy
