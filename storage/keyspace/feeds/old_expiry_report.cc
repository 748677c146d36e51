#include "storage/keyspace/feeds/old_expiry_report.h"

#include <optional>

#include "storage/keyspace/feeds/tick_feeds.h"
#include "storage/row/library_row.h"
#include "storage/row/local_records.h"

namespace syntropy {

const std::string& old_expiry_report_key() {
  static const std::string kKey = std::string(kLibraryPrefix).append(1, '\0').append("feed/x");
  return kKey;
}

bool is_in_old_expiry_report(TickRows& rows, uint64_t expires_at_ms, std::string_view row_key,
                             HlcStamp stamp) {
  const std::optional<RowView> report = read_feed_row(rows, old_expiry_report_key());
  // A row that is newer than the report was written under a clock that had been set back.
  if (!report || report->version.stamp < stamp) return false;
  const Result<ExpiryWatermark> reported = decode_watermark(report->payload);
  return reported.ok() && reported->covers(expires_at_ms, row_key);
}

}  // namespace syntropy
