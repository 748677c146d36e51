#include "storage/row/sketch.h"

#include <algorithm>
#include <utility>

#include "storage/row/hyperloglog.h"

namespace syntropy {

Result<Sketch> parse_sketch(const RowView& row) {
  Sketch sketch{row.version, row.expires_at_ms, {}, {}, {}};
  ByteReader reader(row.payload);
  read_version(&reader, &sketch.changed);
  read_version(&reader, &sketch.expiry_version);
  if (!reader.ok() || sketch.changed < std::max(sketch.version, sketch.expiry_version)) {
    return Status::corruption("the versions of a HyperLogLog are ill-formed");
  }
  sketch.bytes = reader.rest();
  return sketch;
}

Status check_sketch(const RowView& row) {
  const Result<Sketch> sketch = parse_sketch(row);
  if (!sketch.ok()) return sketch.status();
  HyperLogLog registers;
  if (registers.unite(sketch->bytes).ok() && registers.encode() == sketch->bytes) return {};
  return Status::corruption("a HyperLogLog is damaged");
}

std::string encode_sketch(const Sketch& sketch) {
  std::string row;
  encode_row({RowKind::kSketch, sketch.version, sketch.expires_at_ms, {}}, &row);
  put_version(&row, sketch.changed);
  put_version(&row, sketch.expiry_version);
  row.append(sketch.bytes);
  return row;
}

bool merge_sketches(const RowView& a, const RowView& b, std::string* out) {
  const bool has_left = a.kind == RowKind::kSketch && check_sketch(a).ok();
  const bool has_right = b.kind == RowKind::kSketch && check_sketch(b).ok();
  if (!has_left && !has_right) return false;
  if (has_left != has_right) {
    encode_row(has_left ? a : b, out);
    return true;
  }
  const Sketch left = *parse_sketch(a);
  const Sketch right = *parse_sketch(b);
  HyperLogLog registers;
  (void)registers.unite(left.bytes);
  (void)registers.unite(right.bytes);
  const std::string bytes = registers.encode();
  const auto age_of = [](const Sketch& side) {
    return std::pair(side.expiry_version, side.expires_at_ms);
  };
  Sketch joined = age_of(left) >= age_of(right) ? left : right;
  joined.changed = std::max(left.changed, right.changed);
  joined.bytes = bytes;
  out->append(encode_sketch(joined));
  return true;
}

}  // namespace syntropy
