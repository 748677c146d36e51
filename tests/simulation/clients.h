// Clients: they write, increment, delete and flush wherever a node admits them, at the old primary
// as gladly as at the new one (request_path.h). The ledger records what they were told
// (recorded_writes.h). The other kinds of clients each have a check of their own.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/simulation/bank_clients.h"
#include "tests/simulation/document_clients.h"
#include "tests/simulation/early_clients.h"
#include "tests/simulation/expiring_keys.h"
#include "tests/simulation/feed_clients.h"
#include "tests/simulation/inherited_values.h"
#include "tests/simulation/long_writes.h"
#include "tests/simulation/request_path.h"
#include "tests/simulation/reshaping_clients.h"
#include "tests/simulation/stream_clients.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class Clients {
 public:
  explicit Clients(World& world);

  /// They send requests from now on, as long as the world is troubled.
  void begin();

  ExpiringKeys& expiring_keys() { return expiring_keys_; }
  InheritedValues& inherited() { return inherited_; }
  FeedClients& feeds() { return feeds_; }
  /// At rest: the checks of all clients.
  void check();

 private:
  void repeat(TimeMs max_pause_ms, std::function<void()> request);
  void request();
  void request_expiring_key();
  void ask_at_once(SimNode& node);
  void execute(const Admitted& request, const std::string& key);
  void change_string(Tick& tick, const std::string& key);
  void change_element(Tick& tick, const std::string& key);
  void delete_key(Tick& tick, const std::string& key);
  void flush();
  SlotRanges moving_slots();

  World& world_;
  ExpiringKeys expiring_keys_;
  StreamClients streams_;
  InheritedValues inherited_{world_, streams_};
  LongWriteClients long_writes_;
  ReshapingClients reshaping_;
  DocumentClients documents_{world_};
  FeedClients feeds_{world_};
  EarlyClients early_{world_};
  BankClients banks_;
};

}  // namespace syntropy::testing
