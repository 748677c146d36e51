#include "server/cluster/replication/hand_over/bundle_exchange.h"

#include <algorithm>
#include <map>

namespace syntropy {
namespace {

constexpr char kBundleMessage = '\x80';
constexpr char kBundleError = '\x81';
// A batch is one commit of the primary. It ends with the bundle that reaches this size.
constexpr size_t kBundleBatchBytes = size_t{1} << 20;

size_t bytes_of(const Bundle& bundle) {
  constexpr size_t kUnitBytes = 256;  // an estimate
  size_t bytes = kUnitBytes * bundle.units.size();
  for (const auto* const rows : {&bundle.first_rows, &bundle.rows}) {
    for (const auto& [key, row] : *rows) bytes += key.size() + row.size();
  }
  return bytes;
}

// Appends nothing if there is no such row.
Status append_stored_row(Engine& engine, std::string row_key, std::vector<EncodedRow>* rows) {
  std::string row;
  Status read = engine.get(row_key, ReadTier::kDisk, &row);
  if (read.ok()) rows->emplace_back(std::move(row_key), std::move(row));
  return read.is(StatusCode::kNotFound) ? Status() : read;
}

}  // namespace

Result<RowStep> BundleQuestions::begin(const StoreMarks& theirs, const LogPoint& source) {
  Result<std::vector<UnitTable::LoggedUnit>> units = UnitTable::read(keyspace_.engine(), offset_);
  if (!units.ok()) return units.status();
  bundles_ =
      make_bundles(std::move(*units), keyspace_.replication_log()->position().history_of_units());
  row_keys_.resize(bundles_.size());
  std::map<LineageId, uint64_t> ends;
  for (size_t i = 0; i < bundles_.size(); ++i) {
    for (const auto& [key, is_written] : bundles_[i].keys()) {
      if (is_written) bundle_of_.emplace(key, i);
    }
    for (const auto& [origin, unit] : bundles_[i].units) {
      ends[origin.lineage] = std::max(ends[origin.lineage], origin.offset + 1);
    }
  }
  for (const auto& [lineage, offset] : ends) {
    if (lineage) ends_.push_back({lineage, offset});
  }
  const auto note = [this](std::string_view row_key) {
    const Result<RowKeyView> key = decode_row_key(row_key);
    if (!key.ok()) return;
    const auto bundle = bundle_of_.find({key->db, std::string(key->key)});
    if (bundle != bundle_of_.end()) row_keys_[bundle->second].emplace_back(row_key);
  };
  return after_listing(listing_.begin(make_(note), theirs, source), source);
}

Result<RowStep> BundleQuestions::go_on(const std::vector<std::string>& replies,
                                       const LogPoint& source) {
  switch (phase_) {
    case Phase::kList:
      return after_listing(listing_.go_on(replies, source), source);
    case Phase::kBundles:
      if (replies.empty()) return RowStep();
      if (Status applied = apply_verdicts(replies.front()); !applied.ok()) return applied;
      return next_batch(source);
    case Phase::kPush:
      break;
  }
  return after_pushing(questions_->go_on(replies, source));
}

Result<RowStep> BundleQuestions::after_pushing(Result<RowStep> step) {
  if (step.ok() && step->done) step->discards = std::move(discards_);
  return step;
}

Result<RowStep> BundleQuestions::after_listing(Result<RowStep> step, const LogPoint& source) {
  if (!step.ok() || !listing_.is_done()) return step;
  phase_ = Phase::kBundles;
  return next_batch(source);
}

Result<RowStep> BundleQuestions::next_batch(const LogPoint& source) {
  if (next_ == bundles_.size()) {
    phase_ = Phase::kPush;
    questions_ = make_(nullptr);
    return after_pushing(questions_->begin({}, source));
  }
  sent_ = {keyspace_.coverage().flush_stamps, keyspace_.purged_up_to()};
  for (size_t bytes = 0; next_ < bundles_.size() && bytes < kBundleBatchBytes; ++next_) {
    Bundle& bundle = sent_.bundles.emplace_back(std::move(bundles_[next_]));
    if (Status read = read_rows(&bundle, std::move(row_keys_[next_])); !read.ok()) return read;
    bytes += bytes_of(bundle);
  }
  if (next_ == bundles_.size()) sent_.ends = ends_;
  RowStep step;
  step.requests.push_back(kBundleMessage + encode_bundles(sent_));
  return step;
}

Status BundleQuestions::read_rows(Bundle* bundle, std::vector<std::string> row_keys) {
  // A comparison that begins anew tells its rows again. In a slot, first rows come before parts.
  std::ranges::sort(row_keys);
  row_keys.erase(std::unique(row_keys.begin(), row_keys.end()), row_keys.end());
  for (std::string& row_key : row_keys) {
    Status read = append_stored_row(keyspace_.engine(), std::move(row_key), &bundle->rows);
    if (!read.ok()) return read;
  }
  for (const auto& [key, is_written] : bundle->keys()) {
    Status read = append_stored_row(keyspace_.engine(), key.row_key(), &bundle->first_rows);
    if (!read.ok()) return read;
  }
  return {};
}

Status BundleQuestions::apply_verdicts(std::string_view reply) {
  if (reply.starts_with(kBundleError)) return Status::unavailable(std::string(reply.substr(1)));
  if (!reply.starts_with(kBundleMessage) || reply.size() != 1 + sent_.bundles.size()) {
    return Status::corruption("the primary has not understood the transactions of this node");
  }
  for (size_t i = 0; i < sent_.bundles.size(); ++i) {
    if (reply[1 + i] != static_cast<char>(BundleOutcome::kSetAside)) continue;
    for (EncodedRow& row : sent_.bundles[i].rows) discards_.push_back(std::move(row.first));
  }
  return {};
}

bool is_bundle_request(std::string_view request) { return request.starts_with(kBundleMessage); }

std::string BundleAnswers::answer(std::string_view request) {
  const Result<BundleBatch> batch = decode_bundles(request.substr(1));
  const Result<std::vector<BundleOutcome>> outcomes =
      batch.ok() ? applier_.take_bundles(*batch, sender_) : batch.status();
  if (!outcomes.ok()) return kBundleError + std::string(outcomes.status().message());
  std::string reply(1, kBundleMessage);
  for (size_t i = 0; i < outcomes->size(); ++i) {
    reply.push_back(static_cast<char>((*outcomes)[i]));
    if ((*outcomes)[i] != BundleOutcome::kSetAside) continue;
    for (const EncodedRow& row : batch->bundles[i].rows) set_aside_.insert(row.first);
  }
  return reply;
}

}  // namespace syntropy
