// The requests of a follower that installs a snapshot, and the replies of its primary.
//
//   request := 00                                 what is frozen?
//            | 01 request:rest                    of a reconcile session (merkle/reconcile_message.h)
//            | 02 from:text end:text slots        the records in that range (copied_records.h)
//            | 03 from:text end:text slots        only their sums
//
//   reply   := body check:u64                     packed as in merkle/reply_packing.h
//   body    := point has_damage:u8 dead_rows:u8 n:varint (flush_stamp:u64)*n watermark:text overrun:text
//              clock:u64 root_check:u64 (rows:varint keys:varint index_sum:u64)*16384    to 00
//            | the reply of the session                                                  to 01
//            | next:text (key:text value:text)*                                          to 02
//            | next:text (slot:u16 sum:u64)*                                             to 03
//
// Integers are little-endian. `text`, `slots` and `point` are those of storage/base. `next` is where the next
// request for the range begins, or `end`. `check` is XXH3-64 of the body, seeded with XXH3-64 of the request.
// So a reply that is damaged, or that belongs to another request, is refused before it is read.
//
// All decoders return kCorruption for bytes that their encoder would not write.
//
// Thread safety: values and pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/cluster/snapshot/copied_records.h"
#include "storage/base/log_point.h"
#include "storage/base/slot_ranges.h"
#include "storage/base/status.h"
#include "storage/keyspace/commit/row_changes.h"

namespace syntropy {

struct InstallRequest {
  /// The numbers are sent.
  enum class Kind : uint8_t { kOutline = 0, kRows = 1, kRecords = 2, kSums = 3 };

  Kind kind = Kind::kOutline;
  std::string of_session = {};  // of kRows
  RecordRange range = {};       // of kRecords and kSums; not empty, and behind all rows
  SlotRanges slots = {};        // of kRecords and kSums
};
std::string encode_install_request(const InstallRequest& request);
Result<InstallRequest> decode_install_request(std::string_view bytes);

/// What a reply to the encoded request is bound to.
uint64_t check_of_request(std::string_view request);
std::string seal_snapshot_reply(std::string body, uint64_t request_check);
/// Returns the body.
Result<std::string> unseal_snapshot_reply(std::string_view reply, uint64_t request_check);

/// What a primary has frozen. Each vector has an element for each slot.
struct SnapshotOutline {
  LogPoint point;
  RowCoverage coverage;      // without an engine
  HlcStamp clock_bound = 0;  // its record `clock`
  bool has_damage = false;   // the primary knows of a damaged file
  uint64_t root_check = 0;   // over all rows
  std::vector<uint64_t> rows;
  std::vector<int64_t> keys;
  std::vector<uint64_t> index_sums;
};
std::string encode_outline(const SnapshotOutline& outline);
Result<SnapshotOutline> decode_outline(std::string_view body);

/// Points into the body that it was decoded from.
struct RecordPage {
  struct Record {
    std::string_view key;
    std::string_view value;
  };

  RecordRange range;            // of which these are all records
  std::vector<Record> records;  // ascending
};
/// `records` are appended by add_to_page(), or by add_to_sums().
std::string encode_page(std::string_view next, std::string_view records);
void add_to_page(std::string_view key, std::string_view value, std::string* records);
/// Also refuses a page that doesn't get on, or has a record that `request` has not asked for.
Result<RecordPage> decode_page(std::string_view body, const InstallRequest& request);

void add_to_sums(uint16_t slot, uint64_t sum, std::string* records);
/// Adds the sums of the page to `*sums`, which has one for each slot. Returns the range that they stand for.
Result<RecordRange> decode_sums(std::string_view body, const InstallRequest& request,
                                std::vector<uint64_t>* sums);

}  // namespace syntropy
