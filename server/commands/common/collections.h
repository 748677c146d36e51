// What the commands on hashes, sets and sorted sets share: reading the key, steps of HSCAN and SSCAN, choosing at
// random.
//
// Thread safety: as handlers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/execution/command.h"
#include "storage/base/status.h"
#include "storage/types/collection_reader.h"

namespace syntropy {

/// The collection at the key, which may be absent; nothing after replying kWrongType.
std::optional<CollectionReader> elements_at(Call& call, std::string_view key, RowKind kind);

/// The same check alone, for a command that only writes. False after replying kWrongType.
bool check_kind(Call& call, std::string_view key, RowKind kind);

/// HDEL, SREM and ZREM.
void remove_named(Call& call, RowKind kind, EventClass type, std::string_view event);
/// HRANDFIELD and ZRANDMEMBER.
void reply_random_pairs(Call& call, RowKind kind);

/// HSCAN, SSCAN and ZSCAN. Of a small collection a step is all of it, as in Redis.
void scan_elements(Call& call, RowKind kind);

/// This thread's, for choosing elements.
Random& random_numbers();
/// Replies the name of one of them and returns it; or replies null.
std::optional<std::string> reply_any_name(Call& call, const CollectionReader& elements);
/// Replies `count` different elements, or all. If `count` is negative, it replies so many elements, of
/// which any may come several times.
void reply_random_elements(Call& call, const CollectionReader& elements, int64_t count,
                           bool with_values);

/// An integer whose sign gives a direction, so the lowest one is out of range. Nothing after replying
/// with an error.
std::optional<int64_t> negatable_argument(Call& call, size_t index);

/// The count of HRANDFIELD and SRANDMEMBER; nothing after replying with an error.
std::optional<int64_t> random_count(Call& call, size_t index);

/// Writes the members of a set as bulks. If they are a few integers they come in numeric order, as
/// they do from Redis, which keeps such a set sorted.
class MemberWriter {
 public:
  static constexpr size_t kMaxSorted = 512;  // Redis' set-max-intset-entries

  explicit MemberWriter(ReplyWriter& reply) : reply_(reply) {}

  void add(std::string_view member);
  /// Call it after the last member. Returns how many there were.
  size_t finish();

 private:
  void write_held();

  ReplyWriter& reply_;
  size_t count_ = 0;
  std::vector<int64_t> held_;  // all members, as long as they are few and integers
};

}  // namespace syntropy
