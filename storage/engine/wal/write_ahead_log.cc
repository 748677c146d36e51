#include "storage/engine/wal/write_ahead_log.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <utility>

namespace syntropy {

// --- start -----------------------------------------------------------------------------------------

Result<LogSurvey> WriteAheadLog::load(const LogCheckpoint& checkpoint) {
  index_.reset(checkpoint.history, checkpoint.offset);
  next_file_ = first_loaded_file_ = checkpoint.first_file;
  uint64_t committed = checkpoint.offset - checkpoint.uncommitted_bytes;
  uint64_t kept_end = checkpoint.offset;
  const auto note_commit = [&](LogPlace place, const LogCommit& commit) {
    const CommitHeader& header = commit.header;
    if (header.begins_segment()) {
      kept_end = std::min(kept_end, header.continues());
      index_.add_segment(place.file, header.offset, commit.lineage);
      next_file_ = place.file + 1;
    }
    index_.extend(header.end());
    committed = std::max(committed, header.committed);
    time_ms_ = header.time_ms;
    return Status();
  };
  const Result<ScannedLog> scanned =
      scan_log(files_, checkpoint, ScanScope::kPrefix, kLogGrammar, note_commit);
  if (!scanned.ok()) return scanned.status();
  last_used_file_ = scanned->last_file;
  end_ = synced_ = scanned->end;
  committed = std::max(committed, decode_synced_mark(files_.read_mark()).committed);
  committed_ = std::min(committed, scanned->end);
  if (Status kept = load_kept_segments(checkpoint, kept_end); !kept.ok()) return kept;
  return scanned->survey;
}

// Each segment ends where the next one continues the log. The first file that doesn't fit ends the search.
Status WriteAheadLog::load_kept_segments(const LogCheckpoint& checkpoint, uint64_t end) {
  const Result<std::vector<uint64_t>> files = files_.list();
  if (!files.ok()) return files.status();
  for (uint64_t file = checkpoint.first_file - 1; std::ranges::binary_search(*files, file);
       --file) {
    // The store needs none of these files, so one that cannot be read doesn't stop its start.
    const Result<std::string> bytes = files_.read_part(file, 0, CommitHeader::kBytes);
    const auto header = bytes.ok() ? read_sealed_header(*bytes, {file, 0}) : std::nullopt;
    if (!header || !header->begins_segment() || header->offset >= end) break;
    index_.add_older_segment({file, header->offset, end});
    end = header->continues();
  }
  return {};
}

Status WriteAheadLog::open() {
  // The mark must not name what is cut off, not even after the loss of power.
  if (decode_synced_mark(files_.read_mark()).synced > synced())
    files_.write_mark(encode_synced_mark({}), /*is_durable=*/true);
  if (Status emptied = empty_files_after(next_file_ - 1); !emptied.ok()) return emptied;
  // What the scan has read may have been in the page cache alone.
  for (const SegmentSpan& segment : index_.segments_after(0)) {
    if (segment.file < first_loaded_file_) continue;
    Result<std::unique_ptr<SegmentFile>> file =
        files_.reopen(segment.file, segment.end - segment.begin);
    if (!file.ok()) return file.status();
    newest_ = *std::move(file);
    newest_segment_ = segment;
    unsynced_ = {newest_};
  }
  write_mark(synced(), /*is_durable=*/false);
  return {};
}

// The newest first, so that a crash leaves a prefix of the log. A file that is removed may come back after a
// crash, and its headers would then promise commits that are gone.
Status WriteAheadLog::empty_files_after(uint64_t file) {
  for (; last_used_file_ > file; --last_used_file_) {
    const Result<std::unique_ptr<SegmentFile>> made = files_.create(last_used_file_);
    if (!made.ok()) return made.status();
    if (Status synced = (*made)->sync(); !synced.ok()) return synced;
  }
  return {};
}

void WriteAheadLog::share() {
  assert(is_shared_ || synced() == end());
  is_shared_ = true;
}

// --- any thread ------------------------------------------------------------------------------------

void WriteAheadLog::set_committed(uint64_t offset) {
  const std::lock_guard lock(mutex_);
  committed_.store(std::clamp(offset, committed(), end()), std::memory_order_release);
}

Status WriteAheadLog::health() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

DiskActivity WriteAheadLog::activity() const {
  return {std::max(append_timer_.waiting_ms(), sync_timer_.waiting_ms()), syncs_, last_sync_ms_};
}

Status WriteAheadLog::fail(Status failure) {
  const std::lock_guard lock(mutex_);
  if (failure_.ok()) failure_ = std::move(failure);
  return failure_;
}

Result<CommitLog::Piece> WriteAheadLog::read(uint64_t offset, size_t max_bytes, ReadTier tier) {
  const auto is_gone = [&] { return offset < index_.begin(); };
  const auto gone = [&] {
    return Status::not_found("the write-ahead log does not reach back to offset " +
                             std::to_string(offset));
  };
  const std::optional<SegmentSpan> segment = index_.find(offset);
  if (is_gone()) return gone();
  if (!segment) return CommitLog::Piece{offset, {}};
  const uint64_t from = std::max(offset, segment->begin);
  const uint64_t wanted = std::min<uint64_t>(max_bytes, segment->end - from);
  if (std::optional<std::string> held = tail_.read(from, wanted))
    return CommitLog::Piece{from, *std::move(held)};
  if (tier == ReadTier::kMemory) return Status::incomplete("that part of the log is on disk");
  Result<std::string> bytes = files_.read_part(segment->file, from - segment->begin, wanted);
  // After a failed append, the file may have preallocated zeros in the place of those bytes.
  if (bytes.ok() && !health().ok())
    bytes->resize(std::min<uint64_t>(bytes->size(), std::max(synced(), from) - from));
  if (bytes.ok() && (!bytes->empty() || wanted == 0))
    return CommitLog::Piece{from, *std::move(bytes)};
  if (is_gone()) return gone();  // while it was read
  if (!bytes.ok()) return bytes.status();
  if (Status healthy = health(); !healthy.ok()) return healthy;
  return Status::corruption("the write-ahead log " + files_.path(segment->file) + " is too short");
}

Status WriteAheadLog::sync() {
  const uint64_t wanted = end();
  const std::lock_guard one_at_a_time(sync_mutex_);
  // Every commit up to `covered` lies in one of the files, because those are noted afterwards.
  const uint64_t covered = end();
  Files files;
  {
    const std::lock_guard lock(mutex_);
    if (!failure_.ok()) return failure_;
    if (synced() >= std::min(wanted, covered) && unsynced_.size() <= 1) return {};
    files = unsynced_;
  }
  return sync_files(files, covered, /*has_newest=*/true);
}

Status WriteAheadLog::sync_up_to(uint64_t offset) {
  if (synced() >= offset) return {};
  std::unique_lock one_at_a_time(sync_mutex_);
  std::unique_lock lock(mutex_);
  if (!failure_.ok()) return failure_;
  if (synced() >= offset) return {};  // another call would count as a quick sync
  const uint64_t covered = before_newest_;
  const Files files(unsynced_.begin(), unsynced_.end() - 1);
  lock.unlock();
  if (offset <= covered) return sync_files(files, covered, /*has_newest=*/false);
  one_at_a_time.unlock();
  return sync();
}

// Under sync_mutex_. `files` are the first of unsynced_, and hold the commits up to `covered`. One that
// was the newest stays on the list, because it may have grown.
Status WriteAheadLog::sync_files(const Files& files, uint64_t covered, bool has_newest) {
  sync_timer_.begin(has_newest ? unsynced_bytes_.exchange(0) : unsynced_bytes_.load());
  Status done;
  for (const std::shared_ptr<SegmentFile>& file : files) {
    if (done.ok()) done = file->sync();
  }
  if (done.ok()) write_mark(covered, /*is_durable=*/false);
  last_sync_ms_ = sync_timer_.waiting_ms();
  ++syncs_;
  sync_timer_.end();
  if (!done.ok()) return fail(done);
  assert(covered >= synced() && covered <= end());
  synced_.store(covered, std::memory_order_release);
  if (is_shared_) tail_.trim(covered);
  const std::lock_guard lock(mutex_);
  unsynced_.erase(unsynced_.begin(), unsynced_.begin() + std::ssize(files) - (has_newest ? 1 : 0));
  return {};
}

void WriteAheadLog::write_mark(uint64_t synced, bool is_durable) {
  files_.write_mark(encode_synced_mark({synced, std::min(committed(), synced)}), is_durable);
}

void WriteAheadLog::save_mark(uint64_t offset) {
  const std::lock_guard no_sync(sync_mutex_);
  write_mark(std::min(offset, synced()), /*is_durable=*/true);
}

void WriteAheadLog::prepare_sync() {
  std::unique_lock lock(mutex_);
  if (unsynced_.empty()) return;
  const std::shared_ptr<SegmentFile> newest = unsynced_.back();
  lock.unlock();
  newest->prepare_sync();
}

void WriteAheadLog::remove_obsolete(uint64_t first_needed_file) {
  const uint64_t first_kept = index_.drop_obsolete(first_needed_file);
  if (first_kept <= removed_below_) return;
  const Result<std::vector<uint64_t>> files = files_.list();
  if (!files.ok()) return;  // the next call removes them
  for (const uint64_t file : *files) {
    if (file < first_kept) files_.remove(file);
  }
  removed_below_ = first_kept;
}

// --- appending -------------------------------------------------------------------------------------

Status WriteAheadLog::append_bytes(std::string_view bytes) {
  const uint64_t offset = end();
  Status status = health();
  append_timer_.begin(bytes.size());
  if (status.ok()) status = newest_->append(bytes);
  append_timer_.end();
  unsynced_bytes_.fetch_add(bytes.size(), std::memory_order_relaxed);
  // A sync that sees the new end must see the failure too.
  if (!status.ok()) status = fail(status);
  if (is_shared_) tail_.append(offset, bytes);
  index_.extend(offset + bytes.size());
  end_.store(offset + bytes.size(), std::memory_order_release);
  if (!is_shared_) committed_.store(end(), std::memory_order_release);
  return status;
}

WriteAheadLog::Appended WriteAheadLog::append(CommitKind kind, CommitBuilder& commit,
                                              std::string_view attachments) {
  CommitHeader header{.kind = kind,
                      .offset = end(),
                      .committed = committed(),
                      .time_ms = time_ms_,
                      .durable = synced(),
                      .change_bytes = commit.change_bytes(),
                      .attached_bytes = static_cast<uint32_t>(attachments.size())};
  const LogPlace place{newest_segment_.file, header.offset - newest_segment_.begin};
  return {append_bytes(commit.finish(header, attachments, place)), header, attachments};
}

WriteAheadLog::Appended WriteAheadLog::append(CommitBuilder& commit, std::string_view attachments,
                                              uint64_t time_ms) {
  if (time_ms != 0) time_ms_ = time_ms;
  return append(CommitKind::kNext, commit, attachments);
}

Status WriteAheadLog::append_copies(std::string_view commits) {
  constexpr size_t kMaxKeptRoom = size_t{4} << 20;
  assert(is_shared_ && spare_ == nullptr);
  copies_.assign(commits);
  size_t written = 0;
  const auto write_up_to = [&](size_t at) {
    if (at != written) (void)append_bytes(std::string_view(copies_).substr(written, at - written));
    written = at;
  };
  uint64_t committed = 0;
  for (size_t at = 0; at < commits.size();) {
    const std::optional<CommitHeader> header = peek_commit_header(commits.substr(at));
    assert(header && header->offset == end() + (at - written));
    if (header->begins_segment()) {
      write_up_to(at);
      append_timer_.begin(0);
      const Status made = health().ok() ? prepare_segment() : Status();
      append_timer_.end();
      if (!made.ok()) (void)fail(made);
      switch_to(std::move(spare_), read_commit(commits.substr(at)).value_or(LogCommit()).lineage);
    }
    seal_commit(std::span(copies_).subspan(at, header->bytes()), synced(),
                {newest_segment_.file, header->offset - newest_segment_.begin});
    committed = std::max(committed, header->committed);
    time_ms_ = header->time_ms;
    at += header->bytes();
  }
  write_up_to(commits.size());
  set_committed(committed);
  if (copies_.capacity() > kMaxKeptRoom) std::string().swap(copies_);
  return health();
}

Status WriteAheadLog::prepare_segment() {
  if (spare_ != nullptr) return {};
  Result<std::unique_ptr<SegmentFile>> file = files_.create(next_file_);
  if (!file.ok()) return file.status();
  spare_ = *std::move(file);
  return {};
}

// `file` is null only if the log has failed.
void WriteAheadLog::switch_to(std::shared_ptr<SegmentFile> file, const LineageId& lineage) {
  newest_ = std::move(file);
  newest_segment_ = {next_file_++, end(), end()};
  last_used_file_ = std::max(last_used_file_, newest_segment_.file);
  index_.add_segment(newest_segment_.file, newest_segment_.begin, lineage);
  const std::lock_guard lock(mutex_);
  assert(newest_ != nullptr || !failure_.ok());
  if (newest_ != nullptr) unsynced_.push_back(newest_);
  before_newest_ = end();
}

void WriteAheadLog::set_lineage(const LineageId& lineage) {
  lineage_ = lineage;
  lineage_attachment_.clear();
  add_attachment(AttachmentTag::kLineage, lineage.bytes(), &lineage_attachment_);
}

WriteAheadLog::Appended WriteAheadLog::begin_segment(const LineageId& lineage) {
  assert(spare_ != nullptr);
  if (lineage) set_lineage(lineage);
  switch_to(std::move(spare_), lineage_);
  CommitBuilder first;
  first.begin(0, 0);
  return append(CommitKind::kFirst, first, lineage_attachment_);
}

// --- failure, and cutting --------------------------------------------------------------------------

WriteAheadLog::Appended WriteAheadLog::restart(CommitBuilder& commit) {
  assert(!is_shared_ && !health().ok());
  const std::lock_guard no_sync(sync_mutex_);
  spare_.reset();
  if (Status made = prepare_segment(); !made.ok()) return {made};
  const CommitHeader header{.kind = CommitKind::kRestart,
                            .offset = end(),
                            .committed = end(),
                            .time_ms = time_ms_,
                            .durable = synced(),
                            .change_bytes = commit.change_bytes(),
                            .attached_bytes = static_cast<uint32_t>(lineage_attachment_.size())};
  Status status = spare_->append(commit.finish(header, lineage_attachment_, {next_file_, 0}));
  if (status.ok()) status = spare_->sync();
  if (!status.ok()) {
    spare_.reset();
    files_.remove(next_file_);
    return {status};
  }
  index_.distrust(synced());
  switch_to(std::move(spare_), lineage_);
  index_.extend(header.end());
  end_ = header.end();
  committed_ = header.end();
  write_mark(header.end(), /*is_durable=*/false);
  synced_ = header.end();
  const std::lock_guard lock(mutex_);
  unsynced_ = {newest_};
  failure_ = Status();
  return {Status(), header, lineage_attachment_};
}

Status WriteAheadLog::rewrite() {
  assert(is_shared_);
  const std::lock_guard no_sync(sync_mutex_);
  const Status done = rewrite_unsynced();
  const std::lock_guard lock(mutex_);
  failure_ = done;
  return done;
}

// Under sync_mutex_. The bytes go to the places that they had, so their seals still hold.
Status WriteAheadLog::rewrite_unsynced() {
  // A file that is closed later would be cut to the size that its writer remembers.
  newest_.reset();
  spare_.reset();
  {
    Files closed;
    const std::lock_guard lock(mutex_);
    closed.swap(unsynced_);
  }
  // The segment in which the synced part ends may have lost its end to truncate().
  const std::vector<SegmentSpan> segments =
      index_.segments_after(std::max<uint64_t>(synced(), 1) - 1);
  Status done = empty_files_after(segments.empty() ? next_file_ - 1 : segments.front().file);
  if (!done.ok()) return done;
  std::unique_ptr<SegmentFile> file;
  for (const SegmentSpan& segment : segments) {
    const uint64_t from = std::max(synced(), segment.begin);
    last_used_file_ = std::max(last_used_file_, segment.file);
    Result<std::unique_ptr<SegmentFile>> opened =
        from == segment.begin ? files_.create(segment.file)
                              : files_.reopen(segment.file, from - segment.begin);
    if (!opened.ok()) return opened.status();
    file = *std::move(opened);
    newest_segment_ = segment;
    if (from == segment.end) continue;
    const std::optional<std::string> bytes = tail_.read(from, segment.end - from);
    assert(bytes && bytes->size() == segment.end - from);
    done = file->append(*bytes);
    if (done.ok()) done = file->sync();
    if (!done.ok()) return done;
  }
  write_mark(end(), /*is_durable=*/false);
  synced_ = end();
  unsynced_bytes_ = 0;
  newest_ = std::move(file);
  const std::lock_guard lock(mutex_);
  if (newest_ != nullptr) unsynced_ = {newest_};
  before_newest_ = 0;
  return {};
}

Status WriteAheadLog::truncate(uint64_t offset) {
  assert(is_shared_ && offset >= index_.begin() && offset <= end());
  const std::lock_guard no_sync(sync_mutex_);
  for (const SegmentSpan& segment : index_.segments_after(offset)) {
    if (segment.begin >= offset) next_file_ = std::min(next_file_, segment.file);
  }
  {
    const std::lock_guard lock(mutex_);
    committed_ = std::min(committed(), offset);
    synced_ = std::min(synced(), offset);
    end_ = offset;
  }
  index_.truncate(offset);
  tail_.truncate(offset);
  // Otherwise a start after a crash would take the cut for damage.
  write_mark(synced(), /*is_durable=*/true);
  const Status done = rewrite_unsynced();
  const std::lock_guard lock(mutex_);
  failure_ = done;
  return done;
}

void WriteAheadLog::start_over(History history, uint64_t offset, uint64_t committed) {
  assert(committed <= offset);
  const std::lock_guard no_sync(sync_mutex_);
  newest_.reset();
  spare_.reset();
  next_file_ = std::max(next_file_, last_used_file_ + 1) + 1;
  index_.reset(std::move(history), offset);
  tail_.truncate(0);
  const std::lock_guard lock(mutex_);
  unsynced_.clear();
  before_newest_ = 0;
  end_ = synced_ = offset;
  committed_ = committed;
}

void WriteAheadLog::close() {
  const std::lock_guard no_sync(sync_mutex_);
  spare_.reset();
  files_.remove_mark();
  const Result<std::vector<uint64_t>> files = files_.list();
  if (!files.ok()) return;
  for (const uint64_t file : *files) {
    if (file >= next_file_) files_.remove(file);
  }
}

}  // namespace syntropy
