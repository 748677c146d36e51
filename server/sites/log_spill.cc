#include "server/sites/log_spill.h"

#include <zstd.h>

#include <algorithm>
#include <cassert>
#include <utility>

#include "server/system/logger.h"
#include "storage/base/text_coding.h"

namespace syntropy {
namespace {

Result<std::string> encode_segment(const std::string& records, const EchoTable::Entries& echoes) {
  std::string plain;
  put_text(&plain, records);
  put_varint64(&plain, echoes.size());
  for (const auto& echo : echoes) {
    put_varint64(&plain, echo->offset);
    put_fixed64_le(&plain, echo->origin);
    put_fixed64_le(&plain, echo->origin_writer);
    plain.push_back(echo->is_sent_by_origin ? 1 : 0);
    put_varint64(&plain, echo->hashes.size());
    for (const uint64_t hash : echo->hashes) put_fixed64_le(&plain, hash);
  }
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> zstd(ZSTD_createCCtx(), ZSTD_freeCCtx);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_compressionLevel, 1);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_checksumFlag, 1);
  std::string bytes(ZSTD_compressBound(plain.size()), '\0');
  const size_t size =
      ZSTD_compress2(zstd.get(), bytes.data(), bytes.size(), plain.data(), plain.size());
  if (ZSTD_isError(size) != 0) return Status::io_error(ZSTD_getErrorName(size));
  bytes.resize(size);
  return bytes;
}

bool read_echo(ByteReader* reader, EchoTable::Entry* echo) {
  uint8_t flag = 0;
  uint64_t count = 0;
  bool is_sound = reader->read_varint64(&echo->offset) && reader->read_fixed64_le(&echo->origin) &&
                  reader->read_fixed64_le(&echo->origin_writer) && reader->read_u8(&flag) &&
                  reader->read_varint64(&count);
  echo->is_sent_by_origin = flag != 0;
  while (is_sound && echo->hashes.size() < count)
    is_sound = reader->read_fixed64_le(&echo->hashes.emplace_back());
  return is_sound;
}

// Unset: the bytes are not those of a segment with that many bytes of records.
std::optional<LogSegment> decode_segment(std::string_view bytes, uint64_t begin, uint64_t size) {
  // The echoes name rows that were no news too, so they may be larger than their records.
  constexpr uint64_t kMaxEchoBytes = uint64_t{256} << 20;
  const uint64_t plain_size = ZSTD_getFrameContentSize(bytes.data(), bytes.size());
  if (plain_size > size + kMaxEchoBytes) return std::nullopt;
  std::string plain(plain_size, '\0');
  if (ZSTD_decompress(plain.data(), plain.size(), bytes.data(), bytes.size()) != plain_size)
    return std::nullopt;
  ByteReader reader(plain);
  LogSegment segment{begin, {}, std::make_shared<EchoTable>()};
  uint64_t count = 0;
  if (!read_text(&reader, &segment.records) || !reader.read_varint64(&count)) return std::nullopt;
  for (; count > 0; --count) {
    EchoTable::Entry echo;
    if (!read_echo(&reader, &echo)) return std::nullopt;
    segment.echoes->add(std::move(echo), begin);
  }
  return segment.records.size() == size ? std::optional(std::move(segment)) : std::nullopt;
}

// Whole records: at most `bytes` of them, or one.
Result<std::string> read_whole_records(const SiteLog& log, uint64_t begin, size_t bytes) {
  for (;; bytes *= 2) {
    Result<std::string> records = log.read(begin, bytes);
    const Result<size_t> whole = records.ok() ? whole_log_records(*records) : records.status();
    if (!whole.ok()) return whole.status();
    if (*whole != 0) return records->substr(0, *whole);
    if (records->size() < bytes) return Status::not_found("the log was cut");
  }
}

}  // namespace

void LogSpill::note_need(SiteId site, const SlotRanges& slots, uint64_t offset) {
  set_slots(&needs_.try_emplace(site, context_.log().backlog_begin()).first->second, slots, offset);
}

bool LogSpill::covers(uint64_t offset) const {
  const SiteLog& log = context_.log();
  if (spans_.empty() || offset >= spans_.back().end) return log.covers(offset);
  return offset >= spans_.front().begin && log.covers(spans_.back().end);
}

// A site whose link has yet to begin will compare, so it needs nothing from before the present backlog.
std::optional<uint64_t> LogSpill::oldest_need(const SiteList& list) {
  std::optional<uint64_t> oldest;
  for (const Site* const site : list.peers()) {
    if (site->is_edge()) continue;
    const SlotStamps& needs =
        needs_.try_emplace(site->id, context_.log().backlog_begin()).first->second;
    const SlotStamps shared =
        needs.only(slots_.intersection(shared_slots(list.own(), *site)), UINT64_MAX);
    for (const SlotStamps::Run& run : shared.runs()) {
      if (covers(run.stamp)) oldest = std::min(run.stamp, oldest.value_or(UINT64_MAX));
    }
  }
  return oldest;
}

bool LogSpill::is_due() const {
  if (!unwritten_ || is_writing_) return false;
  const SiteLog& log = context_.log();
  return log.offset() >= unwritten_->offset() + std::max<uint64_t>(log.backlog_bytes() / 2,
                                                                   context_.options.segment_bytes);
}

void LogSpill::pump(const SiteList* list, const Reign& reign) {
  if (std::exchange(lineage_, reign.lineage) != reign.lineage) {
    needs_.clear();
    clear();
  }
  if (!reign.slots.empty()) slots_ = reign.slots;
  // A full disk is needed for the store.
  const bool may_spill = list != nullptr && lineage_ && context_.options.log_bytes != 0 &&
                         context_.keyspace().engine().health().ok();
  while (bytes() > context_.options.log_bytes) remove_oldest();
  const std::optional<uint64_t> need = may_spill ? oldest_need(*list) : std::nullopt;
  if (!need) return clear();
  while (!spans_.empty() && spans_.front().end <= *need) remove_oldest();
  if (is_writing_) return;
  unwritten_ =
      std::make_unique<SiteLogReader>(context_.log(), spans_.empty() ? *need : spans_.back().end);
  if (is_due()) write_next();
}

void LogSpill::write_next() {
  is_writing_ = has_files_ = true;
  const Span begun{next_file_++, unwritten_->offset()};
  const auto job = [&context = context_, files = files_, begun,
                    bytes = context_.options.segment_bytes]() -> Result<Span> {
    const Result<std::string> records = read_whole_records(context.log(), begun.begin, bytes);
    if (!records.ok()) return records.status();
    const uint64_t end = begun.begin + records->size();
    const Result<std::string> encoded =
        encode_segment(*records, context.store.echoes().between(begun.begin, end));
    const Result<std::unique_ptr<SegmentFile>> file =
        encoded.ok() ? files->create(begun.file) : encoded.status();
    const Status written = file.ok() ? (*file)->append(*encoded) : file.status();
    return written.ok() ? Result<Span>({begun.file, begun.begin, end}) : written;
  };
  calls_.read(job, [this](const Result<Span>& span) {
    is_writing_ = false;
    if (span.ok()) {
      assert(spans_.empty() || spans_.back().end == span->begin);
      spans_.push_back(*span);
      return;
    }
    if (std::exchange(logged_error_, span.status().message()) != logged_error_)
      logger().warn("sites: the log can't be kept for sites that are behind: {}", logged_error_);
    for (auto& [site, needs] : needs_) needs = SlotStamps(UINT64_MAX);
    clear();
  });
}

std::function<Result<LogSegment>()> LogSpill::reading(uint64_t offset) const {
  const auto at = std::ranges::upper_bound(spans_, offset, {}, &Span::end);
  if (at == spans_.end() || at->begin > offset) return {};
  return [files = files_, span = *at]() -> Result<LogSegment> {
    const Result<std::string> bytes = files->read(span.file);
    if (!bytes.ok()) return bytes.status();
    std::optional<LogSegment> segment = decode_segment(*bytes, span.begin, span.end - span.begin);
    if (segment) return std::move(*segment);
    return Status::corruption(files->path(span.file) + " is damaged");
  };
}

void LogSpill::remove_oldest() {
  context_.work.read([files = files_, file = spans_.front().file] { files->remove(file); });
  spans_.pop_front();
}

// In the lane of the writes, so it also finds the file of one that is under way.
void LogSpill::clear() {
  calls_.cancel();
  is_writing_ = false;
  spans_.clear();
  unwritten_.reset();
  if (!std::exchange(has_files_, false)) return;
  context_.work.read([files = files_] {
    const Result<std::vector<uint64_t>> numbers = files->list();
    for (const uint64_t number : numbers.ok() ? *numbers : std::vector<uint64_t>())
      files->remove(number);
  });
}

}  // namespace syntropy
