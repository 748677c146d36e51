// LogShipper: turns this node's log into the rows that one link sends.
//
//   1. Only rows pass, and only those of the link's filter. Purges, libraries and units stay here.
//   2. A row that the peer has sent, or gets from its origin, is left out (echo_table.h).
//   3. Of a row that changes twice in a batch, the last state is sent.
//   4. The patches of a collection become a delta (storage/row/sites/collection_delta.h).
//
// Thread safety: one thread. It reads only memory.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/sites/echo_table.h"
#include "server/sites/link_terms.h"
#include "storage/log/site_log.h"

namespace syntropy {

/// Whole records that the backlog no longer has (log_spill.h).
struct LogSegment {
  uint64_t begin = 0;
  std::string records;
  std::shared_ptr<EchoTable> echoes;
};

class LogShipper {
 public:
  struct Batch {
    std::vector<SiteRow> rows;
    size_t bytes = 0;  // of their keys and values
  };

  /// A record begins at `offset`. `peer_clock` is LinkFollow::clock. All others outlive this.
  LogShipper(SiteLog& log, uint64_t offset, const EchoTable& echoes, const LinkTerms& terms,
             HlcStamp peer_clock);

  /// The records before it are in the batches so far.
  uint64_t offset() const { return offset_; }
  /// The next whole records before `end`, where a record ends: about `bytes` of the log, or one record.
  /// kNotFound: the backlog no longer reaches back that far.
  Result<Batch> next(uint64_t end, size_t bytes);
  /// next() goes on in that segment, which has offset().
  void feed(LogSegment segment);

 private:
  Result<size_t> read_records(uint64_t end, size_t bytes);

  SiteLog& log_;
  uint64_t offset_;
  std::string unread_;                   // the log from `offset_` on
  std::optional<SiteLogReader> reader_;  // at the end of `unread_`, if the backlog has that
  std::shared_ptr<EchoTable> fed_echoes_;
  uint64_t fed_end_ = 0;
  const EchoTable& echoes_;
  const LinkTerms& terms_;
  const HlcStamp peer_clock_;
};

}  // namespace syntropy
