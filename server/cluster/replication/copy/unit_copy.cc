#include "server/cluster/replication/copy/unit_copy.h"

#include <set>

#include "storage/log/log_record.h"
#include "storage/log/unit_table.h"
#include "storage/row/part.h"

namespace syntropy {
namespace {

constexpr char kUnitMessage = '\x82';

// The record of a reply.
class UnitCopy {
 public:
  UnitCopy(Engine& engine, const EngineSnapshot& snapshot) : engine_(engine), snapshot_(snapshot) {}

  Result<std::string> make(std::string_view request) {
    ByteReader reader(request);
    uint64_t offset = 0;
    reader.read_varint64(&offset);
    for (std::string row_key; !reader.at_end(); row_keys_.insert(row_key)) {
      if (!read_text(&reader, &row_key) || !decode_row_key(row_key).ok() || has_subkey(row_key)) {
        return Status::corruption("a request for transactions is ill-formed");
      }
    }
    Status added = add_units(offset);
    if (added.ok()) added = add_rows();
    if (!added.ok()) return added;
    return record_.empty() ? std::string() : record_.take();
  }

 private:
  Status add_units(uint64_t offset) {
    return UnitTable::walk(engine_, &snapshot_, offset, [this](auto key, auto value) {
      const Result<std::vector<Unit>> units = UnitTable::decode(value);
      if (!units.ok()) return units.status();
      for (const Unit& unit : *units) {
        for (const auto& [used, is_written] : unit.keys) {
          if (is_written) row_keys_.insert(used.row_key());
        }
      }
      record_.add_unit_record(key, value);
      return count(key.size() + value.size());
    });
  }

  Status add_rows() {
    const std::unique_ptr<EngineIterator> at = engine_.iterate({}, {}, &snapshot_);
    for (const std::string& row_key : row_keys_) {
      at->seek(row_key);
      if (!at->valid()) break;
      if (at->key() != row_key || kind_of_parts(at->value())) continue;
      if (Status fits = count(row_key.size() + at->value().size()); !fits.ok()) return fits;
      record_.add_row(row_key, at->value());
    }
    return at->status();
  }

  Status count(size_t bytes) {
    bytes_ += bytes;
    return bytes_ <= kMaxUnitCopyBytes ? Status() : Status::unavailable("too many transactions");
  }

  Engine& engine_;
  const EngineSnapshot& snapshot_;
  std::set<std::string> row_keys_;
  LogRecordBuilder record_;
  size_t bytes_ = 0;
};

}  // namespace

UnitCopyQuestions::UnitCopyQuestions(uint64_t offset, const std::vector<std::string>& discards,
                                     std::shared_ptr<RowQuestions> rows)
    : rows_(std::move(rows)), request_(1, kUnitMessage) {
  put_varint64(&request_, offset);
  for (const std::string& row_key : discards) {
    if (!has_subkey(row_key)) put_text(&request_, row_key);
  }
}

Result<RowStep> UnitCopyQuestions::begin(const StoreMarks& theirs, const LogPoint&) {
  theirs_ = theirs;
  RowStep step;
  step.requests.push_back(std::move(request_));
  return step;
}

Result<RowStep> UnitCopyQuestions::go_on(const std::vector<std::string>& replies,
                                         const LogPoint& source) {
  switch (phase_) {
    case Phase::kAsked:
      break;
    case Phase::kAnswered:
      phase_ = Phase::kRows;
      return rows_->begin(theirs_, source);
    case Phase::kRows:
      return rows_->go_on(replies, source);
  }
  if (replies.size() != 1 || !replies.front().starts_with(kUnitMessage)) {
    return Status::corruption("the primary has not sent its transactions");
  }
  phase_ = Phase::kAnswered;
  RowStep step;
  step.units = replies.front().substr(1);
  step.has_unstored_rows = true;
  return step;
}

bool is_unit_request(std::string_view request) { return request.starts_with(kUnitMessage); }

std::string answer_units(Engine& engine, const EngineSnapshot& snapshot, std::string_view request) {
  const Result<std::string> record = UnitCopy(engine, snapshot).make(request.substr(1));
  return kUnitMessage + (record.ok() ? *record : std::string());
}

}  // namespace syntropy
