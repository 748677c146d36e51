// MemoryOwnFile: a node's own file in memory. It meets the faults of the disk that it lies on (memory_segments.h).
//
// Thread safety: as OwnFile. The functions for tests only while no engine writes.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "storage/base/random.h"
#include "storage/engine/own/own_file.h"

namespace syntropy::testing {

class MemoryOwnFile final : public OwnFile {
 public:
  /// Ok, or the error of the disk for the next append or sync.
  using Fault = std::function<Status(bool is_sync)>;

  struct Content {
    std::optional<std::string> bytes = {};  // nullopt: there is no file
    size_t synced = 0;
    std::string mark = {};
  };

  explicit MemoryOwnFile(Fault fault) : fault_(std::move(fault)) {}

  Result<std::string> read() override {
    if (!content_.bytes) return Status::not_found(path());
    return *content_.bytes;
  }
  Status sync() override {
    Status status = fault_(/*is_sync=*/true);
    if (status.ok()) content_.synced = content_.bytes.value().size();
    return status;
  }
  Status replace(std::string_view bytes) override {
    Status status = fault_(/*is_sync=*/false);
    if (status.ok()) status = fault_(/*is_sync=*/true);
    if (!status.ok()) return status;
    content_.bytes = std::string(bytes);
    content_.synced = bytes.size();
    return {};
  }
  Status append(std::string_view bytes) override {
    Status status = fault_(/*is_sync=*/false);
    content_.bytes.value().append(status.ok() ? bytes : bytes.substr(0, bytes.size() / 2));
    return status.ok() ? sync() : status;
  }
  Status copy(std::string_view /*bytes*/, const std::string& dir) override {
    return Status::io_error("a file in memory cannot be copied to " + dir);
  }
  void write_mark(std::string_view bytes) override { content_.mark = bytes; }
  std::string read_mark() override { return content_.mark; }
  std::string path() const override { return "the own file"; }

  // --- for tests ---------------------------------------------------------------------------------

  /// To be copied, replaced or damaged.
  Content& content() { return content_; }
  const Content& content() const { return content_; }

  /// The loss of power. A random part of the unsynced bytes stays, and the mark may go.
  void lose_unsynced(Random& random) {
    if (!content_.bytes) return;
    content_.synced += random.below(content_.bytes->size() - content_.synced + 1);
    content_.bytes->resize(content_.synced);
    if (random.one_in(2)) content_.mark.clear();
  }
  /// The worst loss of power.
  void lose_all_unsynced() {
    if (content_.bytes) content_.bytes->resize(content_.synced);
    content_.mark.clear();
  }

 private:
  const Fault fault_;
  Content content_;
};

}  // namespace syntropy::testing
