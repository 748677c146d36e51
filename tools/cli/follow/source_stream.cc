#include "tools/cli/follow/source_stream.h"

#include <fmt/format.h>

#include "storage/base/text.h"
#include "tools/cli/progress.h"

namespace syntropy {
namespace {

constexpr size_t kStreamReadBytes = size_t{256} << 10;
constexpr uint64_t kStreamAckMs = 1000;
constexpr uint64_t kStreamSilenceMs = 60'000;  // a primary pings every ten seconds

}  // namespace

Status SourceStream::broken(const Status& why) {
  socket_.reset();
  upstream_.reset();
  output_.clear();
  const std::string_view text = why.message();
  const bool is_final = why.is(StatusCode::kInvalidArgument) || why.is(StatusCode::kCorruption) ||
                        text.find("NOPERM") != text.npos ||
                        text.find("unknown command") != text.npos;
  return {is_final ? StatusCode::kInvalidArgument : StatusCode::kUnavailable,
          fmt::format("the stream of {}: {}", primary_.text(), text)};
}

Status SourceStream::connect() {
  Result<ClientSocket> socket = connect_to_node(primary_);
  if (!socket.ok()) return socket.status();
  socket_.emplace(std::move(*socket));
  upstream_.emplace(RedisUpstream::Options{primary_.user, primary_.password}, position_.place);
  buffer_.resize(kStreamReadBytes);
  heard_ms_ = steady_ms();
  return {};
}

Status SourceStream::send_output() {
  if (is_streaming() && steady_ms() >= acknowledged_ms_ + kStreamAckMs) {
    upstream_->acknowledge(0);
    acknowledged_ms_ = steady_ms();
  }
  output_ += upstream_->take_output();
  if (output_.empty()) return {};
  const Result<size_t> sent = socket_->stream().write_some(output_);
  if (sent.ok()) output_.erase(0, *sent);
  return sent.status();
}

Status SourceStream::take_events(const Visitor& visit) {
  using Event = RedisUpstream::Event;
  while (true) {
    const Result<Event> event = upstream_->next();
    if (!event.ok()) return broken(event.status());
    if (*event == Event::kMore) return {};
    if (*event == Event::kCopyBegins) position_.place = {};
    if (*event == Event::kCopyEnds) position_.db = upstream_->stream_database();
    if (*event == Event::kCopyEnds || *event == Event::kContinues) {
      position_.place = upstream_->place();
      acknowledged_ms_ = 0;
    }
    if (*event == Event::kCommand) {
      const std::span<const std::string_view> args = upstream_->command();
      position_.place.offset = upstream_->place().offset;
      if (args.size() == 2 && equals_ignoring_case(args[0], "select"))
        position_.db = leading_number<uint32_t>(args[1]);
    }
    if (Status visited = visit(*event, *upstream_); !visited.ok()) return visited;
  }
}

Result<uint64_t> SourceStream::read(uint64_t max_bytes, const Visitor& visit) {
  if (Status connected = socket_ ? Status() : connect(); !connected.ok()) return connected;
  uint64_t total = 0;
  while (total < max_bytes) {
    const Status sent = send_output();
    const Result<size_t> got = sent.ok() ? socket_->stream().read_some(buffer_) : sent;
    if (!got.ok()) return broken(got.status());
    if (*got == 0) break;
    total += *got;
    upstream_->feed(std::string_view(buffer_).substr(0, *got));
    if (Status taken = take_events(visit); !taken.ok()) return taken;
    heard_ms_ = steady_ms();
  }
  if (steady_ms() < heard_ms_ + kStreamSilenceMs) return total;
  return broken(Status::unavailable("it has been silent for a minute"));
}

}  // namespace syntropy
