// RelayHistory: what the clients of a replica set have asked and been told, and the check of that against
// the data at the end.
//
// Each write leaves its own number in a list, so the lists say which requests have happened, how often, and
// in which order. The lists belong to *rounds*. A round ends after some requests, which keeps them short.
//
//   Whatever has failed
//     1. No request has changed the data twice.
//     2. A request that was refused has changed nothing.
//   In a round that is linearizable
//     3. A write that got a reply has happened, and each reply is what the request found.
//     4. A transaction is whole or absent, and a job is in one place.
//     5. A request comes after those that were answered before it was sent, and after the earlier ones
//        of its connection.
//     6. EXEC reports a conflict only if another request may have written the journal since WATCH.
//
// Thread safety: none. No I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace syntropy::testing {

struct RelayRequest {
  enum class Kind : uint8_t {
    kAppend,       // adds its number to the journal, and gets the length
    kTransaction,  // adds its number to the journal and to the copy, and gets the journal's length
    kLength,       // gets the journal's length
    kOffer,        // adds its number to the jobs
    kTake,  // moves the first job to a list of its own, and gets the job, or 0 if there is none
  };
  enum class Outcome : uint8_t {
    kUnknown,   // it is open, or its connection has closed, or its error promises nothing
    kAnswered,  // with `result`
    kRefused,   // its reply says that it has had no effect
  };

  Kind kind = Kind::kAppend;
  uint64_t round = 0;
  uint64_t connection = 0;
  uint64_t number = 0;  // from 1, in the order in which all requests are sent
  Outcome outcome = Outcome::kUnknown;
  uint64_t result = 0;
  uint64_t sent_before_end =
      0;  // the number of the last request that was sent before this one ended
  /// Of a transaction whose EXEC has answered nil: the request that was sent with its WATCH. 0: all others.
  uint64_t broken_watch = 0;

  std::string journal_key() const { return "relay:journal:" + std::to_string(round); }
  std::string copy_key() const { return "relay:copy:" + std::to_string(round); }
  std::string jobs_key() const { return "relay:jobs:" + std::to_string(round); }
  std::string taken_key() const { return "relay:taken:" + std::to_string(number); }
  std::string name() const { return "request " + std::to_string(number); }
};

class RelayHistory {
 public:
  /// The numbers in the list with that key, from its first element on. Empty if the key is absent.
  using ListReader = std::function<std::vector<uint64_t>(const std::string& key)>;

  /// A request is sent. Returns it, with its number.
  RelayRequest send(RelayRequest::Kind kind, uint64_t round, uint64_t connection);
  /// Once for a request that got a reply. `number` is one that send() has given.
  void end(uint64_t number, RelayRequest::Outcome outcome, uint64_t result = 0);
  /// In place of end(), for a transaction whose EXEC says that the watched journal has changed. `watch` is
  /// the number of the request that was sent with WATCH.
  void end_in_conflict(uint64_t number, uint64_t watch);

  /// The round's first violation in words, or nothing.
  std::string check(const ListReader& read, uint64_t round, bool is_linearizable) const;

 private:
  std::vector<RelayRequest> requests_;  // by number - 1
};

}  // namespace syntropy::testing
