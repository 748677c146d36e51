// PostedPush: bytes for a client outside of a reply, on their way to the thread of its connection.
//
// One PUBLISH may make thousands of copies of its message before that thread sees the first, and only
// then does 'client-output-buffer-limit' apply. So pushes are counted while they are on their way. A
// client is closed if its pushes exceed its hard limit, or if those of all clients together exceed what
// the requests of the process may hold (budget_limits()).
//
// Thread safety: any thread.
#pragma once

#include <string>
#include <string_view>

#include "server/config/config_store.h"
#include "server/network/connection.h"

namespace syntropy {

class PostedPush {
 public:
  /// Counts the bytes until this ends.
  PostedPush(ConnectionPtr connection, std::string bytes);
  ~PostedPush();
  PostedPush(const PostedPush&) = delete;
  PostedPush& operator=(const PostedPush&) = delete;

  std::string_view bytes() const { return bytes_; }
  /// Whether the push must be dropped, and its client closed.
  bool exceeds_limits(const ConfigStore& config) const;

 private:
  const ConnectionPtr connection_;
  const std::string bytes_;
};

}  // namespace syntropy
