// HeldRequest: a request that has left its pipeline, with the memory that its arguments lie in.
//
// Thread safety: a value. A move leaves the arguments valid.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "server/system/byte_buffer.h"

namespace syntropy {

class HeldRequest {
 public:
  /// Without arguments.
  HeldRequest() = default;
  /// Copies the arguments.
  explicit HeldRequest(std::span<const std::string_view> args) {
    size_t bytes = 0;
    for (const std::string_view arg : args) bytes += arg.size();
    buffer_.set_capacity(bytes);
    for (const std::string_view arg : args) buffer_.append(arg);
    args_.reserve(args.size());
    std::string_view rest = buffer_.view();
    for (const std::string_view arg : args) {
      args_.push_back(rest.substr(0, arg.size()));
      rest.remove_prefix(arg.size());
    }
  }
  /// `args` point into `buffer`.
  HeldRequest(std::span<const std::string_view> args, ByteBuffer buffer)
      : buffer_(std::move(buffer)), args_(args.begin(), args.end()) {}

  std::span<const std::string_view> args() const { return args_; }
  /// The memory that it takes.
  size_t bytes() const { return buffer_.size() + args_.size() * sizeof(std::string_view); }

 private:
  ByteBuffer buffer_;
  std::vector<std::string_view> args_;
};

}  // namespace syntropy
