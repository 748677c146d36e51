#include "storage/row/joinable.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {

Result<Joinable> parse_joinable(const RowView& row) {
  assert(kind_entry(row.kind).join != nullptr);
  Joinable value{row.version, row.expires_at_ms, {}, {}, {}};
  ByteReader reader(row.payload);
  read_version(&reader, &value.changed);
  read_version(&reader, &value.expiry_version);
  if (!reader.ok() || value.changed < std::max(value.version, value.expiry_version)) {
    return Status::corruption("the versions of a " + std::string(kind_entry(row.kind).join->name) +
                              " are ill-formed");
  }
  value.state = reader.rest();
  return value;
}

Status check_joinable(const RowView& row) {
  const Result<Joinable> value = parse_joinable(row);
  return value.ok() ? kind_entry(row.kind).join->check(value->state) : value.status();
}

void write_joinable(ByteWriter* writer, RowKind kind, const Joinable& value) {
  assert(layout_of(kind) == Layout::kJoinable);
  write_row(writer, {kind, value.version, value.expires_at_ms, {}});
  write_version(writer, value.changed);
  write_version(writer, value.expiry_version);
  writer->write_bytes(value.state);
}

std::string encode_joinable(RowKind kind, const Joinable& value) {
  std::string row(kMaxJoinableHeadBytes + value.state.size(), '\0');
  ByteWriter writer(row.data());
  write_joinable(&writer, kind, value);
  row.resize(static_cast<size_t>(writer.end() - row.data()));
  return row;
}

bool merge_joinables(const RowView& a, const RowView& b, std::string* out) {
  const bool has_left = layout_of(a.kind) == Layout::kJoinable && check_joinable(a).ok();
  const bool has_right = layout_of(b.kind) == Layout::kJoinable && check_joinable(b).ok();
  if (!has_left && !has_right) return false;
  if (has_left != has_right || a.kind != b.kind) {
    encode_row(std::pair(has_left, a.kind) > std::pair(has_right, b.kind) ? a : b, out);
    return true;
  }
  const Joinable left = *parse_joinable(a);
  const Joinable right = *parse_joinable(b);
  const std::string state = kind_entry(a.kind).join->join(left.state, right.state);
  const auto age_of = [](const Joinable& side) {
    return std::pair(side.expiry_version, side.expires_at_ms);
  };
  Joinable joined = age_of(left) >= age_of(right) ? left : right;
  joined.changed = std::max(left.changed, right.changed);
  joined.state = state;
  out->append(encode_joinable(a.kind, joined));
  return true;
}

}  // namespace syntropy
