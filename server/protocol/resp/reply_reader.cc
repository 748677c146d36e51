#include "server/protocol/resp/reply_reader.h"

#include <utility>

#include "server/protocol/resp/quoting.h"
#include "storage/base/text.h"

namespace syntropy {
namespace {

constexpr int kMaxReplyDepth = 32;  // bounds the recursion
constexpr size_t kMaxIdleBytes = size_t{1} << 20;

// Moves the first reply of `*bytes` into `*reply`. False if it is not whole, or not RESP2.
bool take_reply(std::string_view* bytes, int depth, RespReply* reply) {
  const size_t end = bytes->find("\r\n");
  if (end == std::string_view::npos || end == 0 || depth > kMaxReplyDepth) return false;
  const char type = bytes->front();
  const std::string_view line = bytes->substr(1, end - 1);
  bytes->remove_prefix(end + 2);
  if (type == '+' || type == '-') {
    reply->type = type == '+' ? RespReply::Type::kText : RespReply::Type::kError;
    reply->text = line;
    return true;
  }
  int64_t number = 0;
  if (!parse_number(line, &number)) return false;
  if (type == ':') {
    reply->type = RespReply::Type::kInteger;
    reply->integer = number;
    return true;
  }
  if (type != '$' && type != '*') return false;
  if (number < 0) return number == -1;
  const auto length = static_cast<size_t>(number);
  if (length > bytes->size()) return false;
  if (type == '$') {
    reply->type = RespReply::Type::kText;
    reply->text = bytes->substr(0, length);
    if (bytes->substr(length, 2) != "\r\n") return false;
    bytes->remove_prefix(length + 2);
    return true;
  }
  reply->type = RespReply::Type::kArray;
  reply->elements.resize(length);
  for (RespReply& element : reply->elements) {
    if (!take_reply(bytes, depth + 1, &element)) return false;
  }
  return true;
}

void append_flattened(const RespReply& reply, std::vector<std::string>* texts) {
  if (reply.is_array()) {
    for (const RespReply& element : reply.elements) append_flattened(element, texts);
  } else {
    texts->push_back(reply.is_integer() ? std::to_string(reply.integer) : reply.text);
  }
}

}  // namespace

std::vector<std::string> RespReply::flattened() const {
  std::vector<std::string> texts;
  append_flattened(*this, &texts);
  return texts;
}

Result<RespReply> parse_reply(std::string_view bytes) {
  RespReply reply;
  if (take_reply(&bytes, 0, &reply) && bytes.empty()) return reply;
  return Status::corruption("Protocol error");
}

void ReplyReader::feed(std::string_view bytes) {
  input_.erase(0, std::exchange(used_, 0));
  if (input_.empty() && input_.capacity() > kMaxIdleBytes) input_.shrink_to_fit();
  input_.append(bytes);
}

Result<std::optional<RespReply>> ReplyReader::next() {
  const std::string_view unread = std::string_view(input_).substr(used_);
  // A server of another protocol may never end a line, so the first byte decides.
  if (!unread.empty() && std::string_view("+-:$*").find(unread.front()) == std::string_view::npos) {
    return Status::corruption("Protocol error, got " + quote_arg(unread.substr(0, 1)) +
                              " as reply type byte");
  }
  const Result<size_t> size = scanner_.scan(unread);
  if (!size.ok()) return size.status();
  if (*size == 0) return std::optional<RespReply>();
  Result<RespReply> reply = parse_reply(unread.substr(0, *size));
  if (!reply.ok()) return reply.status();
  used_ += *size;
  return std::optional(std::move(*reply));
}

std::optional<Redirection> parse_redirection(std::string_view error) {
  if (error.starts_with('-')) error = error.substr(1, error.find('\r') - 1);
  const bool is_ask = error.starts_with("ASK ");
  if (!is_ask && !error.starts_with("MOVED ")) return std::nullopt;
  return Redirection{is_ask, error.substr(error.rfind(' ') + 1)};
}

}  // namespace syntropy
