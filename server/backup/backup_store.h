// BackupStore: where the files of a backup folder lie: in a folder of this machine (local_store.h), or in
// a bucket (s3_store.h).
//
// A small file is replaced and read whole. A large one is appended to, and read in parts. Errors name the
// file, and are kIoError unless a function says otherwise.
//
// Thread safety: one thread for a store and the files that it has opened. It must outlive them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/base/status.h"

namespace syntropy {

/// Asked before a request to a bucket is sent again, with the reason, and with none while a request is under
/// way. False ends the request.
using RequestWatch = std::function<bool(std::string_view failure)>;

/// Who writes to a folder. A primary takes the lock from an earlier primary of its set, which may be stopped
/// or cut off, and so may never release it.
struct BackupWriter {
  std::string group =
      {};             // of the writers that may take each other's lock; no white space. Empty: none
  uint64_t term = 0;  // of a set's primary; 0: the writer is no member of a set
  RequestWatch watch = {};
};

class FileAppender {
 public:
  virtual ~FileAppender() = default;
  virtual Status append(std::string_view bytes) = 0;
  /// Makes all that was appended durable.
  virtual Status sync() = 0;
};

class FileSource {
 public:
  virtual ~FileSource() = default;
  /// When it was opened.
  virtual uint64_t size() const = 0;
  /// Fills `out` with the bytes from `offset` on. kIncomplete: the file ends before that.
  virtual Status read(uint64_t offset, std::span<char> out) = 0;
};

class BackupStore {
 public:
  virtual ~BackupStore() = default;

  /// For messages. An empty name stands for the folder.
  virtual std::string path_of(std::string_view name) const = 0;
  /// Creates the folder, and keeps other writers out while this lives. kUnavailable: it has a writer.
  virtual Status lock() = 0;
  /// Fails if the lock is lost: another writer has taken it, it was removed, or the path leads elsewhere now.
  virtual Status confirm_lock() = 0;
  /// Whether a writer that stalls can lose the lock, and go on for a moment beside the next writer.
  virtual bool has_expiring_lock() const = 0;
  /// The names of all small files, and perhaps of others.
  virtual Result<std::vector<std::string>> list() = 0;
  /// The names of all files, small or large, that begin with `prefix`.
  virtual Result<std::vector<std::string>> list_all(const std::string& prefix) = 0;

  /// Writes a small file durably. After a crash it has the old content or the new one.
  virtual Status replace(const std::string& name, std::string_view bytes) = 0;
  /// As replace(), of a file that must not exist yet. It fails if another writer has the lock by now, or
  /// has added the file. After an error the file may exist all the same.
  virtual Status add(const std::string& name, std::string_view bytes) = 0;
  /// kNotFound: the small file is missing.
  virtual Result<std::string> read(const std::string& name) = 0;
  /// Begins a large file, which must not exist.
  virtual Result<std::unique_ptr<FileAppender>> create(const std::string& name) = 0;
  /// kNotFound: the large file is missing.
  virtual Result<std::unique_ptr<FileSource>> open(const std::string& name) = 0;
  /// A file that is missing is no error.
  virtual Status remove(const std::string& name) = 0;

 protected:
  Status has_another_writer() const {
    return Status::unavailable("another 'syntropy backup' is writing to " + path_of({}) +
                               "; stop it or use another folder");
  }
};

}  // namespace syntropy
