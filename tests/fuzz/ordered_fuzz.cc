// The input as a node of an order index, and as a HyperLogLog.
//
// Properties: a well-formed node can be searched, and is the same after an entry has gone and come
// back; the canonical form of a HyperLogLog has the same registers.

#include <cstdint>
#include <string>

#include "storage/keyspace/large/order_node.h"
#include "storage/row/hyperloglog.h"
#include "tests/fuzz/check.h"

namespace syntropy {
namespace {

std::string spliced(const OrderNode& node, const OrderNode::Edit& edit) {
  std::string bytes;
  ByteWriter writer = append_room(&bytes, node.bytes_after(edit));
  node.write_edited(edit, &writer);
  SYNTROPY_CHECK(writer.end() == bytes.data() + bytes.size());
  return bytes;
}

void check_node(std::string_view bytes) {
  if (!OrderNode::is_well_formed(bytes)) return;
  const OrderNode node(bytes);
  const size_t i = node.count_before(node.size() - 1) % node.size();
  SYNTROPY_CHECK(node.search(node.key(i)) <= node.size());
  SYNTROPY_CHECK(node.search_ends_first(node.key(i)) <= node.size());
  const std::string without = spliced(node, {i, i + 1});
  const OrderNode::Entry entry{node.key(i), node.value(i)};
  SYNTROPY_CHECK(spliced(OrderNode(without), {i, i, {&entry, 1}}) == bytes);
}

void check_registers(std::string_view bytes) {
  HyperLogLog first;
  if (!first.unite(bytes).ok()) return;
  const std::string canonical = first.encode();
  HyperLogLog second;
  SYNTROPY_CHECK(second.unite(canonical).ok() && second.encode() == canonical);
  SYNTROPY_CHECK(second.estimate() == first.estimate());
  SYNTROPY_CHECK(HyperLogLog::would_change(canonical, bytes) == first.add(bytes));
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  syntropy::check_node(input);
  syntropy::check_registers(input);
  return 0;
}
