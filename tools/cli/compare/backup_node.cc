#include "tools/cli/compare/backup_node.h"

#include <spdlog/spdlog.h>

#include "syntropy/node.h"

namespace syntropy {

BackupNode::BackupNode(BackupFolder folder) : folder_(std::move(folder)) {}

BackupNode::~BackupNode() = default;

Result<std::unique_ptr<BackupNode>> BackupNode::open(const BackupLocation& location,
                                                     const RestoreChoice& choice,
                                                     const std::string& temp_dir,
                                                     BackupPulse pulse) {
  Result<BackupFolder> folder = BackupFolder::open(location);
  if (!folder.ok()) return folder.status();
  auto served = std::make_unique<BackupNode>(*std::move(folder));
  const Result<RestorePoint> point = choose_restore_point(served->folder_.catalog(), choice);
  if (!point.ok()) return point.status();
  served->time_ms_ = point->time_ms();
  served->state_ =
      std::make_unique<RestoreState>(served->folder_, *point, RestoreSelection(), std::move(pulse));
  spdlog::set_level(spdlog::level::off);
  const Status loaded = served->state_->load(temp_dir);
  const Result<std::string> store = loaded.ok() ? served->state_->write_store() : loaded;
  if (!store.ok()) return store.status();
  served->address_.socket = *store + ".sock";
  Result<Node> node =
      Node::open({.dir = *store,
                  .config = {{"unixsocket", served->address_.socket},
                             {"databases", std::to_string(served->state_->databases())},
                             {"appendfsync", "no"},
                             {"block-cache-size", "128mb"}}});
  if (!node.ok()) return node.status();
  served->node_ = std::make_unique<Node>(*std::move(node));
  return served;
}

}  // namespace syntropy
