#include "storage/engine/logged/commit_writer.h"

#include <xxhash.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/engine/logged/log_replayer.h"
#include "storage/engine/logged/write_pacer.h"

namespace syntropy {

Status CommitWriter::commit(LoggedBatch& batch) {
  const std::span<DirtyChange> changes = batch.dirty_changes();
  chain_writer_.chain(changes, dirty_, *active_.table(), room_for_whole_rows());
  const size_t keys = active_.table()->entries();
  dirty_.stage(changes);
  if (!listeners_.empty() || !batch.attachers().empty()) batch.describe(keys, &described_);
  attachments_.clear();
  for (const auto& [tag, attacher] : batch.attachers()) {
    attachment_.clear();
    attacher(described_, &attachment_);
    if (!attachment_.empty()) add_attachment(tag, attachment_, &attachments_);
  }
  const WriteAheadLog::Appended appended =
      log_.append(encoder_.encode(changes), attachments_, batch.time_ms());
  dirty_.apply(changes, active_.next_sequence());
  batch.set_log_end(appended.header.end());
  note_applied(appended);
  return appended.status;
}

// No chain begins while a file is damaged: the row cache may have rows that the tables have lost.
std::optional<uint64_t> CommitWriter::room_for_whole_rows() const {
  if (has_damage_ || ReadAroundDamage::active()) return std::nullopt;
  const uint64_t share = share_for_whole_rows();
  return share - std::min<uint64_t>(share, active_.table()->bytes());
}

// Readers see a commit of this store, whose changes are in described_.
void CommitWriter::note_applied(const WriteAheadLog::Appended& appended) {
  constexpr size_t kMaxKeptChanges = size_t{1} << 15;
  assert(appended.header.end() == log_.end() &&
         active_.table()->segment() <= appended.header.offset);
  active_.set_applied(appended.header.end());
  for (LogListener* const listener : listeners_) {
    listener->applied(applied_commit(active_.table()->segment(), appended.header, described_,
                                     appended.attachments));
  }
  described_.clear();
  if (described_.capacity() > kMaxKeptChanges) {
    described_.shrink_to_fit();
    std::string().swap(attachment_);
    std::string().swap(attachments_);
  }
  encoder_.shrink();
  if (appended.header.kind == CommitKind::kFirst) return;
  segment_bytes_ += appended.header.bytes();
  chained_bytes_.store(active_.table()->chained_bytes(), std::memory_order_relaxed);
  const auto share = [](uint64_t part, uint64_t whole) {
    return static_cast<double>(part) / static_cast<double>(whole);
  };
  fill_ = std::max({share(active_.table()->bytes(), buffer_bytes_),
                    share(active_.table()->chained_bytes(), kChainedBuffers * buffer_bytes_),
                    share(segment_bytes_ + encoder_.saved_bytes(), 2 * buffer_bytes_),
                    encoder_.replay_share()});
}

// While memory ends the segments, each long row in them makes all other dirty keys be written more often.
// And the more rows have chains, the fewer changes share each write of a row.
bool CommitWriter::is_costly_to_change(const RowBlock& stored) const {
  constexpr uint64_t kCostlyChainedBuffers = 8;
  const bool has_many = encoder_.rewritten_bytes() > share_for_whole_rows() ||
                        chained_bytes_ > kCostlyChainedBuffers * buffer_bytes_;
  return has_many && !dirty_.is_active(stored);
}

Status CommitWriter::begin_segment(std::shared_ptr<DirtyTable> next, const LineageId& lineage) {
  assert(active_.applied() == log_.end() && next->entries() == 0);
  const uint64_t file = log_.next_file();
  next->set_segment(log_.end());
  const WriteAheadLog::Appended first = log_.begin_segment(lineage);
  leave_segment();
  active_.freeze(std::move(next), file);
  note_applied(first);
  return first.status;
}

Status CommitWriter::restart_log() {
  const uint64_t sequence = active_.sequence();
  const uint64_t durable = synced_sequence_;
  const uint64_t file = log_.next_file();
  auto next = std::make_shared<DirtyTable>(0, log_.end());
  std::vector<const DirtyEntry*> repeated;
  for (const std::shared_ptr<DirtyTable>& table : dirty_.tables()) {
    table->for_each([&](const DirtyEntry& entry) {
      if (entry.changed_at() <= durable) return;
      const std::string_view key = entry.key();
      DirtyEntry& copy = next->find_or_add(XXH3_64bits(key.data(), key.size()), key);
      if (copy.newest.sequence != 0) return;  // from a newer table
      // A replay may find any part of the commits before, so a chain is repeated with all below it.
      DirtyVersion version =
          entry.newest.is_chain != 0 ? dirty_.find(key).joined() : DirtyVersion{entry.newest.row};
      version.sequence = sequence + 1;
      next->set(copy, std::move(version), {});
      repeated.push_back(&copy);
    });
  }
  const WriteAheadLog::Appended appended = log_.restart(encoder_.encode_whole(repeated));
  if (!appended.status.ok()) return appended.status;
  leave_segment();
  active_.freeze(std::move(next), file);
  synced_sequence_ = active_.sequence();
  for (const DirtyEntry* const entry : repeated)
    described_.push_back({entry->key(), entry->number, /*is_first=*/true, !entry->newest.row});
  note_applied(appended);
  return {};
}

void CommitWriter::leave_segment() {
  was_crowded_ = static_cast<double>(active_.table()->whole_bytes()) >=
                 WritePacer::kFreezeFill * static_cast<double>(buffer_bytes_);
  encoder_.begin_segment();
  segment_bytes_ = 0;
  chained_bytes_ = 0;
  fill_ = 0;
}

}  // namespace syntropy
