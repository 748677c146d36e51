#include "server/admin/recovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>

#include "storage/base/shell_quote.h"

namespace syntropy {
namespace {

NodeReport ask_standing(NodeCaller& nodes, const ClusterMember& member) {
  if (member.handshake || (member.port == 0 && !member.myself)) return {member};
  const Result<RespReply> reply = nodes.ask(member, {"INFO", "default", "problems"});
  return {member, parse_info(reply_text(reply)), std::string(reply.status().message())};
}

Status refuse_without_data(const std::string& name) {
  return Status::invalid_argument(
      "no node with the data of " + name +
      " answers. Start one that has its disk. If none has, restore a "
      "backup: into a new replica set, or after 'syntropy cluster add --in-place-of'");
}

// Why there is nothing to recover.
Status refuse_recovery(const std::vector<NodeReport>& reports) {
  for (const NodeReport& report : reports) {
    const auto serves_shard = [&report](const NodeReport& other) {
      return !other.info.empty() && other.member.primary == report.member.id;
    };
    if (!report.member.slots.empty() && report.info.empty() &&
        std::ranges::none_of(reports, serves_shard))
      return refuse_without_data("the shard of " + name_of_member(report.member));
  }
  return Status::invalid_argument(
      "a majority of the members is sound, so there is nothing to recover: it elects a primary by "
      "itself. Replace a lost member, or remove it with 'syntropy cluster remove'");
}

Status check_recoverable(const LostMajority& shard, const std::vector<NodeReport>& reports) {
  if (!shard.has_data()) return refuse_without_data(shard.name);
  if (shard.has_unasked_witness) {
    return Status::invalid_argument(
        "the node that hosts the witness of " + shard.name +
        " doesn't answer this tool, but the other nodes don't take it for down. If it has just "
        "failed, run the command again in a few seconds");
  }
  for (const NodeReport& report : reports) {
    const ClusterMember& member = report.member;
    if (member.failed || std::ranges::count(shard.silent, member.id, &ClusterMember::id) == 0)
      continue;
    return Status::invalid_argument(fmt::format(
        "{} doesn't answer this tool{}, but the other nodes don't take it for down. If it has just "
        "failed, run the command again in a few seconds",
        name_of_member(member), report.error.empty() ? "" : " (" + report.error + ")"));
  }
  return {};
}

std::string copy_of(const Survivor& survivor) {
  if (survivor.is_witness) return "a witness";
  if (!survivor.has_data()) return "empty";
  const bool may_lack_writes = survivor.is_recovering && survivor.is_member;
  const std::string log = survivor.has_whole_log()
                              ? fmt::format("log up to offset {}", survivor.log->offset)
                              : "an incomplete copy";
  return fmt::format("keys: {}, {}{}", survivor.keys, log,
                     may_lack_writes ? ", may lack writes that it has acknowledged" : "");
}

}  // namespace

Result<std::vector<LostMajority>> find_recoverable_shards(NodeCaller& nodes,
                                                          const ClusterMembers& members) {
  std::vector<NodeReport> reports;
  for (const ClusterMember& member : members) reports.push_back(ask_standing(nodes, member));
  std::vector<LostMajority> shards = find_lost_majorities(reports);
  if (shards.empty()) return refuse_recovery(reports);
  for (const LostMajority& shard : shards) {
    if (Status fits = check_recoverable(shard, reports); !fits.ok()) return fits;
  }
  return shards;
}

std::vector<std::string> describe_recovery(const LostMajority& shard) {
  assert(shard.has_data());
  const Survivor& heir = shard.survivors.front();
  std::vector<std::string> lines = {
      fmt::format("{} has no sound majority of its {} members", shard.name, shard.members),
      fmt::format("go on with {} as the primary: no survivor has a more complete copy ({})",
                  heir.node.address(), copy_of(heir))};
  for (const Survivor& other : shard.survivors) {
    if (&other == &heir) continue;
    lines.push_back(fmt::format("keep {} ({}){}", other.node.address(), copy_of(other),
                                other.has_data() ? "; what only it has is set aside" : ""));
    if (other.is_witness && other.log > heir.log)
      lines.emplace_back("WARNING  the witness knows of later writes. These are lost");
  }
  if (!shard.witness_fault.empty()) lines.push_back("NOTE  " + shard.witness_fault);
  for (const ClusterMember& member : shard.silent)
    lines.push_back("forget " + name_of_member(member) + ", and give up its data");
  lines.emplace_back(
      "WARNING  acknowledged writes that no survivor has are lost. Writes that got no reply may "
      "appear");
  if (!shard.silent.empty()) {
    lines.emplace_back(
        "WARNING  the forgotten members must be stopped for good. If they are only cut off, or "
        "start again with their folders, they may serve beside this primary");
  }
  return lines;
}

OperationSteps recover_operation(const std::vector<LostMajority>& shards) {
  OperationSteps steps;
  for (const LostMajority& shard : shards) {
    OperationStep& step = steps.emplace_back(
        OperationStep{.node = shard.survivors.front().node, .words = {"CLUSTER", "RECOVER"}});
    for (const ClusterMember& member : shard.silent) step.words.push_back(member.id);
  }
  // Only then: a primary of a cluster may have to wait for most of the others.
  for (const LostMajority& shard : shards) {
    steps.push_back({.kind = OperationStep::Kind::kAwaitLead,
                     .node = shard.survivors.front().node,
                     .awaited = "it leads the survivors"});
  }
  return steps;
}

std::vector<std::string> work_after_recovery(NodeCaller& nodes, const LostMajority& shard) {
  const ClusterMember& primary = shard.survivors.front().node;
  const InfoFields info = ask_standing(nodes, primary).info;
  const std::string name =
      info.contains("replica_set") ? shard.name : "the shard of " + primary.address();
  std::vector<std::string> lines;
  if (field_number(info, "set_aside_entries") != 0)
    lines.push_back("next: look at the writes that are set aside, with 'syntropy set-aside list'");
  const Result<ClusterMembers> members = nodes.members_at(primary);
  const size_t count =
      members.ok() ? 1 + std::ranges::count(*members, primary.id, &ClusterMember::primary) : 0;
  if (count >= shard.members) return lines;
  lines.push_back(
      fmt::format("next: bring {} back to {} members; until then, it may keep one copy of a "
                  "write. Start the lost ones with empty folders{}",
                  name, shard.members,
                  info.contains("replica_set")
                      ? ""
                      : ". Without seeds, add each with: syntropy cluster add NODE --replica-of " +
                            shell_quote(primary.address())));
  return lines;
}

}  // namespace syntropy
