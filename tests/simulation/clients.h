// Clients: they write, increment, delete and flush wherever a node admits them, at the old primary
// as gladly as at the new one (request_path.h). They note in the ledger what they were told.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/bank_clients.h"
#include "tests/simulation/document_clients.h"
#include "tests/simulation/expiring_keys.h"
#include "tests/simulation/feed_clients.h"
#include "tests/simulation/inherited_values.h"
#include "tests/simulation/long_writes.h"
#include "tests/simulation/majority_clients.h"
#include "tests/simulation/request_path.h"
#include "tests/simulation/reshaping_clients.h"
#include "tests/simulation/stream_clients.h"
#include "tests/simulation/world.h"

namespace syntropy::testing {

class Clients {
 public:
  explicit Clients(World& world);

  /// The slots of all keys that clients use, but for streams, long writes, documents and reshaped keys.
  static const std::set<uint16_t>& slots();

  /// They send requests from now on, as long as the world is troubled.
  void begin();

  ExpiringKeys& expiring_keys() { return expiring_keys_; }
  StreamClients& streams() { return streams_; }
  InheritedValues& inherited() { return inherited_; }
  LongWriteClients& long_writes() { return long_writes_; }
  const DocumentClients& documents() const { return documents_; }
  FeedClients& feeds() { return feeds_; }
  BankClients& banks() { return banks_; }

 private:
  /// Draws the time until a client's next request. `max_ms` holds for the busiest seeds.
  TimeMs pause_ms(TimeMs max_ms);
  void client();
  void client_of_expiring_keys();
  void client_of_streams();
  void client_of_inherited_values();
  void client_of_long_writes();
  void client_of_reshaped_keys();
  void client_of_documents();
  void client_of_feeds();
  void client_of_majorities();
  void client_of_banks();
  void ask_at_once(SimNode& node);
  void execute(const Admitted& request, const std::string& key);
  void change_element(Tick& tick, const std::string& key, Write* write);
  void acknowledge(Ledger::Number number);
  size_t copies_needed(SimNode& node, WriteAcks acks);
  void await_copies(SimNode& node, Ledger::Number number, const Guarantee& guarantee);

  void delete_key(Tick& tick, const std::string& key);
  void found_nothing(const Admitted& request, const Write& write);
  void acknowledge_when_durable(const Admitted& request, bool wrote,
                                std::vector<Ledger::Number> numbers);
  void flush_some();
  void flush(SimNode& node);

  World& world_;
  ExpiringKeys expiring_keys_;
  StreamClients streams_;
  InheritedValues inherited_{world_, streams_};
  LongWriteClients long_writes_;
  ReshapingClients reshaping_;
  DocumentClients documents_{world_};
  FeedClients feeds_{world_};
  MajorityClients majorities_;
  BankClients banks_;
};

}  // namespace syntropy::testing
