#include "tools/cli/guards/linked_site.h"

#include <fmt/format.h>

#include <vector>

#include "server/services/health/info_fields.h"
#include "tools/cli/topology.h"

namespace syntropy {
namespace {

// INFO sites. It has no fields if the server isn't Syntropy.
Result<InfoFields> ask_site_fields(const NodeAddress& address) {
  Result<NodeConnection> node = NodeConnection::open(address);
  if (!node.ok()) return node.status();
  const Result<std::string> info = node->call_text({"INFO", "sites"});
  if (info.ok()) return parse_info(*info);
  if (info.status().is(StatusCode::kUnavailable)) return info.status();
  // A server calls a command unknown before it checks the user's rights, and only Syntropy knows SITE.
  const Result<std::vector<RespReply>> probe = node->pipeline({{"SITE", "HELP"}});
  if (!probe.ok()) return probe.status();
  if (probe->front().is_error("ERR")) return InfoFields();
  return Status::invalid_argument(
      fmt::format("{}. The tool needs INFO to make sure that it overwrites no linked site",
                  info.status().message()));
}

}  // namespace

Result<bool> is_linked_site(const NodeAddress& address) {
  Result<InfoFields> fields = ask_site_fields(address);
  // The front of a machine has no store of its own, so a shard has to tell.
  if (fields.ok() && fields->contains("site_enabled") && is_front_of_machine(address)) {
    const Result<Topology> topology = TopologyFinder(address).find();
    fields = topology.ok() ? ask_site_fields(topology->shards.front().primary) : topology.status();
  }
  if (!fields.ok()) return fields.status();
  return field_number(*fields, "site_enabled") != 0;
}

Status linked_site_refusal(std::string_view name) {
  return Status::invalid_argument(fmt::format(
      "{} is a linked site, so nothing was changed. A copy would be a new write there, and all "
      "sites would count its changes twice. Sites are repaired only by their merge: bring their "
      "links up ('syntropy site status' shows them), and run 'syntropy site compare'",
      name));
}

Status check_not_linked_site(const NodeAddress& address) {
  const Result<bool> is_site = is_linked_site(address);
  return is_site.ok() && *is_site ? linked_site_refusal(address.text()) : is_site.status();
}

}  // namespace syntropy
