#include "server/admin/dashboard/survey.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <numeric>

#include "server/admin/machines_json.h"
#include "server/cluster/cluster.h"
#include "server/commands/cluster/cluster_view.h"
#include "server/config/config_store.h"
#include "server/services/health/cluster_problems.h"
#include "server/services/health/site_view.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

using nlohmann::json;
using InfoById = std::map<std::string, InfoFields>;

constexpr std::chrono::milliseconds kSurveyTimeout{1500};
constexpr std::chrono::milliseconds kSlotSurveyTimeout{4000};
constexpr int kSlotsPerPart = 128;
constexpr size_t kEventsShown = 100;
constexpr int64_t kSameEventMs = 5000;

/// The parts of the field `prefix`N that is about that replica.
InfoFields replica_line(const InfoFields& primary, const std::string& prefix,
                        const ClusterMember& replica) {
  for (size_t i = 0; primary.contains(prefix + std::to_string(i)); ++i) {
    InfoFields parts = parse_info_parts(field_text(primary, prefix + std::to_string(i)));
    if (parts["ip"] + ":" + parts["port"] == replica.address()) return parts;
  }
  return {};
}

json node_json(const ClusterMember& member, const InfoFields& info, const InfoFields& primary) {
  json node;
  node["id"] = member.id;
  node["address"] = member.address();
  node["host"] = member.host;
  node["role"] = member.primary.empty() ? "primary" : "replica";
  node["state"] = member.handshake ? "joining"
                  : member.failed  ? "down"
                  : info.empty()   ? "silent"
                                   : "up";
  for (const char* name :
       {"serving", "dashboard_port", "instantaneous_ops_per_sec", "used_memory_rss",
        "connected_clients", "storage_free_bytes", "merkle_mended_rows", "merkle_purged_rows",
        "sync_full", "recent_step_seconds", "recent_command_p99_usec", "recent_write_wait_p99_usec",
        "backup_age_seconds", "replica_set_witness"}) {
    if (info.contains(name)) node[name] = field_number(info, name);
  }
  if (info.empty()) return node;
  node["recent_ops_per_sec"] = field_text(info, "recent_ops_per_sec");
  node["keys"] = field_number(parse_info_parts(field_text(info, "db0")), "keys");
  node["witness_host"] = field_text(info, "shard_witness");
  node["backup_role"] = field_text(info, "backup_role");
  node["following"] = field_text(info, "master_link_status") == "up";
  if (const InfoFields link = replica_line(primary, "slave", member); !link.empty()) {
    node["lag_bytes"] = std::max<int64_t>(
        0, field_number(primary, "master_repl_offset") - field_number(link, "offset"));
  }
  const InfoFields proof = replica_line(primary, "merkle_replica", member);
  if (const int64_t age = field_number(proof, "equal_seconds_ago"); !proof.empty() && age >= 0)
    node["equal_seconds_ago"] = age;
  return node;
}

json shards_json(Cluster& cluster) {
  const ClusterView view = cluster.call(
      [](Cluster& on_loop) { return view_cluster(on_loop.membership(), on_loop.now()); });
  json shards = json::object();
  for (const ClusterView::Member& member : view.members) {
    const NodeId leader = view.leader_of(member);
    if (view.is_placeless(member)) continue;
    json& shard = shards[(view.find(leader) != nullptr ? leader : member.id).hex()];
    shard["nodes"].push_back(member.id.hex());
    for (const SlotRange& range : member.slots.ranges())
      shard["slots"].push_back(json::array({range.first, range.last}));
  }
  return shards;
}

json problems_json(const std::vector<HealthProblem>& all, uint64_t now_ms) {
  json list = json::array();
  for (const HealthProblem& problem : all) {
    json& entry = list.emplace_back();
    entry["level"] = severity_name(problem.level);
    entry["kind"] = problem.kind;
    entry["node"] = problem.node;
    entry["title"] = problem.title;
    entry["advice"] = problem.advice;
    entry["since_ms"] = problem.since_ms != 0 ? problem.since_ms : now_ms;
  }
  return list;
}

// The newest first. What several nodes report at about the same time is listed once.
json events_json(const InfoById& infos) {
  std::multimap<int64_t, InfoFields> all;
  for (const auto& entry : infos) {
    for (size_t i = 0; entry.second.contains(fmt::format("event{}", i)); ++i) {
      InfoFields event = parse_info_parts(field_text(entry.second, fmt::format("event{}", i)));
      event["text"] = field_text(entry.second, fmt::format("event{}_text", i));
      all.emplace(field_number(event, "at_ms"), event);
    }
  }
  json list = json::array();
  std::map<std::string, int64_t> listed_ms;
  for (auto at = all.rbegin(); at != all.rend() && list.size() < kEventsShown; ++at) {
    const int64_t newer_ms = std::exchange(listed_ms[at->second["text"]], at->first);
    if (newer_ms == 0 || newer_ms - at->first > kSameEventMs)
      list.emplace_back(at->second)["at_ms"] = at->first;
  }
  return list;
}

void add_running_moves(const Result<RespReply>& reply, json* moves) {
  for (InfoFields& move : reply_maps(reply)) {
    const std::string& state = move["state"];
    if (move["operation"] == "EXPORT" && state != "success" && state != "failed" &&
        state != "canceled")
      moves->emplace_back(move);
  }
}

// The newest entries first.
json set_aside_json(const Result<RespReply>& reply) {
  constexpr size_t kMaxEntries = 20;
  constexpr size_t kMaxKeyBytes = 128;
  json list = json::array();
  for (size_t i = reply.ok() ? reply->elements.size() : 0; i != 0 && list.size() < kMaxEntries;) {
    const std::vector<std::string> words = reply->elements[--i].flattened();
    if (words.size() < 6) continue;
    json& entry = list.emplace_back();
    entry["id"] = words[0];
    entry["at_ms"] = words[1];
    entry["transactions"] = words[2];
    entry["rows"] = words[3];
    entry["key"] = words[5].substr(0, kMaxKeyBytes);
  }
  return list;
}

// Null if this is no site.
json site_json(const std::vector<NodeReport>& reports) {
  SiteView view;
  for (const NodeReport& report : reports) {
    if (field_number(report.info, "site_slots") != 0)
      view.add_primary(report.member.address(), report.info);
  }
  if (view.name.empty()) return nullptr;
  json site;
  site["name"] = view.name;
  site["watermark_age_ms"] = view.watermark_age_ms;
  site["held_bytes"] = view.held_bytes;
  site["peers"] = json::array();
  for (const auto& [name, peer] : view.peers)
    site["peers"].emplace_back(peer.parts)["error"] = peer.error;
  return site;
}

json slowlog_json(const Result<RespReply>& reply) {
  json list = json::array();
  if (!reply.ok()) return list;
  for (const RespReply& entry : reply->elements) {
    // id, time, microseconds, the arguments, the client's address and its name
    const std::vector<std::string> words = entry.flattened();
    if (words.size() < 6) continue;
    json& slow = list.emplace_back();
    slow["at_s"] = words[1];
    slow["us"] = words[2];
    slow["command"] = fmt::format("{}", fmt::join(words.begin() + 3, words.end() - 2, " "));
    slow["client"] = words[words.size() - 2];
  }
  return list;
}

}  // namespace

Result<json> Survey::cached(Cache& cache, uint64_t keep_ms, json (Survey::*make)(const Members&)) {
  const std::lock_guard lock(cache.mutex);
  if (server_.clock.monotonic_us() / 1000 >= cache.until_ms) {
    const Result<Members> members = cache.calls.members();
    if (!members.ok()) return members.status();
    cache.value = (this->*make)(*members);
    cache.until_ms = server_.clock.monotonic_us() / 1000 + keep_ms;
  }
  return cache.value;
}

json Survey::survey_cluster(const Members& members) {
  json result;
  result["clustered"] = server_.cluster != nullptr;
  const ClusterConfig config = server_.config.current()->cluster;
  if (config.is_set()) result["set"] = config.replica_set;
  result["shards"] = server_.cluster != nullptr ? shards_json(*server_.cluster) : json::object();
  result["moves"] = json::array();
  std::vector<NodeCalls::Question> questions;
  for (const ClusterMember& member : members) {
    if (member.myself) {
      result["self"] = member.id;
      result["machines"] = machines_json(cluster_.calls.machines_at(member));
    }
    if (!can_be_asked(member)) continue;
    questions.push_back({member, {"INFO", "default", "problems", "recent", "sites"}});
    if (!member.slots.empty()) questions.push_back({member, {"CLUSTER", "GETSLOTMIGRATIONS"}});
  }
  const auto replies = cluster_.calls.ask_all(questions, kSurveyTimeout);
  InfoById infos;
  InfoFields errors;
  for (size_t i = 0; i < replies.size(); ++i) {
    if (questions[i].words[0] != "INFO") {
      add_running_moves(replies[i], &result["moves"]);
      continue;
    }
    infos[questions[i].node.id] = parse_info(reply_text(replies[i]));
    errors[questions[i].node.id] = replies[i].status().message();
  }
  std::vector<NodeReport> reports;
  for (const ClusterMember& member : members) {
    reports.push_back({member, infos[member.id], errors[member.id]});
    result["nodes"][member.id] = node_json(member, infos[member.id], infos[member.primary]);
    result["nodes"][member.id]["error"] = errors[member.id];
  }
  result["problems"] = problems_json(cluster_problems(reports), server_.clock.wall_ms());
  result["site"] = site_json(reports);
  result["events"] = events_json(infos);
  result["at_ms"] = server_.clock.wall_ms();
  result["anti_entropy_interval_s"] = server_.config.current()->replication.anti_entropy_interval_s;
  return result;
}

std::string Survey::problem_kinds() {
  const Result<json> surveyed = cluster();
  if (!surveyed.ok()) return "unreachable\n";
  std::string kinds;
  for (const json& problem : surveyed->at("problems")) {
    const std::string line = problem.at("kind").get<std::string>() + "\n";
    const bool is_notice =
        problem.at("level").get<std::string>() == severity_name(Severity::kNotice);
    if (!is_notice && kinds.find(line) == kinds.npos) kinds += line;
  }
  return kinds;
}

json Survey::survey_slots(const Members& members) {
  std::vector<NodeCalls::Question> questions;
  for (const ClusterMember& member : members) {
    if (!member.failed && !member.slots.empty())
      questions.push_back(
          {member, {"CLUSTER", "SLOT-STATS", "SLOTSRANGE", "0", "16383", "RECENT"}});
  }
  struct Measure {
    const char* name;
    SlotLoad load;
    std::vector<double> loads = std::vector<double>(kSlotCount);
    bool complete = true;
  };
  Measure measures[] = {
      {"keys", SlotLoad::kKeys}, {"bytes", SlotLoad::kBytes}, {"traffic", SlotLoad::kTraffic}};
  for (const Result<RespReply>& reply : slots_.calls.ask_all(questions, kSlotSurveyTimeout)) {
    const std::vector<std::string> words =
        reply.ok() ? reply->flattened() : std::vector<std::string>();
    for (Measure& measure : measures) {
      if (!reply.ok() || !add_slot_loads(words, measure.load, &measure.loads).ok())
        measure.complete = false;
    }
  }
  json result;
  for (const Measure& measure : measures) {
    result[measure.name]["complete"] = measure.complete;
    for (auto part = measure.loads.begin(); part != measure.loads.end(); part += kSlotsPerPart) {
      result[measure.name]["parts"].push_back(std::accumulate(part, part + kSlotsPerPart, 0.0));
    }
  }
  return result;
}

Result<json> Survey::node(const std::string& id, Lists lists) {
  NodeCalls calls(server_, stopping_);
  const Result<Members> members = calls.members();
  const auto member = members.ok() ? find_member(*members, id) : members.status();
  if (!member.ok()) return member.status();
  json result;
  // An address that has not joined must not get this node's password.
  if (!(*member)->myself && ((*member)->failed || (*member)->handshake)) {
    result["error"] =
        (*member)->address() + ((*member)->failed ? " is down." : " is still joining.");
    return result;
  }
  std::vector<NodeCalls::Question> questions = {{**member, {"INFO", "all"}}};
  if (lists.slow_commands) questions.push_back({**member, {"SLOWLOG", "GET", "10"}});
  const auto replies = calls.ask_all(questions, kSurveyTimeout);
  result["error"] = std::string(replies[0].status().message());
  result["info"] = parse_info(reply_text(replies[0]));
  if (lists.slow_commands) result["slow"] = slowlog_json(replies[1]);
  if (lists.set_aside && result["info"].value("set_aside_entries", "0") != "0") {
    result["set_aside"] =
        set_aside_json(calls.ask_all({{**member, {"CLUSTER", "LISTSETASIDE"}}}, kSurveyTimeout)[0]);
  }
  return result;
}

}  // namespace syntropy
