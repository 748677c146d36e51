#include "server/dispatch/session.h"

#include <algorithm>
#include <utility>

#include "server/dispatch/dispatcher.h"
#include "server/protocol/resp/reply.h"
#include "server/proxy/link_protocol.h"
#include "server/services/clients/waiters.h"

namespace syntropy {
namespace {

// An input buffer that has grown larger gives memory back when little is left in it.
constexpr size_t kKeptBuffer = 16 * 1024;
constexpr size_t kKeptArgs = 1024;
// After so many bytes of replies in a turn, the socket and the limits of the output come first.
constexpr size_t kMaxTurnOutput = 1024 * 1024;
// Commands, arguments of one and rows that look_ahead() takes on.
constexpr size_t kMostAhead = 256;
// Commands of which warm() takes note, and arguments of one.
constexpr size_t kMostWarm = 64;
// Requests on their way to other nodes. The number starts small, and grows while the replies are small.
constexpr size_t kFirstForwards = 4;
constexpr size_t kForwardsGrowth = 4;
constexpr size_t kMostForwards = 256;

}  // namespace

Session::Session(std::shared_ptr<Client> client, const RequestLimits& limits)
    : client_(std::move(client)), parser_(limits), max_forwards_(kFirstForwards) {
  parser_.set_authenticated(client_->authenticated);
}

void Session::run(std::string_view fresh, Dispatcher& dispatcher, Turn& turn) {
  const bool is_input = !input_.empty();
  if (is_input) input_.append(fresh);
  const std::string_view view = is_input ? unexecuted() : fresh;
  size_t used = 0;
  const size_t most_output = output_.size() + kMaxTurnOutput;
  bool is_part = false;  // what is left
  while (wait_ == Wait::kNone && !client_->close_after_reply) {
    if (turn.spent() || output_.size() > most_output) break;
    size_t consumed = 0;
    const ParseResult result = parser_.parse(view.substr(used), &consumed, &args_);
    if (result == ParseResult::kError) {
      dispatcher.reply_error(*this, "ERR " + parser_.message(), turn.stats);
      client_->close_after_reply = true;
      break;
    }
    if (result == ParseResult::kNeedMore) {
      used += consumed;
      is_part = true;
      break;
    }
    if (warmed_ != 0) --warmed_;
    turn.tick.release_savepoints();
    following_ = view.substr(used + consumed);
    wait_ = dispatcher.execute(*this, args_, turn);
    // What has to wait, waits behind those that are on their way to others.
    if (comes_again(wait_) && !forwards_.empty()) wait_ = Wait::kForward;
    if (wait_ == Wait::kFetch) look_ahead(following_, dispatcher, turn);
    // kForward: this one is for here, and comes after those that aren't.
    if (!comes_again(wait_) && wait_ != Wait::kForward) used = view.size() - following_.size();
    parser_.set_authenticated(client_->authenticated);
    if (forwards_.empty()) continue;
    const ProxyPlan& last = forwards_.back().plan;
    if (last.waits || last.probes || forwards_.size() >= max_forwards_) wait_ = Wait::kForward;
  }
  if (wait_ == Wait::kNone && !forwards_.empty()) wait_ = Wait::kForward;
  needs_input_ = is_part || used == view.size();
  following_ = {};
  keep(view, is_input, used);
  if (args_.capacity() > kKeptArgs) std::vector<std::string_view>().swap(args_);
}

void Session::resume() {
  if (wait_ == Wait::kWorker) std::vector<std::string>().swap(worker_args_);
  wait_ = Wait::kNone;
}

bool Session::waits_to_take() const {
  return wait_ == Wait::kElements || (wait_ == Wait::kPause && paused_blocking_);
}

void Session::repeat_worker_request() { repeat(worker_args_); }

void Session::repeat_waiting_request() { repeat(client_->waiter->args); }

void Session::repeat(const std::vector<std::string>& args) {
  std::string request;
  ReplyWriter writer(&request, 2);
  writer.array(args.size());
  for (const std::string& arg : args) writer.bulk(arg);
  const size_t reused = std::min(executed_, request.size());
  executed_ -= reused;
  input_.replace(executed_, reused, request);
  needs_input_ = false;
}

size_t Session::other_bytes() const {
  size_t bytes = input_.capacity() - unexecuted().size() + args_.capacity() * sizeof(args_.front());
  if (output_.empty()) bytes += output_.capacity();
  for (const std::string& arg : worker_args_) bytes += sizeof(arg) + arg.size();
  if (!client_->waiter) return bytes;
  constexpr size_t kQueueBytes = 320;  // for each key, beside three copies of its name
  for (const std::string& arg : client_->waiter->args) bytes += kQueueBytes + 3 * arg.size();
  return bytes;
}

void Session::keep_for_later(std::string_view fresh) {
  input_.append(fresh);
  if (!fresh.empty()) needs_input_ = false;
}

Session::Forwards Session::take_forwards() {
  Forwards forwards;
  forwards.requests = std::exchange(forwards_, {});
  forwards_elsewhere_ = true;
  const size_t begin = forwards.requests.front().at;
  for (Forwards::Request& request : forwards.requests) request.at -= begin;
  forwards.behind = output_.substr(begin);
  output_.resize(begin);
  return forwards;
}

size_t Session::Forwards::bytes() const {
  size_t bytes = behind.size();
  for (const Request& request : requests) {
    for (const ProxyPart& part : request.plan.parts) bytes += part.requests.size();
  }
  return bytes;
}

void Session::append_forwarded(const Forwards& forwards) {
  size_t done = 0;
  size_t largest = 1;
  for (const Forwards::Request& request : forwards.requests) {
    largest = std::max(largest, request.reply.size());
    output_.append(forwards.behind, done, request.at - done);
    done = request.at;
    if (!request.watched.empty()) {
      const std::string reply = take_watched(request.watched, request.reply, client_.get());
      if (!request.silent) output_.append(reply);
    } else if (!request.silent) {
      output_.append(request.reply);
    }
  }
  output_.append(forwards.behind, done);
  if (forwards.requests.size() >= max_forwards_) max_forwards_ *= kForwardsGrowth;
  const size_t fitting = std::clamp<size_t>(kMaxUnreadBytes / largest, 1, kMostForwards);
  max_forwards_ = std::min(max_forwards_, fitting);
}

void Session::warm(std::string_view fresh, Tick& tick) {
  if (wait_ != Wait::kNone || !client_->authenticated || warmed_ != 0) return;
  if (!input_.empty()) {
    if (!fresh.empty()) return;  // of the first request a part was here before
    fresh = unexecuted();
  }
  RequestParser parser = parser_;
  for (const CommandSpec* previous = nullptr; warmed_ < kMostWarm; ++warmed_) {
    const size_t rows = tick.warmed();
    size_t consumed = 0;
    if (parser.parse(fresh, &consumed, &args_) != ParseResult::kCommand) break;
    if (args_.size() > kMostWarm) break;
    fresh.remove_prefix(consumed);
    const CommandSpec* const spec = Dispatcher::warm_rows(*client_, args_, tick);
    // Those behind the second request of a series are likely to be about the same row.
    if (spec != nullptr && spec->series_handler != nullptr && spec == previous &&
        tick.warmed() == rows)
      break;
    previous = spec;
  }
}

// What the commands behind one that waits will need is fetched along with it: a pipeline of cold
// rows waits once.
void Session::look_ahead(std::string_view view, const Dispatcher& dispatcher, Turn& turn) {
  RequestParser parser = parser_;
  std::vector<std::string_view> args;
  turn.tick.begin_command(turn.now_ms, ReadTier::kMemory);
  for (size_t i = 0; i < kMostAhead && turn.tick.misses().size() < kMostAhead; ++i) {
    size_t consumed = 0;
    if (parser.parse(view, &consumed, &args) != ParseResult::kCommand) break;
    if (args.size() > kMostAhead) break;
    view.remove_prefix(consumed);
    dispatcher.look_up_rows(*client_, args, turn.tick);
  }
  const std::vector<std::string>& missing = turn.tick.misses();
  misses_.insert(misses_.end(), missing.begin(), missing.end());
}

void Session::keep(std::string_view view, bool is_input, size_t used) {
  if (client_->close_after_reply) used = view.size();
  if (!is_input) {
    input_.assign(view.substr(used));
  } else {
    executed_ += used;
  }
  // Moving the rest each time would take quadratic time for a long pipeline that was read ahead.
  if (executed_ >= input_.size() - executed_) input_.erase(0, std::exchange(executed_, 0));
  if (input_.capacity() > kKeptBuffer && input_.size() < input_.capacity() / 4) {
    input_.shrink_to_fit();
  }
}

void Session::replace_replies(const std::vector<Span>& spans, std::string_view error, bool undone) {
  std::string replaced;
  size_t done = 0;
  size_t next = 0;  // of forwards_
  // Those up to there lie as far behind `done` as before.
  const auto move_up_to = [&](size_t end) {
    for (; next < forwards_.size() && forwards_[next].at <= end; ++next) {
      forwards_[next].at = replaced.size() + (forwards_[next].at - done);
    }
  };
  for (const Span& span : spans) {
    move_up_to(span.begin);
    replaced.append(output_, done, span.begin - done);
    if (undone && is_link_) replaced.append(kRefusalMark);
    ReplyWriter(&replaced, client_->protocol).error(error);
    done = span.end;
  }
  move_up_to(output_.size());
  replaced.append(output_, done);
  output_ = std::move(replaced);
}

}  // namespace syntropy
