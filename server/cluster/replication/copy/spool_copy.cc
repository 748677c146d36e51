#include "server/cluster/replication/copy/spool_copy.h"

#include <cassert>

#include "storage/log/log_record.h"
#include "storage/row/spool_records.h"

namespace syntropy {
namespace {

constexpr char kSpoolMessage = '\x83';
constexpr std::string_view kSpoolPage("\x83\x00", 2);
constexpr std::string_view kSpoolError("\x83\x01", 2);
constexpr size_t kSpoolPageBytes = size_t{256} << 10;

// Headers and chunks. Sorted runs are the node's own.
std::unique_ptr<EngineIterator> iterate_spools(Engine& engine, const EngineSnapshot* snapshot) {
  return engine.iterate(kSpoolRecordsBegin, std::string(1, kSortRunPrefix), snapshot);
}

RowStep ask_for_page(std::string_view after) {
  RowStep step;
  step.requests.push_back(kSpoolMessage + std::string(after));
  step.holds_log = true;
  return step;
}

Result<std::string> read_page(Engine& engine, const EngineSnapshot& snapshot,
                              std::string_view after) {
  LogRecordBuilder page;
  const std::unique_ptr<EngineIterator> at = iterate_spools(engine, &snapshot);
  at->seek(decode_spool_key(after) ? std::string(after) + '\0' : kSpoolRecordsBegin);
  for (; at->valid() && page.bytes() < kSpoolPageBytes; at->next())
    page.add_spool_record(at->key(), at->value());
  if (!at->status().ok()) return at->status();
  return page.empty() ? std::string() : page.take();
}

}  // namespace

Result<RowStep> SpoolCopyQuestions::begin(const StoreMarks& theirs, const LogPoint& source) {
  // The rows begin first, because that may discard all that the store has.
  Result<RowStep> first = rows_->begin(theirs, source);
  if (!first.ok()) return first;
  const std::unique_ptr<EngineIterator> at = iterate_spools(engine_, nullptr);
  for (at->seek(kSpoolRecordsBegin); at->valid(); at->next()) stale_keys_.emplace(at->key());
  if (!at->status().ok()) return at->status();
  if (theirs.spools.empty()) return erase_stale_if_done(std::move(first), source);
  first_step_ = *std::move(first);
  return ask_for_page({});
}

Result<RowStep> SpoolCopyQuestions::go_on(const std::vector<std::string>& replies,
                                          const LogPoint& source) {
  if (!first_step_) return erase_stale_if_done(rows_->go_on(replies, source), source);
  const std::string_view reply = replies.size() == 1 ? replies.front() : std::string_view();
  if (reply == kSpoolPage) {
    RowStep first = std::move(*first_step_);
    first_step_.reset();
    return erase_stale_if_done(std::move(first), source);
  }
  if (reply.starts_with(kSpoolPage)) return store_page(reply.substr(kSpoolPage.size()), source);
  const std::string_view why =
      reply.starts_with(kSpoolError) ? reply.substr(kSpoolError.size()) : "its reply is ill-formed";
  return Status::corruption("the primary has not sent its long writes: " + std::string(why));
}

Result<RowStep> SpoolCopyQuestions::store_page(std::string_view record, const LogPoint& source) {
  assert(first_step_.has_value());
  if (const Status merged = store_(record, source); !merged.ok()) return merged;
  LogRecordReader reader(record);
  std::string last_key;
  LogItem item;
  for (Result<bool> more = reader.next(&item); more.ok() && *more; more = reader.next(&item)) {
    last_key = item.row_key;
    stale_keys_.erase(last_key);
  }
  return ask_for_page(last_key);
}

Result<RowStep> SpoolCopyQuestions::erase_stale_if_done(Result<RowStep> step,
                                                        const LogPoint& source) {
  if (!step.ok() || !step->done || stale_keys_.empty()) return step;
  LogRecordBuilder erasures;
  for (const std::string& key : std::exchange(stale_keys_, {})) erasures.add_spool_record(key, {});
  const Result<std::string> record = erasures.take();
  const Status erased = record.ok() ? store_(*record, source) : record.status();
  if (!erased.ok()) return erased;
  return step;
}

bool is_spool_request(std::string_view request) { return request.starts_with(kSpoolMessage); }

std::string answer_spools(Engine& engine, const EngineSnapshot& snapshot,
                          std::string_view request) {
  const Result<std::string> page = read_page(engine, snapshot, request.substr(1));
  if (!page.ok()) return std::string(kSpoolError).append(page.status().message());
  return std::string(kSpoolPage).append(*page);
}

}  // namespace syntropy
