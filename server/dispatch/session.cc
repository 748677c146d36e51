#include "server/dispatch/session.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "server/execution/execution.h"
#include "server/proxy/link_protocol.h"
#include "server/services/clients/waiters.h"

namespace syntropy {
namespace {

// CLIENT REPLY OFF or SKIP: of what stands behind `mark`, only the pushes are sent.
// Not inlined, so that other requests save no registers for it.
[[gnu::noinline]] void withhold_reply(Client& client, std::string* output, size_t mark) {
  output->replace(mark, std::string::npos, std::exchange(client.pushes, {}));
  if (client.reply_mode == Client::ReplyMode::kSkipThis) client.reply_mode = Client::ReplyMode::kOn;
}

}  // namespace

Session::Session(std::shared_ptr<Client> client, const RequestLimits& limits)
    : client_(std::move(client)), pipeline_(limits) {
  pipeline_.parser().set_authenticated(client_->authenticated);
}

void Session::warm(std::string_view fresh, Tick& tick) {
  if (wait_ == Wait::kNone && client_->authenticated && !relay_.uses_guest())
    pipeline_.warm(fresh, client_->db, tick);
}

ReadTier Session::read_tier() const {
  // After so many fetches, the rows of the request are evicted faster than it is executed.
  constexpr int kMaxFetches = 3;
  return tries_.fetches < kMaxFetches ? ReadTier::kMemory : ReadTier::kDisk;
}

void Session::park(Wait wait) {
  assert(wait_ == Wait::kNone && wait != Wait::kNone);
  wait_ = wait;
}

void Session::resume() {
  if (wait_ == Wait::kWorker) worker_request_ = {};
  wait_ = Wait::kNone;
}

Session::Wait Session::await_rows(Turn& turn) {
  ++tries_.fetches;
  turn.stats.add(kFetches);
  misses_ = turn.tick.misses();
  pipeline_.look_ahead(client_->db, turn.now_ms, turn.tick);
  misses_.insert(misses_.end(), turn.tick.misses().begin(), turn.tick.misses().end());
  return Wait::kFetch;
}

Session::Wait Session::await_replay() {
  // The request comes again behind the forwarded ones, and must wait then.
  if (!forwarder_.empty()) return Wait::kForward;
  tries_.waited_for_replay = true;
  replayed_for_bytes_ = client_->shared.total_in.load(std::memory_order_relaxed);
  return Wait::kReplay;
}

Session::Wait Session::await_worker() {
  // A worker's reply can't wait for forwarded ones, so the request comes again behind them.
  if (!forwarder_.empty()) return Wait::kForward;
  if (guest_.term != 0) return Wait::kRelease;  // a worker gives no receipt
  worker_request_ = pipeline_.hold();
  return Wait::kWorker;
}

bool Session::waits_to_take() const {
  return wait_ == Wait::kElements || (wait_ == Wait::kPause && tries_.is_blocking);
}

size_t Session::other_bytes() const {
  size_t bytes = pipeline_.spare_bytes() + (output_.empty() ? output_.capacity() : 0);
  bytes += worker_request_.bytes();
  if (!client_->waiter) return bytes;
  constexpr size_t kQueueBytes = 320;  // for each key, beside four copies of its name
  for (const std::string& arg : client_->waiter->args) bytes += kQueueBytes + 4 * arg.size();
  return bytes;
}

// `is_pending`: the request has used writes of this turn, which have no offset yet.
bool Session::await_copies(const ServerContext& server, const Request& request, bool is_pending,
                           Turn& turn) {
  const Guarantee guarantee = turn.promise(*client_, request);
  const Copies copies = copies_for(guarantee, server);
  if (copies.acks == WriteAcks::kOne && !is_pending) return false;
  const WriteAcks acks = std::max(guarantee.acks, copies.acks);
  if (acks != WriteAcks::kOne || guarantee.is_early_write)
    awaited_acks_ = std::max(awaited_acks_.value_or(acks), acks);
  turn.read_offset = std::max(turn.read_offset, copies.offset);
  return true;
}

void Session::replace_replies(const std::vector<ReplySpan>& spans, std::string_view error,
                              bool undone) {
  std::string reply(undone && is_link_ ? kRefusalMark : "");
  ReplyWriter(&reply, client_->protocol).error(error);
  std::string replaced;
  size_t done = 0;
  for (const ReplySpan& span : spans) {
    assert(span.begin >= done);
    replaced.append(output_, done, span.begin - done).append(reply);
    done = span.end;
  }
  output_ = std::move(replaced.append(output_, done));
  forwarder_.note_replaced(spans, reply.size());
}

void end_request(Client& client, std::string* output, size_t mark) {
  // It goes for one command, or for one transaction.
  if (client.caching != 0 && !client.transaction.is_queueing()) --client.caching;
  if (is_silent(client)) withhold_reply(client, output, mark);
}

void fail_dependents(std::vector<Turn::Dependent> dependents, std::string_view error, bool undone) {
  std::ranges::stable_sort(dependents, {}, &Turn::Dependent::session);
  std::vector<ReplySpan> spans;
  for (size_t i = 0; i < dependents.size(); ++i) {
    Session* const session = dependents[i].session;
    spans.push_back(dependents[i].span);
    if (i + 1 < dependents.size() && dependents[i + 1].session == session) continue;
    session->replace_replies(std::exchange(spans, {}), error, undone);
  }
}

}  // namespace syntropy
