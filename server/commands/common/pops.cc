#include "server/commands/common/pops.h"

#include <cmath>

#include "server/commands/common/arguments.h"
#include "server/execution/access_checks.h"

namespace syntropy {

std::optional<uint64_t> timeout_argument(Call& call, std::string_view text) {
  const std::optional<long double> seconds = parse_long_double(text);
  if (!seconds) return refuse(call, "ERR timeout is not a float or out of range");
  const long double ms = std::ceil(*seconds * 1000);
  if (ms < 0) return refuse(call, "ERR timeout is negative");
  if (ms > static_cast<long double>(INT64_MAX - call.now_ms))
    return refuse(call, "ERR timeout is out of range");
  return static_cast<uint64_t>(ms);
}

std::optional<uint64_t> count_argument(Call& call, std::string_view text) {
  const int64_t count = parse_int64(text).value_or(-1);
  if (count < 0) return refuse(call, "ERR value is out of range, must be positive");
  return count;
}

std::optional<PopRequest> parse_waiting_pop(Call& call, bool from_end) {
  const std::optional<uint64_t> timeout_ms = timeout_argument(call, call.args.back());
  if (!timeout_ms) return std::nullopt;
  return PopRequest{call.args.subspan(1, call.argc() - 2), from_end, 1, timeout_ms};
}

std::optional<PopRequest> parse_multi_pop(Call& call, std::string_view first,
                                          std::string_view last) {
  const bool waits = (call.spec.flags & kBlocking) != 0;
  std::span<const std::string_view> rest = call.args.subspan(waits ? 2 : 1);
  const int64_t keys = parse_int64(rest[0]).value_or(0);
  if (keys < 1) return refuse(call, "ERR numkeys should be greater than 0");
  if (static_cast<uint64_t>(keys) + 1 >= rest.size()) return refuse(call, kSyntaxError);
  PopRequest request{rest.subspan(1, static_cast<size_t>(keys))};
  rest = rest.subspan(1 + request.keys.size());
  request.from_end = equals_ignoring_case(rest[0], last);
  if (!request.from_end && !equals_ignoring_case(rest[0], first)) return refuse(call, kSyntaxError);
  if (rest.size() >= 3 && equals_ignoring_case(rest[1], "count")) {
    const int64_t count = parse_int64(rest[2]).value_or(0);
    if (count < 1) return refuse(call, "ERR count should be greater than 0");
    request.count = static_cast<uint64_t>(count);
    rest = rest.subspan(2);
  }
  if (rest.size() != 1) return refuse(call, kSyntaxError);
  if (waits) request.timeout_ms = timeout_argument(call, call.args[1]);
  return waits && !request.timeout_ms ? std::nullopt : std::optional(request);
}

namespace {

// The user whose rights are checked again when the wait ends. A proxy names the user of its own client.
// That check looks the name up at this node, so this node must know the user.
UserPtr waiting_user(const Call& call) {
  const UserPtr& forwarded = call.client.script_user;
  const bool is_forwarded = forwarded && restricted_user(call.server, call.client) == nullptr &&
                            call.server.access->find(forwarded->name()) != nullptr;
  return is_forwarded ? forwarded : call.client.user;
}

}  // namespace

Waiter& begin_waiting(Call& call, uint64_t timeout_ms, Waiter::Test has_answer) {
  Client& client = call.client;
  client.waiter = std::make_shared<Waiter>(Waiter{.client = client.id,
                                                  .db = client.db,
                                                  .protocol = client.protocol,
                                                  .write_acks = client.write_acks,
                                                  .args = {call.args.begin(), call.args.end()},
                                                  .writes = (call.spec.flags & kWrite) != 0,
                                                  .readonly = client.shared.readonly,
                                                  .user = waiting_user(call),
                                                  .has_answer = has_answer,
                                                  .timeout_ms = timeout_ms});
  return *client.waiter;
}

std::optional<std::string_view> key_to_pop(Call& call, const PopRequest& request, RowKind kind) {
  Client& client = call.client;
  // After a wait the request runs as if it had just come, so an earlier key may have got elements too.
  for (const std::string_view key : request.keys) {
    const std::optional<RowView> row = call.tick.get(call.db(), key);
    if (row) return row->kind == kind ? std::optional(key) : refuse(call, kWrongType);
  }
  if (!request.timeout_ms || client.in_transaction || client.has_waited) {
    call.reply.null_array();
    return std::nullopt;
  }
  const auto has_kind = [](Tick& tick, uint16_t db, std::string_view key, std::string_view wish) {
    return tick.get(db, key).value_or(RowView{}).kind == static_cast<RowKind>(wish.front());
  };
  Waiter& waiter = begin_waiting(call, *request.timeout_ms, has_kind);
  for (const std::string_view key : request.keys)
    waiter.wishes.emplace(key, std::string{static_cast<char>(kind)});
  return std::nullopt;
}

}  // namespace syntropy
