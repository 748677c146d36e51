#include "server/dispatch/pipeline.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "server/commands/table.h"
#include "storage/row/counter.h"

namespace syntropy {
namespace {

// Buffers that have grown larger give memory back when little is left in them.
constexpr size_t kKeptBufferBytes = size_t{16} << 10;
constexpr size_t kKeptArgs = 1024;
// A longer request is no inline command, so all its arguments lie in the input.
constexpr size_t kMaxCopiedRequestBytes = size_t{1} << 20;
// Requests, arguments of one request, and rows that look_ahead() takes on.
constexpr size_t kMaxAhead = 256;
// Requests, and arguments of one request, that warm() takes on.
constexpr size_t kMaxWarm = 64;

ElementHint hint_of(const CommandSpec& spec, std::span<const std::string_view> args) {
  using What = ElementHint::What;
  const std::string_view behind_key = args.size() > 2 ? args[2] : std::string_view();
  switch (spec.prefetch) {
    case Prefetch::kKey:
      break;
    case Prefetch::kFirstNamed:
      return {What::kNamed, behind_key};
    case Prefetch::kLastNamed:
      return {What::kNamed, args.back()};
    case Prefetch::kFront:
      return {What::kFirst};
    case Prefetch::kEnds:
      return {What::kEnds};
    case Prefetch::kBitAtOffset:
      return {What::kByte, {}, static_cast<uint64_t>(parse_integer(behind_key).value_or(0)) / 8};
  }
  return {};
}

// Returns the request's command, or null if there is none.
const CommandSpec* warm_rows(uint16_t db, std::span<const std::string_view> args, Tick& tick) {
  const CommandSpec* const spec = find_command(args[0]);
  if (spec == nullptr) return nullptr;
  const ElementHint hint = hint_of(*spec, args);
  for_each_key(*spec, args, [&](std::string_view key) { tick.warm(db, key, hint); });
  return spec;
}

}  // namespace

void Pipeline::begin(std::string_view fresh) {
  if (!input_.empty()) input_.append(fresh);
  rest_ = input_.empty() ? fresh : kept();
  needs_input_ = false;
}

ParseResult Pipeline::next() {
  size_t consumed = 0;
  const ParseResult result = parser_.parse(rest_, &consumed, &args_);
  if (result == ParseResult::kCommand) {
    following_ = rest_.substr(consumed);
    if (warmed_ != 0) --warmed_;
  } else if (result == ParseResult::kNeedMore) {
    rest_.remove_prefix(consumed);
    needs_input_ = true;
  }
  return result;
}

HeldRequest Pipeline::hold() {
  size_t arg_bytes = 0;
  for (const std::string_view arg : args_) arg_bytes += arg.size();
  // end() copies what follows the request, if the buffer is gone.
  const bool is_long = arg_bytes > std::max(kMaxCopiedRequestBytes, following_.size());
  if (!is_long || input_.empty()) return HeldRequest(args_);
  executed_ = 0;
  return {args_, std::move(input_)};
}

void Pipeline::end(bool discard) {
  needs_input_ = needs_input_ || rest_.empty();
  if (discard) rest_ = {};
  if (input_.empty()) {
    input_.append(rest_);
  } else {
    assert(rest_.size() <= kept().size());
    executed_ = input_.size() - rest_.size();
  }
  rest_ = following_ = {};
  // Moving the rest each time would take quadratic time for a long pipeline that was read ahead.
  if (executed_ != 0 && executed_ >= input_.size() - executed_)
    input_.replace(0, std::exchange(executed_, 0), {});
  if (input_.capacity() > kKeptBufferBytes && input_.size() < input_.capacity() / 4) {
    input_.set_capacity(input_.size());
  }
  if (args_.capacity() > kKeptArgs) std::vector<std::string_view>().swap(args_);
}

void Pipeline::append(std::string_view fresh) {
  input_.append(fresh);
  if (!fresh.empty()) needs_input_ = false;
}

void Pipeline::repeat(ByteBuffer request) {
  if (request.size() > std::max(kMaxCopiedRequestBytes, kept().size())) {
    request.append(kept());
    input_ = std::move(request);
    executed_ = 0;
    put_back({});
  } else {
    put_back(request.view());
  }
  is_repeating_ = true;
}

ByteBuffer Pipeline::encode(std::span<const std::string_view> args) {
  ByteBuffer request;
  std::string framing;
  ReplyWriter writer(&framing, 2);
  writer.array(args.size());
  for (const std::string_view arg : args) {
    writer.bulk_header(arg.size());
    request.append(framing);
    request.append(arg);
    framing.clear();
    writer.end_bulk();
  }
  request.append(framing);
  return request;
}

void Pipeline::put_back(std::string_view requests) {
  const size_t reused = std::min(executed_, requests.size());
  executed_ -= reused;
  input_.replace(executed_, reused, requests);
  parser_.restart();
  needs_input_ = false;
}

void Pipeline::warm(std::string_view fresh, uint16_t db, Tick& tick) {
  if (warmed_ != 0) return;
  if (!input_.empty()) {
    if (!fresh.empty()) return;  // a part of the first request was here before
    fresh = kept();
  }
  RequestParser parser = parser_;
  for (const CommandSpec* previous = nullptr; warmed_ < kMaxWarm; ++warmed_) {
    const size_t rows = tick.warmed();
    size_t consumed = 0;
    if (parser.parse(fresh, &consumed, &args_) != ParseResult::kCommand) break;
    if (args_.size() > kMaxWarm) break;
    fresh.remove_prefix(consumed);
    const CommandSpec* const spec = warm_rows(db, args_, tick);
    // The requests behind the second one of a series are likely to be about the same row.
    if (spec != nullptr && spec->series_handler != nullptr && spec == previous &&
        tick.warmed() == rows) {
      break;
    }
    previous = spec;
  }
}

void Pipeline::look_ahead(uint16_t db, uint64_t now_ms, Tick& tick) const {
  RequestParser parser = parser_;
  std::string_view ahead = following_;
  std::vector<std::string_view> args;
  tick.begin_command(now_ms, ReadTier::kMemory);
  for (size_t i = 0; i < kMaxAhead && tick.misses().size() < kMaxAhead; ++i) {
    size_t consumed = 0;
    if (parser.parse(ahead, &consumed, &args) != ParseResult::kCommand) break;
    if (args.size() > kMaxAhead) break;
    ahead.remove_prefix(consumed);
    look_up_rows(db, args, tick);
  }
}

bool Pipeline::offers_series() {
  if (alone_ != 0) {
    --alone_;
    return false;
  }
  // The next request of a series has the same bytes up to the end of its key.
  const size_t same_bytes = request_bytes(args_, 2);
  return rest_.starts_with('*') ? following_.starts_with(rest_.substr(0, same_bytes))
                                : !following_.empty();
}

void Pipeline::join(size_t requests, size_t bytes) {
  assert(bytes <= following_.size());
  following_.remove_prefix(bytes);
  warmed_ -= std::min(warmed_, requests);
}

size_t Pipeline::spare_bytes() const {
  return input_.capacity() - kept().size() + args_.capacity() * sizeof(std::string_view);
}

size_t request_bytes(std::span<const std::string_view> args, size_t first) {
  const auto header_bytes = [](size_t number) {
    size_t bytes = sizeof("$0\r\n") - 1;
    for (; number > 9; number /= 10) ++bytes;
    return bytes;
  };
  size_t bytes = header_bytes(args.size());
  for (const std::string_view arg : args.first(std::min(first, args.size())))
    bytes += header_bytes(arg.size()) + arg.size() + 2;
  return bytes;
}

void look_up_keys(const CommandSpec& spec, std::span<const std::string_view> args, uint16_t db,
                  Tick& tick) {
  const bool is_blind = spec.is_blind != nullptr && spec.is_blind(args);
  for_each_key(spec, args, [&](std::string_view key) {
    is_blind ? tick.prepare_put(db, key) : (void)tick.get(db, key);
  });
}

void look_up_rows(uint16_t db, std::span<const std::string_view> args, Tick& tick) {
  const CommandSpec* const spec = find_command(args[0]);
  if (spec == nullptr || !arity_allows(*spec, args.size())) return;
  look_up_keys(*spec, args, db, tick);
  tick.end_shared();
}

}  // namespace syntropy
