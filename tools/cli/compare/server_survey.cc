#include "tools/cli/compare/server_survey.h"

#include <algorithm>
#include <charconv>

#include "storage/base/text.h"
#include "tools/cli/node_status.h"

namespace syntropy {

Result<std::map<std::string, std::string>> libraries_of_node(RespRouter& router, size_t node) {
  const Result<RespReply> reply = router.ask_node(node, {"FUNCTION", "LIST", "WITHCODE"});
  if (!reply.ok()) return reply.status();
  // A server that has no such command has no functions. Any other refusal hides them.
  if (reply->is_error() && !reply->is_error("ERR") && !reply->is_error("MOVED ")) {
    return Status::invalid_argument(reply->text);
  }
  std::map<std::string, std::string> libraries;
  for (const RespReply& library : reply->elements) {
    std::map<std::string, std::string> fields;
    for (size_t i = 0; i + 1 < library.elements.size(); i += 2) {
      fields[library.elements[i].text] = library.elements[i + 1].text;
    }
    libraries[fields["library_name"]] = fields["library_code"];
  }
  return libraries;
}

Result<DatabaseSurvey> survey_databases(RespRouter& router) {
  DatabaseSurvey survey;
  const Result<RespReply> server = router.ask_node(0, {"INFO", "server"});
  if (!server.ok()) return server.status();
  survey.ignores_select = parse_info(server->text).contains("kvrocks_version");
  survey.used.emplace();
  for (size_t node = 0; node < router.node_count(); ++node) {
    const Result<RespReply> keyspace = router.ask_node(node, {"INFO", "keyspace"});
    if (!keyspace.ok()) return keyspace.status();
    if (!keyspace->is_text()) return DatabaseSurvey{std::nullopt, survey.ignores_select};
    for (const auto& [name, value] : parse_info(keyspace->text)) {
      uint32_t db = 0;
      if (name.starts_with("db") && parse_number(name.substr(2), &db)) {
        survey.used->insert(db);
      }
    }
  }
  return survey;
}

Result<bool> is_cluster(RespRouter& router) {
  const Result<RespReply> info = router.ask_node(0, {"INFO", "cluster"});
  if (!info.ok()) return info.status();
  return info->text.find("cluster_enabled:1") != std::string::npos;
}

Result<ServerLimits> request_limits(RespRouter& router) {
  ServerLimits limits;
  for (const auto& [option, limit] : {std::pair("proto-max-bulk-len", &limits.argument),
                                      std::pair("client-query-buffer-limit", &limits.request)}) {
    const Result<RespReply> reply = router.ask_node(0, {"CONFIG", "GET", option});
    if (!reply.ok()) return reply.status();
    if (reply->elements.size() != 2) continue;
    const std::string& text = reply->elements[1].text;
    std::from_chars(text.data(), text.data() + text.size(), *limit);
  }
  return limits;
}

Result<std::map<std::string, std::string>> load_libraries(RespRouter& router) {
  Result<std::map<std::string, std::string>> all = libraries_of_node(router, 0);
  for (size_t node = 1; all.ok() && node < router.node_count(); ++node) {
    Result<std::map<std::string, std::string>> more = libraries_of_node(router, node);
    if (!more.ok()) return more;
    for (const auto& [name, code] : *more) all->try_emplace(name);
    for (auto& [name, code] : *all) {
      if ((*more)[name] != code) code.clear();
    }
  }
  return all;
}

Result<std::string> store_library(RespRouter& router, const std::string& name,
                                  const std::optional<std::string>& code) {
  if (code && code->empty())
    return std::string("the primaries of the source don't all have the same code");
  for (size_t node = 0; node < router.node_count(); ++node) {
    if (!code) {
      const auto present = libraries_of_node(router, node);
      if (!present.ok()) return present.status();
      if (!present->contains(name)) continue;
    }
    const Result<RespReply> reply =
        router.ask_node(node, code ? RespCommand{"FUNCTION", "LOAD", "REPLACE", *code}
                                   : RespCommand{"FUNCTION", "DELETE", name});
    if (!reply.ok()) return reply.status();
    if (reply->is_error()) return reply->text.substr(0, reply->text.find(", with args"));
  }
  return std::string();
}

}  // namespace syntropy
