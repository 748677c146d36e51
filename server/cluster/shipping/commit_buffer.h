// CommitBuffer: the bytes of the log that a replica has received and not yet appended. They come cut anywhere, and
// leave as whole commits. It reads only the headers; CommitLog::append() checks the rest.
//
// Its memory follows the bytes that have come, whatever length a header claims.
//
// Thread safety: one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace syntropy::shipping {

class CommitBuffer {
 public:
  /// A commit begins at `offset`.
  explicit CommitBuffer(uint64_t offset = 0) : begin_(offset) {}

  /// Takes the bytes that begin at end(). `log_end` is where the sender's log ends. False: a header is ill-formed,
  /// names another place than its own, or reaches beyond `log_end`. The buffer is then of no further use.
  bool add(std::string_view bytes, uint64_t log_end);
  bool has_commit() const { return whole_bytes_ != 0; }
  /// All whole commits.
  std::string take_commits();
  /// Behind the last byte that has come.
  uint64_t end() const { return begin_ + bytes_.size(); }

 private:
  uint64_t begin_;
  std::string bytes_;
  size_t whole_bytes_ = 0;  // the first so many of bytes_ are whole commits
};

}  // namespace syntropy::shipping
