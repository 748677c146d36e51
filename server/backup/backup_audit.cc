#include "server/backup/backup_audit.h"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <chrono>
#include <thread>

#include "server/system/steady_time.h"

namespace syntropy {
namespace {

bool newest_moment_needs(const BackupCatalog& catalog, const NeededFile& needed) {
  const Backup& newest = catalog.rbegin()->second;
  if (needed.number == newest.number) return true;
  const Result<std::vector<const Backup*>> chain = chain_of(catalog, newest);
  return needed.is_inherited && chain.ok() && needed.number >= chain->back()->number;
}

// The listing of a service or a share may be a moment behind its writes.
template <class Check>
Status confirmed(const Check& check) {
  constexpr std::chrono::milliseconds kSettleTime{300};
  if (Status first = check(); !first.is(StatusCode::kCorruption)) return first;
  std::this_thread::sleep_for(kSettleTime);
  return check();
}

}  // namespace

BackupAudit::BackupAudit(BackupLocation location, std::optional<Pace> pace)
    : location_(std::move(location)),
      pace_(pace.value_or(location_.is_url() ? kBucketPace : kFolderPace)) {
  location_.writer = {.watch = [this](std::string_view /*failure*/) { return !is_ending_; }};
}

BackupAudit::~BackupAudit() {
  is_ending_ = true;
  if (round_.valid()) round_.wait();
}

std::optional<BackupAudit::Finding> BackupAudit::tend(const BackupFolder& folder) {
  constexpr uint64_t kPausePerWork = 3;  // so a large bucket isn't listed all the time
  constexpr uint64_t kMaxPauseMs = 60'000;
  assert(!folder.catalog().empty());
  if (!round_.valid()) {
    if (steady_ms() < due_ms_) return std::nullopt;
    began_ms_ = steady_ms();
    round_ = std::async(std::launch::async, &BackupAudit::run_round, this, plan(folder));
    return std::nullopt;
  }
  if (round_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return std::nullopt;
  ++rounds_;
  const uint64_t earned_ms = std::min(kPausePerWork * (steady_ms() - began_ms_), kMaxPauseMs);
  due_ms_ = steady_ms() + (pace_.pause_ms == 0 ? 0 : std::max(pace_.pause_ms, earned_ms));
  return finding_of(round_.get(), folder.catalog());
}

BackupAudit::Plan BackupAudit::plan(const BackupFolder& folder) const {
  const BackupCatalog& catalog = folder.catalog();
  Plan plan{folder.cipher_header()};
  for (auto at = catalog.rbegin(); at != catalog.rend(); ++at) {
    const Backup& backup = at->second;
    if (!backup.damage.ok()) continue;  // the writer has found it so
    const bool is_older = at != catalog.rbegin();
    for (NeededFile& needed : folder.needed_files(backup, is_older && backup.archive_cut.ok())) {
      if (newest_moment_needs(catalog, needed)) {
        plan.newest.push_back(std::move(needed));
      } else if (!reported_.contains(backup.number)) {
        plan.older.push_back(std::move(needed));
      }
    }
  }
  return plan;
}

std::optional<BackupAudit::Finding> BackupAudit::finding_of(const Fault& fault,
                                                            const BackupCatalog& catalog) {
  constexpr int kMaxUnreadableRounds = 3;
  const bool is_unreadable = !fault.why.ok() && !fault.why.is(StatusCode::kCorruption);
  unreadable_rounds_ = is_unreadable ? unreadable_rounds_ + 1 : 0;
  if (fault.why.ok() || (is_unreadable && unreadable_rounds_ < kMaxUnreadableRounds))
    return std::nullopt;
  unreadable_rounds_ = 0;
  // The writer has removed the backup during the round.
  if (fault.file && !catalog.contains(fault.file->number)) return std::nullopt;
  if (!fault.file || newest_moment_needs(catalog, *fault.file))
    return Finding{Status::corruption(std::string(fault.why.message())), BackupLoss::kNewest};
  reported_.insert(fault.file->number);
  return Finding{
      Status::corruption(fmt::format("{}, so older moments of backup {} can't be restored",
                                     fault.why.message(), fault.file->number)),
      BackupLoss::kOlder};
}

BackupAudit::Fault BackupAudit::run_round(const Plan& plan) {
  constexpr uint64_t kOlderFilesMs = 200;
  if (!store_) {
    Result<std::unique_ptr<BackupStore>> store = location_.make_store();
    if (!store.ok()) return {store.status()};
    store_ = std::move(*store);
  }
  if (Status keyed = check_cipher_header(plan.cipher_header); !keyed.ok()) return {keyed};
  for (const NeededFile& needed : plan.newest) {
    if (Status present = check_presence(needed); !present.ok()) return {present, needed};
  }
  const uint64_t until_ms = steady_ms() + kOlderFilesMs;
  for (size_t i = 0; i < plan.older.size() && steady_ms() < until_ms; ++i, ++next_older_) {
    const NeededFile& needed = plan.older[next_older_ % plan.older.size()];
    if (Status present = check_presence(needed); !present.ok()) return {present, needed};
  }
  return scrub(plan);
}

Status BackupAudit::check_cipher_header(const std::string& expected) {
  if (expected.empty()) return {};
  const Result<std::string> header = store_->read(BackupFolder::kCipherHeaderFile);
  if (header.status().is(StatusCode::kIoError)) return header.status();
  if (header.ok() && *header == expected) return {};
  return Status::corruption(store_->path_of(BackupFolder::kCipherHeaderFile) +
                            " is missing or has changed");
}

Status BackupAudit::check_presence(const NeededFile& needed) {
  const BlockFile file = in_own_store(needed.file);
  return confirmed([&] {
    return needed.bytes ? BlockReader::open(file, *needed.bytes).status()
                        : read_block_file(file).status();
  });
}

BackupAudit::Fault BackupAudit::scrub(const Plan& plan) {
  constexpr uint64_t kMinBlockCostBytes = 8192;  // a small block may be an object of its own
  std::set<std::string_view> planned;
  const bool begins_pass = unscrubbed_.empty();
  for (const auto* files : {&plan.newest, &plan.older}) {
    for (const NeededFile& needed : *files) {
      planned.insert(needed.file.name);
      if (begins_pass && needed.bytes) unscrubbed_.push_back(needed);
    }
  }
  credit_bytes_ = std::min<int64_t>(credit_bytes_, 0) + pace_.scrubbed_bytes;
  while (!unscrubbed_.empty() && credit_bytes_ > 0 && !is_ending_) {
    const NeededFile& needed = unscrubbed_.front();
    if (!planned.contains(needed.file.name) || (reader_ && reader_->at_end())) {
      reader_.reset();
      unscrubbed_.pop_front();
    } else if (!reader_) {
      Result<BlockReader> opened = BlockReader::open(in_own_store(needed.file), *needed.bytes);
      if (!opened.ok()) return {opened.status(), needed};
      reader_ = *std::move(opened);
      credit_bytes_ -= int64_t{kMinBlockCostBytes};
    } else {
      const uint64_t offset = reader_->offset();
      if (Status read = confirmed([&] { return reader_->next().status(); }); !read.ok())
        return {read, needed};
      credit_bytes_ -=
          static_cast<int64_t>(std::max(reader_->offset() - offset, kMinBlockCostBytes));
    }
  }
  return {};
}

BlockFile BackupAudit::in_own_store(BlockFile file) const {
  file.store = store_.get();
  return file;
}

}  // namespace syntropy
