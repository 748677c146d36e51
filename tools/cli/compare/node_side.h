// NodeSide: a running node as a side of a comparison row by row, by its RECONCILE commands
// (docs/internals/merkle.md, "Over RESP").
//
// Thread safety: as a ReconcileSide's.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/protocol/client/node_connection.h"
#include "tools/cli/compare/reconcile_side.h"
#include "tools/cli/node_status.h"

namespace syntropy {

/// What RECONCILE VERIFY answers.
struct NodeVerdict {
  uint64_t rows = 0;
  std::vector<uint16_t> wrong_slots;
  std::vector<std::string> rotten;  // row keys, encoded
  std::vector<uint64_t> lost;       // positions (merkle/row_mark.h) at which a row is gone
  uint64_t unnamed_leaves = 0;
  /// A node of the tree (merkle/tree.h).
  struct Leaf {
    unsigned level = 0;
    uint64_t index = 0;
  };
  std::vector<Leaf> wrong_leaves;   // all of them
  std::vector<std::string> broken;  // row keys of long strings that lack pieces
};

class NodeSide final : public ReconcileSide {
 public:
  /// Connects. kInvalidArgument: it is no Syntropy node, or one that keeps no trees.
  static Result<std::unique_ptr<NodeSide>> open(const NodeAddress& address);

  /// Whether rows of these slots may be written to it. kInvalidArgument says why not: it follows
  /// another node, or is one of a cluster that doesn't serve them.
  Status check_writable(const SlotRanges& slots);
  /// Whether it belongs to a replica set or a cluster.
  Result<bool> is_member();
  /// Holds its rows against its trees.
  Result<NodeVerdict> verify(const SlotRange& range);

  /// All rows that it has in the leaf.
  Result<std::vector<ReconcileRow>> fetch(const NodeVerdict::Leaf& leaf);
  /// Gives it all rows that another node has in a wrong leaf, of which it takes those that are
  /// rotten or gone; how many.
  Result<uint64_t> mend(const NodeVerdict::Leaf& leaf, const std::vector<ReconcileRow>& rows);

  Result<Step> begin(const SlotRanges& slots) override;
  Result<Step> go_on(const std::vector<std::string>& replies) override;
  Result<std::vector<std::string>> answer(const std::vector<std::string>& requests) override;
  Result<std::string> exchange(const std::string& request) override;
  Result<uint64_t> stale_slots() override;
  bool in_use() const override { return true; }
  WireTraffic traffic() const override { return {connection_.bytes(), connection_.round_trips()}; }

 private:
  NodeSide(const NodeAddress& address, NodeConnection connection)
      : name_(address.text()), connection_(std::move(connection)) {}

  Result<InfoFields> info(const std::string& section);
  /// The replies; an error reply among them is an error.
  Result<std::vector<RespReply>> ask(const std::vector<RespCommand>& commands);
  /// The rows at these positions, ascending.
  Result<std::vector<ReconcileRow>> fetch(const std::vector<uint64_t>& positions);
  Result<Step> step(RespCommand command);
  Status unexpected(std::string_view command) const;

  std::string name_;  // for messages
  NodeConnection connection_;
};

}  // namespace syntropy
