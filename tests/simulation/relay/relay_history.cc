#include "tests/simulation/relay/relay_history.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace syntropy::testing {
namespace {

using Kind = RelayRequest::Kind;
using Outcome = RelayRequest::Outcome;
using Numbers = std::vector<uint64_t>;

// The requests of one round, and its lists at the end.
class Round {
 public:
  Round(std::vector<RelayRequest> requests, const RelayHistory::ListReader& read)
      : requests_(std::move(requests)),
        journal_(read(requests_.front().journal_key())),
        copy_(read(requests_.front().copy_key())),
        waiting_jobs_(read(requests_.front().jobs_key())),
        all_jobs_(waiting_jobs_) {
    for (const RelayRequest& request : requests_) {
      if (request.kind != Kind::kTake) continue;
      const Numbers& taken = taken_[request.number] = read(request.taken_key());
      all_jobs_.insert(all_jobs_.end(), taken.begin(), taken.end());
    }
  }

  std::string check(bool is_linearizable) const {
    for (const RelayRequest& request : requests_) {
      const size_t times = effects(request);
      if (times > 1) return request.name() + " has changed the data twice";
      if (times != 0 && request.outcome == Outcome::kRefused)
        return request.name() + " was refused, and has changed the data";
    }
    if (!is_linearizable) return {};
    for (const RelayRequest& request : requests_) {
      const std::string wrong = check_result(request);
      if (!wrong.empty()) return request.name() + wrong;
    }
    return check_order();
  }

 private:
  static size_t count(const Numbers& list, const RelayRequest& request) {
    return static_cast<size_t>(std::ranges::count(list, request.number));
  }

  // How often the request has happened, at least.
  size_t effects(const RelayRequest& request) const {
    switch (request.kind) {
      case Kind::kAppend:
      case Kind::kTransaction:
        return std::max(count(journal_, request), count(copy_, request));
      case Kind::kOffer:
        // A leader whose rows are not whole may have a job both waiting and taken.
        return std::max(count(waiting_jobs_, request),
                        std::min<size_t>(count(all_jobs_, request), 1));
      case Kind::kTake:
        return taken_.at(request.number).size();
      case Kind::kLength:
        break;
    }
    return 0;
  }

  // What the request has found, by the lists. 0 for a write that hasn't happened.
  uint64_t true_result(const RelayRequest& request) const {
    if (request.kind == Kind::kLength) return std::min<uint64_t>(request.result, journal_.size());
    if (effects(request) == 0) return 0;
    if (request.kind == Kind::kTake) return taken_.at(request.number).front();
    if (request.kind == Kind::kOffer) return request.result;  // the takes have changed that length
    return static_cast<uint64_t>(std::ranges::find(journal_, request.number) - journal_.begin()) +
           1;
  }

  // Whether a write to the journal may have come between the transaction's WATCH and its EXEC. A write
  // with an unknown outcome may come at any later time, or be lost after WATCH has seen it.
  bool has_rival(const RelayRequest& transaction) const {
    return std::ranges::any_of(requests_, [&](const RelayRequest& other) {
      const bool may_write = (other.kind == Kind::kAppend || other.kind == Kind::kTransaction) &&
                             other.outcome != Outcome::kRefused;
      const bool precedes_watch = other.outcome == Outcome::kAnswered &&
                                  (other.sent_before_end < transaction.broken_watch ||
                                   other.connection == transaction.connection);
      return may_write && !precedes_watch && other.number <= transaction.sent_before_end;
    });
  }

  std::string check_result(const RelayRequest& request) const {
    if (request.kind == Kind::kTransaction && count(journal_, request) != count(copy_, request))
      return " is a transaction, and has happened in part";
    if (count(all_jobs_, request) > 1) return " has offered a job that is in two places";
    if (request.broken_watch != 0 && !has_rival(request))
      return " got a conflict, though nobody has written its watched key";
    if (request.outcome != Outcome::kAnswered) return {};
    const uint64_t result = true_result(request);
    if (result == request.result) return {};
    if (result == 0 && request.kind != Kind::kLength) return " was acknowledged, and is lost";
    return " got the reply " + std::to_string(request.result) + ", but the data say " +
           std::to_string(result);
  }

  // The request's place in the order of the journal. A read lies between two writes.
  std::optional<uint64_t> rank(const RelayRequest& request) const {
    if (request.kind == Kind::kLength && request.outcome == Outcome::kAnswered)
      return 2 * request.result + 1;
    if (count(journal_, request) == 0) return std::nullopt;
    return 2 * true_result(request);
  }

  static bool must_precede(const RelayRequest& earlier, const RelayRequest& later) {
    return earlier.connection == later.connection ||
           (earlier.outcome == Outcome::kAnswered && earlier.sent_before_end < later.number);
  }

  std::string check_order() const {
    std::vector<std::pair<const RelayRequest*, uint64_t>> ranked;
    for (const RelayRequest& later : requests_) {
      const std::optional<uint64_t> later_rank = rank(later);
      if (!later_rank) continue;
      for (const auto& [earlier, earlier_rank] : ranked) {
        if (earlier_rank > *later_rank && must_precede(*earlier, later))
          return later.name() + " has run before " + earlier->name();
      }
      ranked.emplace_back(&later, *later_rank);
    }
    return {};
  }

  const std::vector<RelayRequest> requests_;  // by number
  const Numbers journal_;
  const Numbers copy_;
  const Numbers waiting_jobs_;
  Numbers all_jobs_;                   // waiting or taken
  std::map<uint64_t, Numbers> taken_;  // by the number of the request
};

}  // namespace

RelayRequest RelayHistory::send(Kind kind, uint64_t round, uint64_t connection) {
  requests_.push_back({kind, round, connection, requests_.size() + 1});
  return requests_.back();
}

void RelayHistory::end(uint64_t number, Outcome outcome, uint64_t result) {
  RelayRequest& request = requests_.at(number - 1);
  request.outcome = outcome;
  request.result = result;
  request.sent_before_end = requests_.size();
}

void RelayHistory::end_in_conflict(uint64_t number, uint64_t watch) {
  end(number, Outcome::kRefused);
  requests_.at(number - 1).broken_watch = watch;
}

std::string RelayHistory::check(const ListReader& read, uint64_t round,
                                bool is_linearizable) const {
  std::vector<RelayRequest> requests;
  for (const RelayRequest& request : requests_) {
    if (request.round == round) requests.push_back(request);
  }
  return requests.empty() ? "" : Round(std::move(requests), read).check(is_linearizable);
}

}  // namespace syntropy::testing
