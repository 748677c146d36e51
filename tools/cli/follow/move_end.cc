#include "tools/cli/follow/move_end.h"

#include <fmt/format.h>

#include "tools/cli/compare/server_survey.h"

namespace syntropy {

Result<bool> MoveEnd::refresh() {
  Result<Topology> found = finder_.find();
  if (!found.ok()) return found.status();
  for (ShardNodes& shard : found->shards) shard.primary.timeout_s = address_.timeout_s;
  const bool has_changed = topology_ && !topology_->has_same_owners(*found);
  if (has_changed) reset();
  topology_ = *std::move(found);
  return has_changed;
}

Result<RespKeyServer*> MoveEnd::database(uint32_t db) {
  if (const auto known = databases_.find(db); known != databases_.end()) return known->second.get();
  Result<std::unique_ptr<RespKeyServer>> opened = open_database(db);
  if (!opened.ok()) return opened.status();
  return (databases_[db] = std::move(*opened)).get();
}

Result<std::unique_ptr<RespKeyServer>> MoveEnd::open_database(uint32_t db) const {
  Result<std::unique_ptr<RespKeyServer>> opened =
      RespKeyServer::open(topology_->shards.front().primary, db, {}, clock_);
  if (opened.ok()) return opened;
  const std::string why(opened.status().message());
  if (why.find("SELECT with: ERR") != why.npos) {
    return Status::invalid_argument(
        fmt::format("the {} has no database {}. Raise its '{}'", name_, db,
                    topology_->is_cluster ? "cluster-databases" : "databases"));
  }
  const bool is_final = why.find("NOPERM") != why.npos || why.find("NOAUTH") != why.npos;
  return is_final ? Status::invalid_argument(why) : Status::unavailable(why);
}

Status MoveEnd::refusal(const RespCommand& command, const RespReply& reply) const {
  const bool is_final =
      reply.is_error("NOPERM") || reply.is_error("NOAUTH") || reply.is_error("ERR");
  return {is_final ? StatusCode::kInvalidArgument : StatusCode::kUnavailable,
          fmt::format("the {} answers {} with: {}", name_, command[0], reply.text)};
}

Result<std::vector<RespReply>> MoveEnd::ask(uint32_t db, const std::vector<RespCommand>& commands) {
  const Result<RespKeyServer*> server = database(db);
  if (!server.ok()) return server.status();
  Result<std::vector<RespReply>> replies = (*server)->router().ask(commands);
  if (!replies.ok()) return Status::unavailable(std::string(replies.status().message()));
  for (size_t i = 0; i < commands.size(); ++i) {
    const RespReply& reply = (*replies)[i];
    if (reply.is_error() && !reply.is_error("ERR") && !reply.is_error("WRONGTYPE") &&
        !reply.is_error("NOGROUP") && !reply.is_error("BUSYGROUP"))
      return refusal(commands[i], reply);
  }
  return replies;
}

Result<std::vector<RespReply>> MoveEnd::ask_primaries(const RespCommand& command) {
  const Result<RespKeyServer*> server = database(0);
  if (!server.ok()) return server.status();
  std::vector<RespReply> replies;
  for (size_t node = 0; node < (*server)->router().node_count(); ++node) {
    Result<RespReply> reply = (*server)->router().ask_node(node, command);
    if (!reply.ok()) return Status::unavailable(std::string(reply.status().message()));
    if (reply->is_error()) return refusal(command, *reply);
    replies.push_back(*std::move(reply));
  }
  return replies;
}

Result<std::set<uint32_t>> MoveEnd::used_databases() {
  const Result<RespKeyServer*> server = database(0);
  if (!server.ok()) return server.status();
  const Result<DatabaseSurvey> survey = survey_databases((*server)->router());
  if (survey.ok() && survey->used) return *survey->used;
  return Status::unavailable("the " + name_ + " doesn't say which databases hold keys");
}

}  // namespace syntropy
