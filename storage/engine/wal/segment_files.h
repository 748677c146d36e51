// SegmentFiles: the place where the write-ahead log keeps its segments, which are numbered from 1 on.
// It is a directory in a server, and memory in the simulation.
//
// A file may have preallocated zeros behind what was appended, while it is open and after a crash. So its size
// doesn't say where its commits end.
//
// Errors are kIoError or kNoSpace, and name the file.
//
// Thread safety: any thread. One thread may sync a SegmentFile while another one appends to it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

class OwnFile;

class SegmentFile {
 public:
  virtual ~SegmentFile() = default;
  /// Ok: the bytes survive the end of the process. After an error a part of them may be there.
  virtual Status append(std::string_view bytes) = 0;
  /// Ok: what was appended before the call survives the loss of power.
  virtual Status sync() = 0;
  /// Lets the disk begin with what was appended, so that a later sync() is short. Promises nothing.
  virtual void prepare_sync() = 0;
};

class SegmentFiles {
 public:
  virtual ~SegmentFiles() = default;

  /// The numbers of the segments that exist, ascending.
  virtual Result<std::vector<uint64_t>> list() = 0;
  /// The segment's bytes from `offset` on: `max_bytes` of them, unless it ends before.
  virtual Result<std::string> read_part(uint64_t segment, uint64_t offset, uint64_t max_bytes) = 0;
  Result<std::string> read(uint64_t segment) { return read_part(segment, 0, UINT64_MAX); }
  /// Makes an empty segment, also where one exists. Its name is durable when this returns.
  virtual Result<std::unique_ptr<SegmentFile>> create(uint64_t segment) = 0;
  /// Cuts a segment to so many bytes, which it has, syncs it, and opens it for appends. No SegmentFile of it
  /// may be open.
  virtual Result<std::unique_ptr<SegmentFile>> reopen(uint64_t segment, uint64_t bytes) = 0;
  /// A segment that could not be removed, or that comes back after a crash, is removed at a start.
  virtual void remove(uint64_t segment) = 0;
  /// Makes a durable copy of the segment's first `max_bytes` in another directory, which exists.
  virtual Status copy(uint64_t segment, uint64_t max_bytes, const std::string& dir) = 0;
  /// Replaces the synced mark (log_scan.h), whose size never changes. It survives the end of the process,
  /// and with `is_durable` the loss of power. After an error the former mark stays, or none. One call at a time.
  virtual void write_mark(std::string_view bytes, bool is_durable) = 0;
  /// Empty: there is none, or it can't be read.
  virtual std::string read_mark() = 0;
  virtual void remove_mark() = 0;
  /// The file of the node's own records, on the same disk. It lives as long as this object.
  virtual OwnFile& own_file() = 0;
  /// What messages call the segment.
  virtual std::string path(uint64_t segment) const = 0;
};

}  // namespace syntropy
