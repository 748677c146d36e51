#include "server/sites/link_receiver.h"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <tuple>
#include <utility>

#include "server/system/logger.h"

namespace syntropy {
namespace {

constexpr TimeMs kAckDelayMs = 20;    // mostly the rows are held by then, and one LinkAck says both
constexpr size_t kMessageBytes = 64;  // what an empty message counts for in the queue

}  // namespace

LinkReceiver::LinkReceiver(const LinkContext& context, const LinkTerms& terms, PeerState& peer,
                           LinkChannel& channel)
    : context_(context), terms_(terms), peer_(peer), channel_(channel) {
  const LogPoint* const from = position();
  const SlotRanges unloaded = context.keyspace().site().marks()->unloaded();
  const bool resumes = from != nullptr && !unloaded.intersects(terms.slots);
  follow(resumes ? std::optional(*from) : std::nullopt, /*is_check=*/false);
}

// Null: no comparison of these slots has ended in this reign.
LogPoint* LinkReceiver::position() {
  for (auto& [slots, point] : peer_.positions) {
    if (slots == terms_.slots) return &point;
  }
  return nullptr;
}

void LinkReceiver::follow(const std::optional<LogPoint>& from, bool is_check) {
  calls_.cancel();
  state_ = State::kStarting;
  is_working_ = awaits_copies_ = false;
  pull_.reset();
  answers_.clear();
  queue_.clear();
  differences_ = queued_bytes_ = 0;
  ack_ = {++round_};
  ack_at_ = UINT64_MAX;
  Keyspace& keyspace = context_.keyspace();
  ++peer_.round_trips;
  channel_.push(
      LinkFollow{round_, from, is_check, keyspace.stats().writer_id, keyspace.latest_stamp()});
}

void LinkReceiver::receive(const LinkRestart& restart) {
  if (restart.round == round_) compare(/*is_check=*/false);
}

void LinkReceiver::receive(const LinkStart& start) {
  if (start.round != round_ || state_ != State::kStarting) return;
  start_ = start.point;
  start.compares ? begin_pull(start) : begin_following();
}

void LinkReceiver::begin_pull(const LinkStart& start) {
  state_ = State::kComparing;
  is_working_ = true;
  mirrors_ = is_surplus_lost();
  surplus_ = 0;
  SlotStamps received = context_.keyspace().site().marks()->has;
  received.raise(peer_.progress.clocks());
  const SiteStore::Merging merging{.received = received.least(terms_.incoming.slots),
                                   .passes_on = position() == nullptr,
                                   .mirrors = mirrors_,
                                   .losers = losers_};
  using Pull = Result<std::shared_ptr<RowPull>>;
  const auto job = [&context = context_, terms = terms_, start, merging,
                    options = context_.options.pull]() -> Pull {
    if (Status dropped = context.store.drop_deletions_of_unloaded_slots(); !dropped.ok())
      return dropped;
    auto rows = ComparedRows::freeze(context.trees, terms.incoming, {});
    if (!rows.ok()) return rows.status();
    return std::make_shared<RowPull>(context.store, terms, start, merging, options,
                                     std::move(*rows));
  };
  calls_.change(job, [this](const Pull& pull) {
    status_ = pull.status();
    if (!pull.ok()) return;
    pull_ = *pull;
    step_pull({});
  });
}

void LinkReceiver::receive(LinkAnswer answer) {
  if (answer.round != round_ || state_ != State::kComparing) return;
  if (answers_.size() == kMaxLinkRequests)
    status_ = Status::corruption("the peer answers too much");
  answers_.push_back(std::move(answer));
}

void LinkReceiver::step_pull(std::vector<std::string> replies) {
  is_working_ = true;
  const bool is_first = replies.empty();
  const auto job = [pull = pull_, replies = std::move(replies)] { return pull->step(replies); };
  const auto take = [this](Result<RowPull::Step> step) {
    is_working_ = false;
    status_ = step.status();
    if (!step.ok()) return;
    peer_.merged.add(step->counts);
    differences_ += step->counts.changed + step->counts.refused;
    surplus_ = std::max(surplus_, step->counts.surplus);
    if (step->counts.lost != 0) {
      logger().warn(
          "the hub '{}' has lost writes, so this edge undoes them in {} rows: see "
          "'syntropy set-aside'",
          terms_.peer.name, step->counts.lost);
    }
    if (!step->requests.empty()) {
      ++peer_.round_trips;
      channel_.push(LinkAsk{round_, std::move(step->requests)});
    }
    if (!step->is_done) return;
    ++peer_.comparisons;
    channel_.push(LinkCompared{round_, differences_});
    record_surplus();
    begin_following();
  };
  // The first step merges nothing, and may have to build a tree.
  is_first ? calls_.read(job, take) : calls_.change(job, take);
}

// Until the watermark has passed the surplus, another site may bring those writes back to the hub. All that the
// edge has got since is from one log of the hub, so a new snapshot of that primary lacks only what is lost.
bool LinkReceiver::is_surplus_lost() const {
  return std::ranges::any_of(peer_.surpluses, [this](const EdgeSurplus& surplus) {
    return surplus.slots == terms_.slots && surplus.lineage == start_.lineage &&
           context_.keyspace().site().marks()->watermark.least(terms_.slots) >= surplus.stamp;
  });
}

// An earlier record of the same log stays. Otherwise a key that is written all the time would never be mended.
void LinkReceiver::record_surplus() {
  const auto overlaps = [this](const EdgeSurplus& old) {
    return old.slots.intersects(terms_.slots);
  };
  std::erase_if(peer_.surpluses, [&](const EdgeSurplus& old) {
    const bool still_waits =
        !mirrors_ && old.slots == terms_.slots && old.lineage == start_.lineage;
    return overlaps(old) && !still_waits;
  });
  if (surplus_ != 0 && std::ranges::none_of(peer_.surpluses, overlaps))
    peer_.surpluses.push_back({terms_.slots, start_.lineage, surplus_});
}

void LinkReceiver::begin_following() {
  // The position that counts from here on has no unmerged rows before it.
  assert(!is_following() && !is_working_ && queue_.empty());
  state_ = State::kFollowing;
  pull_.reset();
  answers_.clear();
  compare_at_ =
      terms_.has_edge() ? UINT64_MAX : context_.transport.now() + context_.options.compare_ms;
  if (position() == nullptr) {
    std::erase_if(peer_.positions,
                  [this](const auto& old) { return old.first.intersects(terms_.slots); });
    peer_.positions.emplace_back(terms_.slots, start_);
  }
  note_merged({.offset = start_.offset}, 1);
}

void LinkReceiver::receive(LinkRows rows) {
  if (rows.round != round_) return;
  size_t bytes = 0;
  for (const SiteRow& row : rows.rows) bytes += row.key.size() + row.value.size();
  enqueue(std::move(rows), bytes);
}

void LinkReceiver::receive(LinkMark mark) {
  if (mark.round != round_) return;
  const size_t bytes = mark.mark.sent.runs().size() * sizeof(SlotStamps::Run);
  enqueue(std::move(mark), bytes);
}

void LinkReceiver::enqueue(std::variant<LinkRows, LinkMark> message, size_t bytes) {
  const SiteOptions& options = context_.options;
  if (!is_following() || queued_bytes_ > 4 * options.window_bytes + options.max_batch_bytes) {
    status_ = Status::corruption("the peer sends rows out of turn, or too many at once");
    return;
  }
  queued_bytes_ += queue_.emplace_back(std::move(message), bytes + kMessageBytes).second;
}

// Several small batches are one commit.
void LinkReceiver::merge_next() {
  assert(is_following() && !is_working_);
  auto rows = std::make_shared<std::vector<SiteRow>>();
  LinkRows last;
  uint64_t batches = 0;
  for (size_t bytes = 0; !queue_.empty() && bytes < context_.options.batch_bytes;
       queue_.pop_front()) {
    LinkRows* const next = std::get_if<LinkRows>(&queue_.front().first);
    if (next == nullptr) break;
    bytes += queue_.front().second;
    queued_bytes_ -= queue_.front().second;
    batches += next->rows.empty() ? 0 : 1;
    std::ranges::move(next->rows, std::back_inserter(*rows));
    last.offset = next->offset;
    last.poll = std::max(last.poll, next->poll);
    if (next->clock != 0)
      std::tie(last.epoch, last.clock, last.writer) =
          std::tie(next->epoch, next->clock, next->writer);
  }
  if (rows->empty()) return note_merged(last, 0);
  is_working_ = true;
  calls_.change([&store = context_.store, terms = terms_, rows,
                 losers = losers_] { return store.merge(terms, *rows, {.losers = losers}); },
                [this, last, batches](const Result<SiteMergeCounts>& counts) {
                  is_working_ = false;
                  if (counts.ok()) {
                    peer_.merged.add(*counts);
                    return note_merged(last, batches);
                  }
                  // The same rows would fail again.
                  if (LogPoint* const from = position()) *from = {};
                  status_ = counts.status();
                });
}

void LinkReceiver::note_merged(const LinkRows& last, uint64_t batches) {
  // No comparison or merge is under way, so all rows before `last` are merged.
  assert(is_following() && !is_working_);
  if (LogPoint* const from = position()) *from = {start_.lineage, last.offset};
  if (last.clock != 0) peer_.progress.note(terms_.slots, {last.epoch, last.clock, last.writer});
  polled_ = std::max(polled_, last.poll);
  // A hub keeps no log for its edges.
  const bool has_moved =
      std::exchange(ack_.offset, last.offset) != last.offset && !terms_.own.is_edge();
  if (batches == 0 && !has_moved) return;
  ack_.merged += batches;
  ack_at_ = std::min(ack_at_, context_.transport.now() + kAckDelayMs);
  await_held();
}

// One wait at a time: the next one covers all that was merged meanwhile.
void LinkReceiver::await_held() {
  if (ack_.held == ack_.merged || std::exchange(awaits_copies_, true)) return;
  const auto held = calls_.on_loop([this, merged = ack_.merged](const Status& done) {
    awaits_copies_ = false;
    if (!done.ok()) {
      ack_at_ = std::min(ack_at_, context_.transport.now() + context_.options.retry_ms);
      return;
    }
    assert(ack_.held <= merged && merged <= ack_.merged);
    ack_.held = merged;
    ack_at_ = 0;
  });
  context_.work.when_durable([&home = context_.store.home(), held](const Status& durable) {
    durable.ok() ? home.await_copies(held) : held(durable);
  });
}

void LinkReceiver::pump(TimeMs now) {
  if (state_ == State::kComparing && !is_working_ && !answers_.empty() && status_.ok()) {
    std::vector<std::string> replies = std::move(answers_.front().replies);
    answers_.pop_front();
    if (!replies.empty()) step_pull(std::move(replies));
  }
  while (is_following() && !is_working_ && !queue_.empty() && status_.ok()) {
    const LinkMark* const mark = std::get_if<LinkMark>(&queue_.front().first);
    if (mark == nullptr) {
      merge_next();
      continue;
    }
    context_.marks.receive(terms_.peer.id, mark->mark.only(terms_.slots));
    queued_bytes_ -= queue_.front().second;
    queue_.pop_front();
  }
  if (!is_following()) return;
  if (now >= ack_at_) {
    ack_at_ = UINT64_MAX;
    channel_.push(ack_);
    await_held();
  }
  if (now >= compare_at_ || is_surplus_lost()) compare(/*is_check=*/false);
}

}  // namespace syntropy
