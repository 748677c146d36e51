// CLIENT LIST, CLIENT INFO and CLIENT KILL.

#include <string>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/connection/client_commands.h"
#include "server/commands/connection/client_filter.h"
#include "server/execution/client_report.h"
#include "server/execution/context.h"
#include "server/services/clients/key_watch.h"
#include "storage/base/clock.h"

namespace syntropy {
namespace {

uint64_t monotonic_ms(const Call& call) { return call.server.clock.monotonic_us() / 1000; }

/// Returns how many it has found.
size_t close_clients(Call& call, const ClientFilter& filter) {
  // First, so that a guest that arrives meanwhile meets one of the two.
  if (call.server.forwards_requests) {
    call.server.clients.remember_kill(monotonic_ms(call),
                                      [filter](Client& late) { return filter.matches(late); });
  }
  const std::vector<std::shared_ptr<Client>> clients = filter.choose(call.server.clients);
  for (const auto& client : clients) {
    if (client.get() == &call.client) {
      client->close_after_reply = true;
    } else if (client->request_close) {
      client->request_close();
    }
  }
  return clients.size();
}

/// The dispatcher notes a command once it is done; here the one that is asking counts.
void note_this_command(Call& call) {
  call.client.shared.last_command.store(&call.spec, std::memory_order_relaxed);
}

}  // namespace

void client_info_command(Call& call) {
  note_this_command(call);
  call.reply.verbatim("txt", describe_client(call.client, monotonic_ms(call)) + "\n");
}

void client_list_command(Call& call) {
  const std::optional<ClientFilter> filter = ClientFilter::parse(call, /*skips_caller=*/false);
  if (!filter) return;
  note_this_command(call);
  std::string text;
  const uint64_t now_ms = monotonic_ms(call);
  for (const auto& client : filter->choose(call.server.clients))
    text += describe_client(*client, now_ms) + "\n";
  call.reply.verbatim("txt", text);
}

void client_unblock_command(Call& call) {
  if (call.argc() > 4)
    return call.reply.error("ERR unknown subcommand or wrong number of arguments for '" +
                            std::string(call.args[1]) + "'. Try CLIENT HELP.");
  const bool fails = call.argc() == 4 && !equals_ignoring_case(call.args[3], "timeout");
  if (fails && !equals_ignoring_case(call.args[3], "error"))
    return call.reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const std::optional<int64_t> id = int64_argument(call, 2);
  if (!id) return;
  const auto client = call.server.clients.find_public(static_cast<uint64_t>(*id));
  const WaiterPtr waiter = client ? call.server.watch->waiters().take(client->id) : nullptr;
  if (waiter)
    waiter->end(waiter->refusal(fails ? "UNBLOCKED client unblocked via CLIENT UNBLOCK" : ""));
  call.reply.integer(waiter ? 1 : 0);
}

void client_kill_command(Call& call) {
  if (call.argc() == 3) {
    // The old form names an address, and may mean this connection.
    const size_t closed = close_clients(call, ClientFilter::of_address(call.args[2]));
    return reply_ok_or_error(call, closed == 0 ? "ERR No such client" : "");
  }
  const std::optional<ClientFilter> filter = ClientFilter::parse(call, /*skips_caller=*/true);
  if (filter) reply_count(call, close_clients(call, *filter));
}

}  // namespace syntropy
