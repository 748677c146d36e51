#include "tools/cli/backup/backup_link.h"

#include <fmt/format.h>

namespace syntropy {

Status BackupLink::unexpected_reply() const {
  return Status::invalid_argument("the node at " + address_ + " sent an unexpected reply");
}

Status BackupLink::needs_upgrade() const {
  return Status::invalid_argument(
      "the node at " + address_ +
      " runs a version that is too old for this tool: upgrade it, or use the tool of its version");
}

Result<RespReply> BackupLink::ask(const RespCommand& command, size_t elements) {
  if (!broken_.ok()) return broken_;
  Result<std::vector<RespReply>> replies = connection_.pipeline({command});
  broken_ = replies.status();
  if (!broken_.ok()) return broken_;
  RespReply& reply = replies->front();
  if (reply.is_error("ERR unknown command")) {
    return Status::invalid_argument(
        fmt::format("the server at {} has no {} command: it is not Syntropy, or needs an upgrade",
                    address_, command[0]));
  }
  if (reply.is_error("ERR syntax")) return needs_upgrade();
  for (const std::string_view passing : {"TRYAGAIN ", "LOADING ", "BUSY ", "CLUSTERDOWN "}) {
    if (reply.is_error(passing))
      return Status::unavailable(address_ + ": " + reply.text.substr(passing.size()));
  }
  if (reply.is_error())
    return Status::invalid_argument(
        fmt::format("the node at {} answers {} with: {}", address_, command[0], reply.text));
  if (reply.elements.size() < elements) return unexpected_reply();
  return std::move(reply);
}

Result<RespReply> BackupLink::open_session(std::string_view mode) {
  constexpr size_t kElements = 5;
  RespCommand open = {"BACKUP", "OPEN"};
  if (!mode.empty()) open.emplace_back(mode);
  open.insert(open.end(), {"FORMAT", std::to_string(kBackupFormat)});
  Result<RespReply> reply = ask(open);
  if (reply.ok() && reply->elements.size() < kElements) return needs_upgrade();
  return reply;
}

Result<std::shared_ptr<BackupLink>> BackupLink::open(const NodeAddress& address) {
  Result<NodeConnection> connection = NodeConnection::open(address);
  if (!connection.ok()) return connection.status();
  return std::make_shared<BackupLink>(address.text(), std::move(*connection));
}

Result<BackupPage> BackupLink::read_rows(const std::string& from, const std::string& to,
                                         const std::string& hashes) {
  Result<RespReply> reply = ask({"BACKUP", "ROWS", from, to, hashes}, 5);
  if (!reply.ok()) return reply.status();
  std::vector<RespReply>& parts = reply->elements;
  return BackupPage{std::move(parts[0].text), std::move(parts[1].text), std::move(parts[2].text),
                    static_cast<uint64_t>(parts[3].integer),
                    static_cast<uint64_t>(parts[4].integer)};
}

Result<std::vector<std::string>> BackupLink::list_users() {
  const Result<RespReply> users = ask({"ACL", "LIST"});
  if (!users.ok()) return users.status();
  return users->flattened();
}

}  // namespace syntropy
