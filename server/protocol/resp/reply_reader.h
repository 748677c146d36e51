// What a client reads: RESP2 replies as values, and the redirections among them. Sans-I/O.
//
// Thread safety: values and pure functions. A ReplyReader belongs to one thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/protocol/resp/reply_scanner.h"
#include "storage/base/status.h"

namespace syntropy {

/// A reply with its type kept, so that null, an empty text, a number and an error are told apart.
struct RespReply {
  enum class Type : uint8_t { kNil, kText, kInteger, kError, kArray };

  Type type = Type::kNil;
  int64_t integer = 0;              // kInteger
  std::string text;                 // kText: a bulk or a status; kError: with its prefix
  std::vector<RespReply> elements;  // kArray

  bool is_nil() const { return type == Type::kNil; }
  bool is_text() const { return type == Type::kText; }
  bool is_integer() const { return type == Type::kInteger; }
  bool is_array() const { return type == Type::kArray; }
  bool is_error() const { return type == Type::kError; }
  /// Whether it is an error that begins with `prefix`: "MOVED ", "WRONGTYPE".
  bool is_error(std::string_view prefix) const {
    return is_error() && std::string_view(text).starts_with(prefix);
  }
  /// All its texts and numbers, in order. Null is an empty text.
  std::vector<std::string> flattened() const;
};

/// Parses one whole reply. kCorruption: the bytes are no such reply, or nest too deeply.
Result<RespReply> parse_reply(std::string_view bytes);

/// Takes bytes as they arrive, and gives replies.
class ReplyReader {
 public:
  void feed(std::string_view bytes);
  /// nullopt: the next reply has not come whole. Errors as parse_reply(), and they are final.
  Result<std::optional<RespReply>> next();

 private:
  std::string input_;
  size_t used_ = 0;  // bytes of input_ that next() has given out
  ReplyScanner scanner_;
};

/// The error "MOVED 3999 10.0.0.1:6381", or the same with ASK.
struct Redirection {
  bool is_ask = false;       // it holds for one command, which must follow ASKING
  std::string_view address;  // points into the error; ":port" means the host that was asked
};

/// `error` is an error's text, or its bytes with '-' and CR LF. nullopt: it is another error.
std::optional<Redirection> parse_redirection(std::string_view error);

}  // namespace syntropy
