#include "server/dispatch/resumption.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace syntropy {

void Resumption::note_request(std::string_view bytes, bool is_repeatable) {
  if (open_bytes() == 0) term_.reset();
  last_request_at_ = sent_bytes_;
  sent_bytes_ += bytes.size();
  if (is_repeatable && kept_.size() + bytes.size() <= kMaxKeptBytes) {
    kept_.append(bytes);
  } else {
    kept_.clear();
  }
  assert(kept_.size() <= open_bytes());
}

Term Resumption::bind(Term offered) {
  if (!term_) term_ = offered;
  return *term_;
}

void Resumption::note_receipt(Receipt receipt) {
  if (receipt.answered_bytes > sent_bytes_) return note_unknown_write();
  has_moved_on_ = has_moved_on_ || receipt_.has_value();
  receipt_ = std::move(receipt);
}

// Any thread of the primary may serve it, so this can overtake the replies to earlier requests.
void Resumption::note_served(uint64_t log_offset, std::string_view reply) {
  if (last_request_at_ != answered_bytes_) return note_unknown_write();
  note_receipt({log_offset, sent_bytes_, std::string(reply)});
}

void Resumption::note_unknown_write() { kept_.clear(); }

void Resumption::note_replies() {
  receipt_.reset();
  has_moved_on_ = open_bytes() != 0;
}

void Resumption::note_answered(uint64_t bytes) {
  constexpr size_t kMaxSpareBytes = size_t{16} << 10;
  answered_bytes_ = std::clamp(bytes, answered_bytes_, sent_bytes_);
  receipt_.reset();
  has_moved_on_ = false;
  if (answered_bytes_ > kept_from()) kept_.erase(0, answered_bytes_ - kept_from());
  if (kept_.empty() && kept_.capacity() > kMaxSpareBytes) kept_.shrink_to_fit();
  assert(answered_bytes_ <= sent_bytes_ && kept_.size() <= open_bytes());
}

std::optional<Resumption::Plan> Resumption::plan(const LeaderMark& former, const LeaderMark& next,
                                                 bool is_subscriber) const {
  // Any leader can tell by its rows what has become of the watched keys.
  if (open_bytes() == 0 && !is_subscriber) return Plan();
  if (!next.succeeds(former)) return std::nullopt;
  if (open_bytes() == 0) return Plan();
  if (term_ != former.term() || next.start > former.reported) return std::nullopt;
  const bool has_happened = receipt_ && receipt_->log_offset < next.start;
  if (!has_happened && has_moved_on_) return std::nullopt;
  const Receipt done = has_happened ? *receipt_ : Receipt{.answered_bytes = answered_bytes_};
  if (done.answered_bytes < kept_from()) return std::nullopt;
  // No request runs again whose reply the client has.
  assert(answered_bytes_ <= done.answered_bytes && done.answered_bytes <= sent_bytes_);
  return Plan{done.replies, done.state, kept_.substr(done.answered_bytes - kept_from())};
}

}  // namespace syntropy
