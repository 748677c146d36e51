#include "tests/sites/row_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "storage/row/collection.h"
#include "storage/row/counter.h"
#include "storage/row/sites/history_format.h"
#include "tests/simulation/process.h"

namespace syntropy::testing {
namespace {

std::string shown_bytes(std::string_view bytes, size_t max_bytes) {
  std::string text;
  for (const char c : bytes.substr(0, max_bytes))
    text +=
        c > ' ' && c <= '~' ? std::string(1, c) : fmt::format("\\{:02x}", static_cast<uint8_t>(c));
  return text;
}

// The writer's last two digits tell writers apart.
std::string shown_version(Version version) {
  return fmt::format("{}w{:02x}", shown_stamp(version.stamp), version.writer % 256);
}

std::string shown_expiry(const ExpiryState& expiry) {
  return fmt::format("expiry {} of {} since {} lapse {} of {}",
                     shown_stamp(hlc_stamp(expiry.at_ms, 0)), shown_version(expiry.version),
                     shown_stamp(expiry.since), shown_stamp(expiry.lapse.at),
                     shown_version(expiry.lapse.expiry));
}

std::string shown_history(const ValueHistory& history) {
  std::string text = " {settled " + shown_stamp(history.settled);
  for (const auto& [name, version] : {std::pair("cleared", history.cleared),
                                      {"replaced", history.replaced},
                                      {"held", history.held}}) {
    if (version != Version()) text += fmt::format(" {} {}", name, shown_version(version));
  }
  if (history.expiry != ExpiryState()) text += " " + shown_expiry(history.expiry);
  for (const auto& [writer, seen, assignment, added] : history.writers) {
    text += "; " + shown_version({seen, writer});
    if (assignment.stamp != 0) text += " set at " + shown_stamp(assignment.stamp);
    if (added.since == 0) continue;
    text += fmt::format(" added {} from {} to {}, taken {} to {} at {}, lapsed {}", added.all.total,
                        shown_stamp(added.since), shown_stamp(added.all.stamp), added.taken.total,
                        shown_stamp(added.taken.stamp), shown_stamp(added.taken_at),
                        added.lapsed.total);
  }
  return text + "}";
}

std::string shown_value(const RowView& row, size_t max_bytes) {
  std::string text =
      fmt::format("kind {} of {}", static_cast<int>(row.kind), shown_version(row.version));
  if (row.expires_at_ms != 0) text += " until " + shown_stamp(hlc_stamp(row.expires_at_ms, 0));
  if (!row.history.empty()) text += shown_history(*decode_history(row));
  if (is_counter(row.kind)) {
    const Counter counter = *parse_counter(row);
    text +=
        fmt::format(" base {} expiry of {}", counter.base, shown_version(counter.expiry_version));
    for (const CounterEntry& entry : counter.entries) {
      text += fmt::format(" ({} at {} since {})", entry.total,
                          shown_version({entry.stamp, entry.writer}), shown_stamp(entry.since));
    }
    return text;
  }
  if (!is_collection(row.kind)) return text + " " + shown_bytes(row.payload, max_bytes);
  const CollectionView view = *parse_collection(row);
  const CollectionHead& head = view.head;
  text += fmt::format(" cleared {} expiry of {} purged {} spread {} seen",
                      shown_version(head.cleared), shown_version(head.expiry_version),
                      shown_stamp(head.purged), shown_stamp(head.spread));
  for (const Version& seen : head.seen) text += " " + shown_version(seen);
  if (head.expiry_since != 0 || head.lapse.at != 0) text += " " + shown_expiry(head.expiry());
  ElementReader reader(view.elements);
  for (ElementView element; reader.next(&element);)
    text += fmt::format(" [{} {}]", shown_bytes(element.name, 12), shown_value(element.row(), 4));
  return text;
}

}  // namespace

std::string shown_stamp(HlcStamp stamp) {
  const uint64_t ms = hlc_ms(stamp);
  return fmt::format("{}.{}", ms - std::min(ms, SimClock::kWallStartMs), stamp - hlc_stamp(ms, 0));
}

std::string shown_row(std::string_view row_key, std::string_view value) {
  const RowKeyView key = *decode_row_key(row_key);
  return fmt::format("{} {} {}", key.key, shown_bytes(key.subkey, 40),
                     shown_value(*decode_row(value), 60));
}

}  // namespace syntropy::testing
