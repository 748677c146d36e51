// BackupLink: the tool's connection to one node, for the command BACKUP. The node's session ends with it.
//
// Errors name the node. kUnavailable: trying again may help.
//
// Thread safety: one thread.
#pragma once

#include <memory>
#include <string>

#include "server/backup/backup_source.h"
#include "server/protocol/client/node_connection.h"

namespace syntropy {

class BackupLink final : public FrozenShard {
 public:
  static Result<std::shared_ptr<BackupLink>> open(const NodeAddress& address);
  BackupLink(std::string address, NodeConnection connection)
      : address_(std::move(address)), connection_(std::move(connection)) {}

  /// The reply, which is no error and has at least so many elements. Once the connection has failed,
  /// all calls fail.
  Result<RespReply> ask(const RespCommand& command, size_t elements = 0);
  /// Sends BACKUP OPEN, and returns its reply of five elements at least. `mode`: its first argument, or
  /// empty. It tells the node which format this tool reads. kInvalidArgument: the node is too old for it.
  Result<RespReply> open_session(std::string_view mode);
  void set_timeout_s(double timeout_s) { connection_.set_timeout_s(timeout_s); }
  const std::string& address() const { return address_; }

  Result<BackupPage> read_rows(const std::string& from, const std::string& to,
                               const std::string& hashes) override;
  Status close_rows() override { return ask({"BACKUP", "COPIED"}).status(); }
  Result<std::vector<std::string>> list_users() override;
  /// A node may close idle connections.
  void keep_alive() override { (void)ask({"INFO", "cluster"}); }
  Status unexpected_reply() const;

 private:
  Status needs_upgrade() const;

  std::string address_;
  NodeConnection connection_;
  Status broken_;
};

}  // namespace syntropy
