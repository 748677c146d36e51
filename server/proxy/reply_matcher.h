// ReplyMatcher: which of the replies on a link belongs to which part, and whether the owner refused
// that part (link_protocol.h). Sans-I/O: parts in, bytes to send out; replies in, answers out.
//
// Invariants
//   1. Answers come in the order of the parts.
//   2. On a shared link no answer is given before a later checkpoint has come back in its place. So a
//      reply too many or too few reaches no client. A transaction or a script has checkpoints on
//      both sides.
//   3. No text that a script can choose counts as a refusal.
//
// Thread safety: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/proxy/proxy_plan.h"
#include "storage/base/status.h"

namespace syntropy {

struct ProxyAnswer {
  enum class Kind : uint8_t {
    kReply,    // for the client, whatever it says
    kRefusal,  // an error of the owner itself; nothing was done
  };
  Kind kind = Kind::kReply;
  std::string reply;  // without a mark
};

class ReplyMatcher {
 public:
  /// `token` is secret, and has no blanks. `shared`: the link carries the requests of many clients.
  /// While answers of `max_held_bytes` wait for a checkpoint, each further long one becomes an error.
  ReplyMatcher(std::string token, bool shared, uint64_t max_held_bytes = UINT64_MAX);

  /// Appends the first checkpoint to `out`. Its reply goes to take_greeting().
  void greet(std::string* out) const;
  /// kCorruption: that is no reply to the checkpoint.
  Status take_greeting(std::string_view reply) const;

  /// After the greeting: appends the requests of the part to `out`.
  void add(const ProxyPart& part, std::string* out);
  /// Appends the checkpoint that the parts added so far wait for, if they need one.
  void end_batch(std::string* out);

  /// Takes one whole reply, and appends the answers that may now be given. kCorruption: the link is
  /// out of step and must be closed.
  Status receive(std::string reply, std::vector<ProxyAnswer>* answers);
  /// When the link has ended: the refusal of the first unanswered part, if that much has come. An
  /// owner that steps down refuses a wait, and closes. Nullopt on a shared link.
  std::optional<ProxyAnswer> last_refusal() const;

 private:
  // A part or a checkpoint whose replies have yet to come.
  struct Expected {
    size_t replies = 0;  // 0: a checkpoint
    size_t counts = 0;
    std::optional<size_t> multi = std::nullopt;  // the index of the reply to MULTI
    size_t received = 0;
    std::string reply = {};
    std::string refusal = {};  // the first
  };

  bool is_checkpoint(std::string_view reply) const;
  static void note(Expected& part, std::string reply);
  static ProxyAnswer answer_of(Expected part);
  void hold(ProxyAnswer answer);

  const std::string token_;
  const bool shared_;
  const uint64_t max_held_bytes_;
  size_t unchecked_ = 0;  // parts behind the last checkpoint
  std::deque<Expected> expected_;
  std::vector<ProxyAnswer> held_;  // until the next checkpoint
  uint64_t held_bytes_ = 0;        // of their replies
};

}  // namespace syntropy
