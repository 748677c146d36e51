// Pipeline: what a client has sent and the node has not executed yet, as requests.
//
// In a turn:  begin(), then next() and consume() for each request, then end().
//
// Bytes that have just arrived are parsed where they are. Only what is left of them at end() is
// copied. A request that is not consumed is parsed again in a later turn.
//
// It also looks at requests before their time, so that their rows are on their way: from memory into
// the processor's cache (warm()), and from the disk into memory (look_ahead()).
//
// Thread safety: one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/dispatch/held_request.h"
#include "server/execution/command.h"
#include "server/protocol/resp/parser.h"
#include "storage/keyspace/tick.h"

namespace syntropy {

class Pipeline {
 public:
  explicit Pipeline(const RequestLimits& limits) : parser_(limits) {}

  /// `fresh` are bytes just received. They must stay valid until end().
  void begin(std::string_view fresh);
  /// With kCommand, args() is the request at hand. With kError, parser().message() says why.
  ParseResult next();
  std::span<const std::string_view> args() const { return args_; }
  /// The request at hand as it came.
  std::string_view bytes() const { return rest_.substr(0, rest_.size() - following_.size()); }
  /// The request at hand is done, with those that have joined it.
  void consume() {
    rest_ = following_;
    is_repeating_ = false;
  }
  /// The request at hand, which must be consumed next. A long one takes the pipeline's buffer along,
  /// so the result must live until end().
  HeldRequest hold();
  /// Keeps what is not consumed, unless `discard`.
  void end(bool discard);

  // Between turns.
  /// Keeps bytes just received for the next turn.
  void append(std::string_view fresh);
  /// Puts a request that was consumed, but not executed, back in front. It is from encode(). A long
  /// one is not copied.
  void repeat(ByteBuffer request);
  /// The request as an array of bulks. Any thread.
  static ByteBuffer encode(std::span<const std::string_view> args);
  /// Puts whole requests back in front, as they came.
  void put_back(std::string_view requests);
  /// How many of the received bytes are not consumed. Nullopt: repeat() has changed them.
  std::optional<size_t> unconsumed_bytes() const {
    return is_repeating_ ? std::nullopt : std::optional(kept().size());
  }
  /// Tells the tick which rows the next requests are about (Tick::warm()): the requests that were
  /// kept, or, if there are none, the first of `fresh`.
  void warm(std::string_view fresh, uint16_t db, Tick& tick);

  // About the requests behind the one at hand.
  /// Looks up their rows, so that those that aren't in memory become the tick's misses().
  void look_ahead(uint16_t db, uint64_t now_ms, Tick& tick) const;
  /// Whether a series may be tried. It is asked once for each request that could begin one.
  bool offers_series();
  /// A series has failed: so many more requests run alone.
  void offer_no_series_for(size_t requests) { alone_ = requests; }
  /// Parses the request that begins `offset` bytes behind the one at hand, if it ends within
  /// `max_bytes` behind that one. Returns its bytes, or 0.
  size_t peek(size_t offset, size_t max_bytes, std::vector<std::string_view>* args) const {
    return parser_.peek(following_.substr(offset, max_bytes - offset), args);
  }
  /// So many requests, of so many bytes, were executed together with the one at hand.
  void join(size_t requests, size_t bytes);

  /// False while it holds something that no turn has looked at. To read more would only pile it up.
  bool needs_input() const { return needs_input_; }
  /// Bytes held: an incomplete request, or requests behind one that waits.
  size_t input_bytes() const { return kept().size() + parser_.memory_usage(); }
  /// The spare room of its buffers.
  size_t spare_bytes() const;
  RequestParser& parser() { return parser_; }

 private:
  std::string_view kept() const { return input_.view().substr(executed_); }

  RequestParser parser_;
  ByteBuffer input_;
  size_t executed_ = 0;  // bytes at the front of input_; less than all, or 0
  bool needs_input_ = true;
  bool is_repeating_ = false;  // the request in front is from repeat()
  size_t warmed_ = 0;          // of the next requests, those that warm() has seen
  size_t alone_ = 0;           // see offer_no_series_for()

  // In a turn. The views point into input_, or, if that is empty, into the fresh bytes.
  std::vector<std::string_view> args_;
  std::string_view rest_;       // from the request at hand on
  std::string_view following_;  // behind the request at hand
};

/// The bytes of the request as an array of bulks, up to the end of its `first` arguments.
size_t request_bytes(std::span<const std::string_view> args, size_t first = SIZE_MAX);

/// Looks up the rows of a request's keys, so that the tick notes those that aren't in memory.
void look_up_rows(uint16_t db, std::span<const std::string_view> args, Tick& tick);
/// The same for a request of the right arity. The tick keeps a lock that it takes.
void look_up_keys(const CommandSpec& spec, std::span<const std::string_view> args, uint16_t db,
                  Tick& tick);

}  // namespace syntropy
