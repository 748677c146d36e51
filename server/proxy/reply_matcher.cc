#include "server/proxy/reply_matcher.h"

#include <utility>

#include "server/proxy/link_protocol.h"

namespace syntropy {
namespace {

// The replies of so many parts wait for one checkpoint at most.
constexpr size_t kMaxUnchecked = 128;
constexpr size_t kMaxCheckpointBytes = 256;  // of its reply

Status out_of_step(std::string_view what) {
  return Status::corruption("its replies are out of step: " + std::string(what));
}

}  // namespace

ReplyMatcher::ReplyMatcher(std::string token, bool shared, uint64_t max_held_bytes)
    : token_(std::move(token)), shared_(shared), max_held_bytes_(max_held_bytes) {}

void ReplyMatcher::greet(std::string* out) const { *out += encode_request({kCheckpoint, token_}); }

Status ReplyMatcher::take_greeting(std::string_view reply) const {
  return is_checkpoint(reply) ? Status() : out_of_step("it did not answer the first checkpoint");
}

bool ReplyMatcher::is_checkpoint(std::string_view reply) const {
  return reply.size() <= kMaxCheckpointBytes && reply.starts_with('+') &&
         reply.find(token_) != std::string_view::npos;
}

void ReplyMatcher::add(const ProxyPart& part, std::string* out) {
  using Kind = ProxyPart::Kind;
  const bool stands_alone = part.kind != Kind::kPlain;
  if (stands_alone) end_batch(out);
  Expected expected{.replies = part.replies, .counts = part.counts};
  if (part.kind == Kind::kTransaction) expected.multi = part.lead_replies;
  out->append(part.requests);
  expected_.push_back(std::move(expected));
  if (++unchecked_ >= kMaxUnchecked || stands_alone) end_batch(out);
}

void ReplyMatcher::end_batch(std::string* out) {
  if (std::exchange(unchecked_, 0) == 0 || !shared_) return;
  greet(out);
  expected_.emplace_back();
}

Status ReplyMatcher::receive(std::string reply, std::vector<ProxyAnswer>* answers) {
  if (expected_.empty()) return out_of_step("it sent a reply without a request");
  Expected& first = expected_.front();
  const bool checks = first.replies == 0;
  if (checks != is_checkpoint(reply))
    return out_of_step(checks ? "it sent a reply too many" : "a reply is missing");
  if (!checks) {
    note(first, std::move(reply));
    if (first.received < first.replies) return {};
    hold(answer_of(std::move(first)));
  }
  expected_.pop_front();
  if (shared_ && !checks) return {};
  for (ProxyAnswer& answer : held_) answers->push_back(std::move(answer));
  held_.clear();
  held_bytes_ = 0;
  return {};
}

// Each reply is within its budget at the owner, but kMaxUnchecked of them may wait here.
void ReplyMatcher::hold(ProxyAnswer answer) {
  constexpr size_t kLongReplyBytes = size_t{256} << 10;
  if (held_bytes_ >= max_held_bytes_ && answer.reply.size() > kLongReplyBytes) {
    answer.reply = std::string(
        "-ERR the request exceeds its budget of memory at the proxy. It has run, but its reply was "
        "dropped. Ask for less at a time.\r\n");
    answer.reply.shrink_to_fit();
  }
  held_bytes_ += answer.reply.size();
  held_.push_back(std::move(answer));
}

// In a transaction it is a queued command that is refused; EXEC only fails then.
void ReplyMatcher::note(Expected& part, std::string reply) {
  const size_t index = part.received++;
  const bool marked = reply.starts_with(kRefusalMark);
  if (marked) reply.erase(0, kRefusalMark.size());
  const bool is_of_client = index >= part.multi.value_or(part.counts) && index <= part.counts;
  if (marked && is_of_client && part.refusal.empty()) part.refusal = reply;
  if (index == part.multi && reply.starts_with('-')) {
    // The commands behind it run one by one, so they must not be sent again.
    part.counts = index;
    part.refusal.clear();
    part.multi = SIZE_MAX;
  }
  if (index == part.counts) part.reply = std::move(reply);
}

ProxyAnswer ReplyMatcher::answer_of(Expected part) {
  using Kind = ProxyAnswer::Kind;
  if (part.refusal.empty() || !part.reply.starts_with('-'))
    return {Kind::kReply, std::move(part.reply)};
  // A client whose transaction is refused for good expects EXEC's error.
  const bool counts_refusal = is_passing_refusal(part.refusal);
  return {Kind::kRefusal, std::move(counts_refusal ? part.refusal : part.reply)};
}

std::optional<ProxyAnswer> ReplyMatcher::last_refusal() const {
  if (shared_ || expected_.empty() || expected_.front().refusal.empty()) return std::nullopt;
  return ProxyAnswer{ProxyAnswer::Kind::kRefusal, expected_.front().refusal};
}

}  // namespace syntropy
