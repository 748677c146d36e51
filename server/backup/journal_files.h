// JournalFiles: the files of a CommitJournal (commit_journal.h), in one folder.
//
//   file  := entry*                     its name is the offset before its first entry, in 16 hex digits
//   entry := check:u64 end:u64 time_ms:u64 size:u32 items          (little-endian)
//
// `check` is XXH3-64 of the rest of the entry. `end` is the offset of the replication log behind the commit.
// No file is synced. Most are removed before the system writes them to the disk.
//
// Invariant: the files have an entry for each commit between begin() and end(), and for no other.
//
// Thread safety: none, but read_journal_file() may run beside everything.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "server/system/descriptor.h"
#include "storage/base/status.h"

namespace syntropy {

struct JournalEntry {
  uint64_t end = 0;
  uint64_t time_ms = 0;  // Unix time
  std::string_view items;
};

/// Takes the first entry off `bytes`, into which the result points. Unset: it is cut short or damaged.
std::optional<JournalEntry> take_journal_entry(std::string_view* bytes);

/// Up to `count` bytes of a file. kIoError: it is gone, or can't be read.
Result<std::string> read_journal_file(const std::string& path, uint64_t position, uint64_t count);

class JournalFiles {
 public:
  struct File {
    uint64_t begin = 0;
    uint64_t bytes = 0;
  };

  /// Keeps the entries in the folder that lead up to `end` without a hole. Removes all others.
  JournalFiles(std::string folder, uint64_t end);

  /// Writes the entry of a commit that is under way. Either confirm() or take_back() follows, unless this
  /// fails. After an error, call reset().
  Status write(const JournalEntry& entry);
  void confirm();
  /// After an error, call reset().
  Status take_back();
  /// Removes all entries, and goes on at that offset.
  void reset(uint64_t offset);
  /// Removes the files whose entries all end at or before `offset`.
  void discard_up_to(uint64_t offset);
  /// Removes the oldest files until the rest has at most `max_bytes`. The newest file stays.
  void trim(uint64_t max_bytes);

  uint64_t begin() const { return files_.empty() ? end_ : files_.front().begin; }
  uint64_t end() const { return end_; }
  uint64_t bytes() const { return bytes_; }
  /// The file with the first entry that ends behind `offset`, which is from begin() on and before end().
  File file_behind(uint64_t offset) const;
  std::string path_of(const File& file) const;

 private:
  struct Written {
    uint64_t end = 0;
    uint64_t bytes = 0;
  };

  uint64_t load(File* file, uint64_t max_end) const;
  void remove_oldest();

  const std::string folder_;
  std::deque<File> files_;
  Descriptor
      newest_;  // for appending to the last of `files_`; closed: the next entry begins a file
  uint64_t end_ = 0;
  uint64_t bytes_ = 0;
  std::optional<Written> unconfirmed_;
};

}  // namespace syntropy
