#include "server/execution/client_report.h"

#include <fmt/format.h>

#include "server/execution/command.h"

namespace syntropy {

std::string flag_letters(const Client& client) {
  const ClientShared& shared = client.shared;
  const auto is_set = [](const std::atomic<bool>& flag) {
    return flag.load(std::memory_order_relaxed);
  };
  std::string letters;
  if (is_set(shared.monitor)) letters.push_back('O');
  if (shows_as_replica(client)) letters.push_back('S');
  if (shows_as_subscriber(client)) letters.push_back('P');
  if (client.transaction.queued_count() >= 0) letters.push_back('x');
  if (is_set(shared.blocked)) letters.push_back('b');
  if (shared.tracking != TrackingMode::kOff) letters.push_back('t');
  if (is_set(shared.redirect_broken)) letters.push_back('R');
  if (shared.tracking == TrackingMode::kBroadcast) letters.push_back('B');
  if (is_set(shared.closing)) letters.push_back('A');
  if (is_set(shared.unix_socket)) letters.push_back('U');
  if (is_set(shared.readonly)) letters.push_back('r');
  if (is_set(shared.no_evict)) letters.push_back('e');
  if (is_set(shared.no_touch)) letters.push_back('T');
  return letters.empty() ? "N" : letters;
}

uint64_t seconds_since(uint64_t then_ms, uint64_t now_ms) {
  return now_ms > then_ms ? (now_ms - then_ms) / 1000 : 0;
}

std::string describe_client(Client& client, uint64_t monotonic_ms) {
  ClientShared& shared = client.shared;
  const auto value = [](const auto& atomic) { return atomic.load(std::memory_order_relaxed); };
  std::string name, lib_name, lib_version;
  {
    std::lock_guard lock(shared.mutex);
    name = shared.name;
    lib_name = shared.lib_name;
    lib_version = shared.lib_version;
  }
  const uint64_t output = value(shared.output_bytes);
  const CommandSpec* command = value(shared.last_command);
  // Fields on buffers that we do not have are zero.
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} watch={} qbuf={} qbuf-free=0 argv-mem=0 multi-mem={} rbs=0 rbp=0 obl={} oll=0 "
      "omem={} tot-mem={} events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={} "
      "tot-net-in={} tot-net-out={}",
      public_id(client), client.address, client.local_address, client.fd, name,
      seconds_since(client.connected_ms, monotonic_ms),
      seconds_since(value(shared.last_active_ms), monotonic_ms), flag_letters(client),
      value(shared.db), value(shared.listening[0]), value(shared.listening[1]),
      value(shared.listening[2]), client.transaction.queued_count(),
      client.transaction.watched_count(), value(shared.query_bytes),
      value(shared.transaction_bytes), output, output, sizeof(Client) + held_bytes(client),
      output > 0 ? "rw" : "r", command != nullptr ? full_name(*command) : "NULL",
      shared.copy_user(), value(shared.redirect), value(shared.protocol), lib_name, lib_version,
      value(shared.total_in), value(shared.total_out));
}

}  // namespace syntropy
