// OwnFile: the place where a node keeps its own records (own_records.h). It is a file of the data directory in a
// server, and memory in the simulation. Beside it lies a *synced mark*, which says how far the file was synced.
//
// Errors are kIoError or kNoSpace, and name the file.
//
// Thread safety: one call at a time, but copy() and path() at any time.
#pragma once

#include <string>
#include <string_view>

#include "storage/base/status.h"

namespace syntropy {

class OwnFile {
 public:
  virtual ~OwnFile() = default;

  /// kNotFound: there is no such file.
  virtual Result<std::string> read() = 0;
  /// Makes durable what an earlier process has written. The file exists.
  virtual Status sync() = 0;
  /// Ok: the file has exactly these bytes, durably. After an error or a crash it has them, or is as it was.
  virtual Status replace(std::string_view bytes) = 0;
  /// Ok: the bytes are durable. After an error or a crash, any part of them may be there. Only after a replace(),
  /// and while no call has failed since.
  virtual Status append(std::string_view bytes) = 0;
  /// Makes a durable file with these bytes for the store in another directory, which exists.
  virtual Status copy(std::string_view bytes, const std::string& dir) = 0;

  /// Replaces the synced mark, whose size never changes. It survives the end of the process, and maybe the loss
  /// of power. After an error the former mark stays, or none.
  virtual void write_mark(std::string_view bytes) = 0;
  /// Empty: there is none, or it can't be read.
  virtual std::string read_mark() = 0;

  /// What messages call the file.
  virtual std::string path() const = 0;
};

}  // namespace syntropy
