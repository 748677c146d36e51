#include "storage/migrate/sites_counters.h"

#include <algorithm>

#include "storage/row/collection.h"
#include "storage/row/counter.h"

namespace syntropy {

bool last_increment_outlasts(const RowView& row, Version version) {
  if (counter_last_since(row) <= version.stamp) return false;
  return std::ranges::max(parse_counter(row)->entries, {}, &CounterEntry::stamp).since >
         version.stamp;
}

std::optional<Version> expiry_outlasted_by_counter(const RowView& expired, Version expiry_version,
                                                   const RowView& counter, uint64_t now_ms) {
  if (!is_counter(counter.kind) || counter.version > expired.version) return std::nullopt;
  const uint64_t at_ms = key_expiry(expired);
  if (at_ms == 0 || at_ms > now_ms) return std::nullopt;
  // No client has set an expiry of writer 0.
  if (expiry_version.writer == 0 || expiry_version <= expiry_version_of(counter))
    return std::nullopt;
  const Version deletion{std::max(hlc_stamp(at_ms, 0), *newest_stamp_of(expired) + 1), 0};
  return counter_last_since(counter) > deletion.stamp ? std::optional(deletion) : std::nullopt;
}

}  // namespace syntropy
