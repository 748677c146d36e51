// The C API (server/public/syntropy/c.h), over the public C++ one. No exception leaves it.
#include <algorithm>
#include <deque>
#include <exception>
#include <memory>
#include <mutex>
#include <new>
#include <string>
#include <utility>
#include <vector>

#include "server/node/embedded/fork_guard.h"
#include "server/node/embedded/running_calls.h"
#include "server/public/syntropy/c.h"
#include "server/public/syntropy/node.h"

struct syntropy_node {  // NOLINT(readability-identifier-naming): the name is the C API's
  explicit syntropy_node(syntropy::Node opened) : node(std::move(opened)) {}

  syntropy::Node node;
  syntropy::RunningCalls calls;
  std::once_flag closing;
};

namespace syntropy {
namespace {

std::string& last_error() {
  thread_local std::string message;
  return message;
}

syntropy_code code_of(const Status& status) {
  if (status.ok()) return SYNTROPY_OK;
  last_error() = status.message();
  switch (status.code()) {
    case StatusCode::kNotFound:
      return SYNTROPY_NOT_FOUND;
    case StatusCode::kUnavailable:
      return SYNTROPY_UNAVAILABLE;
    case StatusCode::kNoSpace:
      return SYNTROPY_NO_SPACE;
    case StatusCode::kIoError:
      return SYNTROPY_IO_ERROR;
    case StatusCode::kCorruption:
      return SYNTROPY_CORRUPTION;
    default:
      return SYNTROPY_INVALID;
  }
}

// `is_valid`: no pointer that the call needs is null.
template <class Call>
syntropy_code guarded(bool is_valid, const Call& call) noexcept {
  try {
    return code_of(is_valid ? call() : Status::invalid_argument("an argument is null"));
  } catch (const std::bad_alloc&) {
    last_error().assign("no memory");  // so short a text needs none
    return SYNTROPY_NO_MEMORY;
  } catch (const std::exception& error) {
    return code_of(Status::unavailable(error.what()));
  }
}

// As guarded(), for a call that uses an open node.
template <class Call>
syntropy_code on_node(syntropy_node* node, bool is_valid, const Call& call) noexcept {
  return guarded(node != nullptr && is_valid, [&]() -> Status {
    if (is_forked_child()) return forked_child_error();
    const RunningCalls::Call running(node->calls);
    return running.is_admitted() ? call() : Status::unavailable("the node is closed");
  });
}

bool is_valid(syntropy_bytes bytes) { return bytes.data != nullptr || bytes.size == 0; }
std::string_view view_of(syntropy_bytes bytes) { return {bytes.data, bytes.size}; }
syntropy_bytes bytes_of(const std::string& text) { return {text.c_str(), text.size()}; }
syntropy_bytes bytes_of(const std::optional<std::string>& text) {
  return text ? bytes_of(*text) : syntropy_bytes{};
}

// A reply with all that it points to.
class OwnedReply : public syntropy_reply {
 public:
  explicit OwnedReply(CommandReply reply) : syntropy_reply{}, source_(std::move(reply)) {
    fill(this, source_);
  }

 private:
  // NOLINTNEXTLINE(misc-no-recursion): the reader of replies limits the depth
  void fill(syntropy_reply* reply, const CommandReply& source) {
    using Type = CommandReply::Type;
    static_assert(static_cast<int>(Type::kText) == SYNTROPY_TEXT &&
                  static_cast<int>(Type::kInteger) == SYNTROPY_INTEGER &&
                  static_cast<int>(Type::kError) == SYNTROPY_ERROR &&
                  static_cast<int>(Type::kArray) == SYNTROPY_ARRAY);
    reply->type = static_cast<syntropy_reply_type>(source.type);
    reply->integer = source.integer;
    if (source.type == Type::kText || source.type == Type::kError)
      reply->text = bytes_of(source.text);
    if (source.elements.empty()) return;
    std::vector<syntropy_reply>& array = arrays_.emplace_back(source.elements.size());
    for (size_t i = 0; i < array.size(); ++i) fill(&array[i], source.elements[i]);
    reply->elements = array.data();
    reply->count = array.size();
  }

  const CommandReply source_;
  std::deque<std::vector<syntropy_reply>> arrays_;
};

CommandReply text_reply(std::string text) {
  return {.type = CommandReply::Type::kText, .text = std::move(text)};
}

// As on_node(), for a call that returns a Result<CommandReply>. `out` may be null.
template <class Call>
syntropy_code replying(syntropy_node* node, bool is_valid, const syntropy_reply** out,
                       const Call& call) noexcept {
  if (out != nullptr) *out = nullptr;
  return on_node(node, is_valid, [&] {
    Result<CommandReply> reply = call();
    if (reply.ok() && out != nullptr)
      *out = std::make_unique<OwnedReply>(std::move(*reply)).release();
    return reply.status();
  });
}

Status open_node(const char* dir, const char* const* options, syntropy_node** out) {
  NodeOptions given{.dir = dir, .config = {}};
  for (; options != nullptr && options[0] != nullptr; options += 2) {
    if (options[1] == nullptr)
      return Status::invalid_argument("the option '" + std::string(options[0]) + "' has no value");
    given.config.emplace_back(options[0], options[1]);
  }
  Result<Node> node = Node::open(given);
  if (node.ok()) *out = new syntropy_node(std::move(*node));
  return node.status();
}

}  // namespace
}  // namespace syntropy

using namespace syntropy;  // NOLINT(google-build-using-namespace): the C functions are global

const char* syntropy_error() { return last_error().c_str(); }

void syntropy_free(const syntropy_reply* reply) { delete static_cast<const OwnedReply*>(reply); }

syntropy_code syntropy_open(const char* dir, const char* const* options, syntropy_node** node) {
  if (node != nullptr) *node = nullptr;
  return guarded(dir != nullptr && node != nullptr, [&] { return open_node(dir, options, node); });
}

syntropy_code syntropy_close(syntropy_node* node) {
  // A forked child frees nothing, because threads of the parent may have waited on the node's members.
  const std::unique_ptr<syntropy_node> owned(is_forked_child() ? nullptr : node);
  return syntropy_shutdown(node);
}

syntropy_code syntropy_shutdown(syntropy_node* node) {
  if (node == nullptr) return SYNTROPY_OK;
  return guarded(true, [&] {
    if (is_forked_child()) return forked_child_error();
    node->calls.end();
    Status closed;
    std::call_once(node->closing, [&] { closed = node->node.close(); });
    return closed;
  });
}

syntropy_code syntropy_interrupt(syntropy_node* node, pthread_t thread) {
  return guarded(node != nullptr, [&] {
    if (is_forked_child()) return forked_child_error();
    node->calls.interrupt(thread);
    return Status();
  });
}

syntropy_code syntropy_get(syntropy_node* node, syntropy_bytes key, const syntropy_reply** reply) {
  return replying(node, is_valid(key) && reply != nullptr, reply, [&]() -> Result<CommandReply> {
    Result<std::optional<std::string>> value = node->node.get(view_of(key));
    if (!value.ok()) return value.status();
    std::optional<std::string>& found = *value;
    return found ? text_reply(std::move(*found)) : CommandReply();
  });
}

syntropy_code syntropy_put(syntropy_node* node, syntropy_bytes key, syntropy_bytes value,
                           int64_t ttl_ms) {
  return on_node(node, is_valid(key) && is_valid(value), [&] {
    return node->node.put(view_of(key), view_of(value), std::chrono::milliseconds(ttl_ms));
  });
}

syntropy_code syntropy_remove(syntropy_node* node, syntropy_bytes key, int* existed) {
  if (existed != nullptr) *existed = 0;
  return on_node(node, is_valid(key), [&] {
    const Result<bool> erased = node->node.erase(view_of(key));
    if (erased.ok() && existed != nullptr) *existed = *erased ? 1 : 0;
    return erased.status();
  });
}

syntropy_code syntropy_execute(syntropy_node* node, const syntropy_bytes* words, size_t count,
                               const syntropy_reply** reply) {
  const bool has_words = words != nullptr && std::all_of(words, words + count, is_valid);
  return replying(node, has_words, reply, [&] {
    CommandWords command;
    for (size_t i = 0; i < count; ++i) command.emplace_back(view_of(words[i]));
    return node->node.execute(command);
  });
}

syntropy_code syntropy_connect(syntropy_node* node, int* socket) {
  if (socket != nullptr) *socket = -1;
  return on_node(node, socket != nullptr, [&] {
    const Result<int> connected = node->node.connect();
    if (connected.ok()) *socket = *connected;
    return connected.status();
  });
}

syntropy_code syntropy_flush(syntropy_node* node) {
  return on_node(node, true, [&] { return node->node.flush(); });
}

syntropy_code syntropy_on_change(syntropy_node* node, syntropy_change_listener listener,
                                 void* context) {
  const auto tell = [listener, context](const ChangedKeys& changed) {
    std::vector<syntropy_bytes> keys;
    keys.reserve(changed.keys.size());
    for (const std::string& key : changed.keys) keys.push_back(bytes_of(key));
    listener(context, keys.data(), keys.size(), changed.any ? 1 : 0);
  };
  return on_node(node, true, [&] {
    return node->node.on_change(listener != nullptr ? tell : Node::ChangeListener());
  });
}

syntropy_code syntropy_join_site(syntropy_node* node, syntropy_bytes invitation) {
  return on_node(node, is_valid(invitation),
                 [&] { return node->node.join_site(view_of(invitation)); });
}

syntropy_code syntropy_rejoin(syntropy_node* node, syntropy_bytes invitation,
                              const syntropy_reply** reply) {
  return replying(node, is_valid(invitation), reply, [&]() -> Result<CommandReply> {
    Result<std::string> saved = node->node.rejoin(view_of(invitation));
    if (!saved.ok()) return saved.status();
    return text_reply(std::move(*saved));
  });
}

syntropy_code syntropy_sync(syntropy_node* node, int64_t timeout_ms) {
  return on_node(node, true,
                 [&] { return node->node.sync(std::chrono::milliseconds(timeout_ms)); });
}

syntropy_code syntropy_unsent(syntropy_node* node, size_t max_keys, const syntropy_reply** reply) {
  return replying(node, reply != nullptr, reply, [&]() -> Result<CommandReply> {
    Result<UnsentChanges> unsent = node->node.unsent(max_keys);
    if (!unsent.ok()) return unsent.status();
    CommandReply keys{CommandReply::Type::kArray, static_cast<int64_t>(unsent->count)};
    for (std::string& key : unsent->keys) keys.elements.push_back(text_reply(std::move(key)));
    return keys;
  });
}

syntropy_code syntropy_on_conflict(syntropy_node* node, syntropy_conflict_listener listener,
                                   void* context) {
  const auto tell = [listener, context](const Conflict& lost) {
    const syntropy_conflict conflict{bytes_of(lost.site), lost.is_own ? 1 : 0, bytes_of(lost.key),
                                     bytes_of(lost.element), bytes_of(lost.value)};
    listener(context, &conflict);
  };
  return on_node(node, true, [&] {
    return node->node.on_conflict(listener != nullptr ? tell : Node::ConflictListener());
  });
}

void syntropy_on_log(syntropy_log_listener listener, void* context) {
  static_assert(static_cast<int>(LogSeverity::kWarning) == SYNTROPY_LOG_WARNING &&
                static_cast<int>(LogSeverity::kError) == SYNTROPY_LOG_ERROR);
  const auto tell = [listener, context](LogSeverity severity, std::string_view line) {
    listener(context, static_cast<syntropy_severity>(severity), std::string(line).c_str());
  };
  (void)guarded(true, [&] {
    Node::on_log(listener != nullptr ? tell : Node::LogListener());
    return Status();
  });
}
