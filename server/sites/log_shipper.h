// LogShipper: turns this node's log into the rows that one link sends.
//
//   1. Only rows pass, and only those of the link's filter. Purges, libraries and units stay here.
//   2. A row that the peer has sent, or gets from its origin, is left out (echo_table.h).
//   3. Of a row that changes twice in a batch, the last state is sent.
//   4. A collection in one row becomes a delta (storage/row/sites/collection_delta.h).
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
#include "storage/log/replication_log.h"

namespace syntropy {

/// The writes that a link's receiver is known to have had.
struct KnownWrites {
  /// The writes of one writer with stamps above `after`, up to `until`.
  struct Span {
    WriterId writer = 0;
    HlcStamp after = 0;
    HlcStamp until = 0;

    bool has(Version write) const {
      return write.writer == writer && after < write.stamp && write.stamp <= until;
    }
  };

  HlcStamp all_up_to = 0;  // its mark says so
  Span shipped;            // by this link
  Span of_peer;            // the receiver has made them

  bool has(Version write) const {
    return write.stamp <= all_up_to || shipped.has(write) || of_peer.has(write);
  }
};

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

  /// A record begins at `offset`. All others outlive this.
  LogShipper(ReplicationLog& log, uint64_t offset, const EchoTable& echoes, const LinkTerms& terms);

  /// The records before it are in the batches so far.
  uint64_t offset() const { return offset_; }
  /// The next whole records before `end`, where a record ends: about `bytes` of the log, or one record.
  /// kNotFound: the backlog no longer reaches back that far.
  Result<Batch> next(uint64_t end, size_t bytes, const KnownWrites& known);
  /// next() goes on in that segment, which has offset().
  void feed(LogSegment segment);

 private:
  Result<size_t> read_records(uint64_t end, size_t bytes);

  ReplicationLog& log_;
  uint64_t offset_;
  std::string unread_;               // the log from `offset_` on
  std::optional<LogReader> reader_;  // at the end of `unread_`, if the backlog has that
  std::shared_ptr<EchoTable> fed_echoes_;
  uint64_t fed_end_ = 0;
  const EchoTable& echoes_;
  const LinkTerms& terms_;
};

}  // namespace syntropy
