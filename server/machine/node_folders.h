// NodeFolders: the folders of a machine's nodes, below `dir`.
//
//   nodes/NUMBER           a node. The node writes its id into the file `node-id` there
//   nodes/retired-NAME     a node that was forgotten. It is never started again
//   nodes.new              exists while the store in `dir` moves there, to become the first node
//
// Invariant: each change is one durable rename, or is finished by the next start.
//
// Thread safety: one thread.
#pragma once

#include <string>
#include <vector>

#include "membership/base/node_id.h"
#include "server/config/config.h"

namespace syntropy {

/// At a node, once its id is stored. kIoError names the file.
Status write_node_id(const std::string& dir, const NodeId& id);

class NodeFolders {
 public:
  /// Before the front opens its own store in `dir`. If a member of a set or a cluster has its store there,
  /// that becomes a node. kInvalidArgument: the store is of a standalone node or of a witness, or a folder
  /// has a number that has no port.
  static Result<NodeFolders> open(const Config& front);
  /// What open() would refuse. It changes nothing. The result: whether open() would adopt a store.
  static Result<bool> check(const Config& front);

  /// Ascending.
  const std::vector<unsigned>& numbers() const { return numbers_; }
  size_t retired() const { return retired_.size(); }
  /// No node: the node has yet to write its id.
  NodeId id_of(unsigned number) const;

  // Errors are kIoError, and name the folder.

  /// The new node begins with the front's users and secrets, so it is never open to more clients.
  Status create(unsigned number);
  /// The node must have ended.
  Status retire(unsigned number);
  Status delete_retired();

 private:
  explicit NodeFolders(std::string dir) : dir_(std::move(dir)) {}

  std::string path_of(unsigned number) const { return dir_ + "/nodes/" + std::to_string(number); }
  Status list(const Config& front);

  std::string dir_;
  std::vector<unsigned> numbers_;
  std::vector<std::string> retired_;  // paths
};

}  // namespace syntropy
