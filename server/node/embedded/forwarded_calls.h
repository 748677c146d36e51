// ForwardedCalls: the typed calls of an embedded node as commands, which reach any member.
//
// Each function runs a command, and gives its reply the type of the call. Errors are those of
// Node::execute().
//
// Thread safety: any thread.
#pragma once

#include <chrono>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/node/embedded/session_pool.h"
#include "server/public/syntropy/node.h"

namespace syntropy {

class ForwardedCalls {
 public:
  using Words = std::initializer_list<std::string_view>;
  using Entries = std::vector<StreamEntry>;
  /// One change of a batch.
  struct Step {
    std::string_view type;  // that the key must have, as TYPE names it; empty: SET or DEL
    bool creates = false;   // the key is there afterwards
    CommandWords command;   // its first argument is the key
  };

  /// The pool outlives this.
  explicit ForwardedCalls(SessionPool& pool) : pool_(pool) {}

  /// False for 0 and nil.
  Result<bool> flag(Words words);
  Result<int64_t> integer(Words words);
  Result<uint64_t> count(Words words);
  Result<std::optional<std::string>> text(Words words);
  Result<std::optional<double>> score(Words words);
  Result<std::vector<std::string>> texts(Words words, bool sorts);
  /// Sorted by name.
  Result<StreamEntry::Fields> fields(Words words);
  Result<std::vector<std::pair<std::string, double>>> scores(Words words);
  /// All steps or, if a key has another type, none.
  Status write(const std::vector<Step>& steps);

  // As the functions of Node with these names.
  Result<std::string> add_entry(std::string_view key, const StreamEntry::Fields& fields,
                                uint64_t max_length);
  Result<Entries> entries(std::string_view key, std::string_view after, uint64_t count);
  Result<bool> create_group(std::string_view key, std::string_view group, std::string_view after);
  Result<Entries> read_group(std::string_view key, std::string_view group,
                             std::string_view consumer, uint64_t count);
  Result<Entries> claim(std::string_view key, std::string_view group, std::string_view consumer,
                        std::chrono::milliseconds idle, uint64_t count);
  Result<bool> acknowledge(std::string_view key, std::string_view group, std::string_view id);

 private:
  Result<CommandReply> run(Words words) { return pool_.execute({words.begin(), words.end()}); }
  Status check_group(std::string_view key, std::string_view group);

  SessionPool& pool_;
};

}  // namespace syntropy
