// Idempotence: the options IDMP and IDMPAUTO of XADD, with which a message that is sent again is added
// once (storage/types/streams/stream_producers.h). idempotence.cc also has XCFGSET and XIDMPRECORD.
//
// Functions reply with the error themselves.
//
// Thread safety: as handlers.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/execution/command.h"
#include "storage/base/entry_id.h"

namespace syntropy {

class Idempotence {
 public:
  explicit Idempotence(Call& call) : call_(call) {}

  /// Whether the argument at `at` is one of the two options, with its values behind it.
  bool is_option(size_t at) const;
  /// Reads that option, and moves `*at` to its last word. False after an error.
  bool parse(size_t* at);
  bool is_wanted() const { return !producer_.empty(); }

  // These need is_wanted(), and a stream at the key.

  /// If a message with these fields is a duplicate, counts it and returns the id of its entry.
  std::optional<EntryId> find_duplicate(std::span<const std::string_view> fields);
  void remember(std::span<const std::string_view> fields, EntryId id);

 private:
  std::string name_for(std::span<const std::string_view> fields) const;

  Call& call_;
  std::string_view producer_;
  std::string_view name_;  // empty: it follows from the fields
};

}  // namespace syntropy
