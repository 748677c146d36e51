// What the commands share that pop from lists and sorted sets, or wait until they can.
//
// Functions that return an optional reply with the error themselves.
//
// Thread safety: as handlers.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "server/execution/command.h"
#include "server/services/clients/waiters.h"

namespace syntropy {

struct PopRequest {
  std::span<const std::string_view> keys;
  bool from_end = false;  // RIGHT or MAX
  uint64_t count = 1;
  std::optional<uint64_t> timeout_ms = {};  // nullopt: it doesn't wait; 0: for ever
};

/// Seconds, as milliseconds.
std::optional<uint64_t> timeout_argument(Call& call, std::string_view text);
/// A count that may be 0.
std::optional<uint64_t> count_argument(Call& call, std::string_view text);
/// "key [key ...] timeout"
std::optional<PopRequest> parse_waiting_pop(Call& call, bool from_end);
/// "[timeout] numkeys key [key ...] first|last [COUNT count]"
std::optional<PopRequest> parse_multi_pop(Call& call, std::string_view first,
                                          std::string_view last);

/// The client waits instead of getting a reply. The caller adds the wishes.
Waiter& begin_waiting(Call& call, uint64_t timeout_ms, Waiter::Test has_answer);

/// The first of the keys that exists. Otherwise the handler is done: the reply is kWrongType or a null
/// array, or the client waits (server/services/clients/waiters.h).
std::optional<std::string_view> key_to_pop(Call& call, const PopRequest& request, RowKind kind);

}  // namespace syntropy
