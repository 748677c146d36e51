#include "storage/keyspace/spool/spool_table.h"

#include <algorithm>
#include <cassert>
#include <memory>
#include <utility>

#include "storage/row/feeds/feed_rows.h"
#include "storage/row/library_row.h"

namespace syntropy {
namespace {

// The name by which clients know the spool's collection.
std::string_view locked_name(const SpoolHeader& header) {
  const PartOwner owner = header.owner();
  return owner.db == kLibraryDb ? client_name_of(owner.key) : owner.key;
}

}  // namespace

Status SpoolTable::load(Engine& engine) {
  const std::lock_guard lock(mutex_);
  pending_.clear();
  steps_.clear();
  const std::unique_ptr<EngineIterator> at =
      engine.iterate(kSpoolRecordsBegin, kSpoolRecordsEnd, nullptr);
  for (at->seek(kSpoolRecordsBegin); at->valid();) {
    const std::optional<SpoolKey> key = decode_spool_key(at->key());
    if (!key) return Status::corruption("the key of a spool record is ill-formed");
    if (key->is_header()) {
      Result<SpoolHeader> header = decode_spool_header(at->value());
      if (!header.ok()) return header.status();
      add_pending(key->id, *std::move(header));
    } else {
      may_have_garbage_ = true;
    }
    last_id_ = std::max(last_id_, key->id);
    at->seek(encode_spool_key({key->prefix, key->id, UINT32_MAX}) + '\0');
  }
  // Another leader may have given the id of a truncated spool to one of its own.
  sources_.clear();
  note_release();
  return at->status();
}

bool SpoolTable::has_lock_on(std::string_view key, bool for_writing) const {
  const auto is_its_value = [key](const Pending& one) { return locked_name(one.header) == key; };
  const auto is_named = [key](const auto& one) {
    return std::binary_search(one.second.begin(), one.second.end(), key);
  };
  return std::ranges::any_of(pending_, is_its_value) ||
         (for_writing && std::ranges::any_of(open_, is_named));
}

bool SpoolTable::is_locked(std::string_view key, bool for_writing) const {
  const std::lock_guard lock(mutex_);
  return has_lock_on(key, for_writing);
}

std::vector<std::string> SpoolTable::pending_keys() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> keys;
  keys.reserve(pending_.size());
  for (const Pending& one : pending_) keys.emplace_back(one.header.owner().key);
  return keys;
}

std::vector<std::string> SpoolTable::locked_keys() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> keys;
  for (const auto& [id, named] : open_) keys.insert(keys.end(), named.begin(), named.end());
  for (const Pending& one : pending_) keys.emplace_back(locked_name(one.header));
  return keys;
}

void SpoolTable::await_release(uint64_t seen, std::chrono::milliseconds timeout) const {
  std::unique_lock lock(mutex_);
  released_.wait_for(lock, timeout, [&] { return releases_ != seen; });
}

void SpoolTable::note_release() {
  has_locks_ = !open_.empty() || !pending_.empty();
  if (pending_.empty()) failure_ = {};
  ++releases_;
  released_.notify_all();
}

std::optional<SpoolId> SpoolTable::open(std::span<const std::string_view> keys, SpoolId floor) {
  const std::lock_guard lock(mutex_);
  const auto is_taken = [this](std::string_view key) { return has_lock_on(key, true); };
  if (std::ranges::any_of(keys, is_taken)) return std::nullopt;
  last_id_ = std::max(last_id_, floor) + 1;
  std::vector<std::string>& locked = open_[last_id_];
  locked.assign(keys.begin(), keys.end());
  std::ranges::sort(locked);
  has_locks_ = true;
  return last_id_;
}

void SpoolTable::unlock_keys(SpoolId id) {
  const std::lock_guard lock(mutex_);
  open_.at(id).clear();
}

void SpoolTable::close(SpoolId id, bool leaves_garbage) {
  const std::lock_guard lock(mutex_);
  open_.erase(id);
  if (leaves_garbage) may_have_garbage_ = true;
  note_release();
}

void SpoolTable::spoil_open() {
  const std::lock_guard lock(mutex_);
  spoiled_up_to_ = last_id_;
}

void SpoolTable::keep_source(SpoolId id, CopySource source) {
  const std::lock_guard lock(mutex_);
  assert(open_.contains(id));
  if (sources_.size() < kMaxSources || sources_.contains(id))
    sources_[id] = std::make_shared<const CopySource>(std::move(source));
}

std::shared_ptr<const CopySource> SpoolTable::source_of(uint16_t physical_db,
                                                        std::string_view key) const {
  const std::lock_guard lock(mutex_);
  for (const Pending& one : pending_) {
    const PartOwner owner = one.header.owner();
    if (owner.db == physical_db && owner.key == key && sources_.contains(one.id))
      return sources_.at(one.id);
  }
  return nullptr;
}

void SpoolTable::drop_source(const CopySource& source) {
  const std::lock_guard lock(mutex_);
  std::erase_if(sources_, [&](const auto& kept) { return kept.second.get() == &source; });
}

void SpoolTable::add_pending(SpoolId id, SpoolHeader header) {
  pending_.push_back({id, std::move(header)});
  has_locks_ = true;
}

void SpoolTable::note_record(std::string_view key, std::string_view value) {
  const SpoolKey record = decode_spool_key(key).value_or(SpoolKey{kSortRunPrefix});
  const std::lock_guard lock(mutex_);
  last_id_ = std::max(last_id_, record.id);
  if (!record.is_header()) {
    // The spool was closed before this commit of its chunk.
    if (!value.empty() && !open_.contains(record.id)) may_have_garbage_ = true;
    // Its header was not committed. close() can't tell: it may come before that commit.
    if (value.empty() && !has_spool(record.id)) sources_.erase(record.id);
    return;
  }
  std::erase_if(pending_, [&](const Pending& one) { return one.id == record.id; });
  if (!value.empty()) return add_pending(record.id, *decode_spool_header(value));
  sources_.erase(record.id);
  note_release();
}

size_t SpoolTable::pending_count() const {
  const std::lock_guard lock(mutex_);
  return pending_.size();
}

std::optional<SpoolTable::Pending> SpoolTable::next_pending() {
  const std::lock_guard lock(mutex_);
  if (pending_.empty()) return std::nullopt;
  std::rotate(pending_.begin(), pending_.begin() + 1, pending_.end());
  return pending_.back();
}

void SpoolTable::note_applied(SpoolId id, uint32_t chunk) {
  const std::lock_guard lock(mutex_);
  const auto spool = std::ranges::find(pending_, id, &Pending::id);
  if (spool == pending_.end()) return;
  assert(chunk >= spool->next_chunk);
  spool->next_chunk = chunk + 1;
}

void SpoolTable::note_step(uint64_t log_offset) {
  const std::lock_guard lock(mutex_);
  if (!steps_.empty() && steps_.back() > log_offset) steps_.clear();  // the log was cut
  steps_.push_back(log_offset);
  if (steps_.size() > kMaxStepsAhead + 1) steps_.pop_front();
}

uint64_t SpoolTable::earlier_step() const {
  const std::lock_guard lock(mutex_);
  return steps_.size() > kMaxStepsAhead ? steps_.front() : 0;
}

bool SpoolTable::has_spool(SpoolId id) const {
  return open_.contains(id) || std::ranges::find(pending_, id, &Pending::id) != pending_.end();
}

std::vector<SpoolId> SpoolTable::ids() const {
  const std::lock_guard lock(mutex_);
  std::vector<SpoolId> ids;
  ids.reserve(open_.size() + pending_.size());
  for (const auto& [id, keys] : open_) ids.push_back(id);
  for (const Pending& one : pending_) ids.push_back(one.id);
  return ids;
}

bool SpoolTable::has_pending(Version version) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(pending_,
                             [&](const Pending& one) { return one.header.version == version; });
}

bool SpoolTable::is_in_use(SpoolId id) const {
  const std::lock_guard lock(mutex_);
  return has_spool(id);
}

Status SpoolTable::failure() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

void SpoolTable::set_failure(const Status& failure) {
  const std::lock_guard lock(mutex_);
  const bool is_news = failure_.ok() && !failure.ok();
  failure_ = failure;
  if (is_news) note_release();
}

HlcStamp SpoolTable::limit_to_pending(HlcStamp stamp) const {
  const std::lock_guard lock(mutex_);
  for (const Pending& one : pending_) stamp = std::min(stamp, one.header.version.stamp - 1);
  return stamp;
}

SpoolTable::Pause::~Pause() {
  const std::lock_guard lock(table_.mutex_);
  --table_.pauses_;
  table_.note_release();
}

}  // namespace syntropy
