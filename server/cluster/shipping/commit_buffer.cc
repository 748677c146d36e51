#include "server/cluster/shipping/commit_buffer.h"

#include <optional>
#include <utility>

#include "storage/engine/wal/log_format.h"

namespace syntropy::shipping {

bool CommitBuffer::add(std::string_view bytes, uint64_t log_end) {
  bytes_.append(bytes);
  while (bytes_.size() - whole_bytes_ >= CommitHeader::kBytes) {
    const std::string_view rest = std::string_view(bytes_).substr(whole_bytes_);
    const std::optional<CommitHeader> header = peek_commit_header(rest);
    // A damaged length would keep the replica waiting for bytes that never come.
    if (!header || header->offset != begin_ + whole_bytes_ || header->end() > log_end) return false;
    if (header->bytes() > rest.size()) break;
    whole_bytes_ += header->bytes();
  }
  return true;
}

std::string CommitBuffer::take_commits() {
  std::string commits = std::exchange(bytes_, bytes_.substr(whole_bytes_));
  commits.resize(whole_bytes_);
  begin_ += std::exchange(whole_bytes_, 0);
  return commits;
}

}  // namespace syntropy::shipping
