#include "storage/row/feeds/feed_rows.h"

#include <algorithm>

#include "storage/row/library_row.h"

namespace syntropy {
namespace {

using namespace std::string_view_literals;

constexpr char kFeedFormat = 1;
constexpr std::string_view kFeedKeyPrefix = "{\377functions}\0feed/"sv;
static_assert(kFeedKeyPrefix.starts_with(kLibraryPrefix));

constexpr uint64_t kValuesFlag = 1;
constexpr uint64_t kSnapshotFlag = 2;

void put_feed_text(std::string* out, std::string_view text) {
  put_varint64(out, text.size());
  out->append(text);
}

void put_feed_texts(std::string* out, const std::vector<std::string>& texts) {
  put_varint64(out, texts.size());
  for (const std::string& text : texts) put_feed_text(out, text);
}

// Reads fields one after the other. After the first that is ill-formed, all are zero or empty.
class FeedFields {
 public:
  explicit FeedFields(ByteReader* reader) : reader_(*reader) {
    std::string_view format;
    is_sound_ = reader_.read_bytes(1, &format) && format.front() == kFeedFormat;
  }

  bool is_sound() const { return is_sound_; }

  uint64_t number(uint64_t max) {
    uint64_t number = 0;
    is_sound_ = is_sound_ && reader_.read_varint64(&number) && number <= max;
    return is_sound_ ? number : 0;
  }
  std::string text(size_t max_bytes) {
    std::string_view text;
    const uint64_t bytes = number(max_bytes);
    is_sound_ = is_sound_ && reader_.read_bytes(bytes, &text);
    return std::string(text);
  }
  std::vector<std::string> texts(size_t max_count, size_t max_bytes) {
    std::vector<std::string> texts;
    for (uint64_t left = number(max_count); left != 0 && is_sound_; --left)
      texts.push_back(text(max_bytes));
    return texts;
  }
  SlotRanges slots() {
    const Result<SlotRanges> slots = SlotRanges::decode(&reader_);
    is_sound_ = is_sound_ && slots.ok();
    return is_sound_ ? *slots : SlotRanges();
  }

 private:
  ByteReader& reader_;
  bool is_sound_ = false;
};

}  // namespace

bool Feed::matches(std::string_view key) const {
  return std::ranges::any_of(prefixes,
                             [key](const std::string& prefix) { return key.starts_with(prefix); });
}

void encode_feed(const Feed& feed, std::string* out) {
  out->push_back(kFeedFormat);
  put_varint64(out, feed.db);
  put_feed_text(out, feed.name);
  put_varint64(out, feed.events);
  put_varint64(out, (feed.has_values ? kValuesFlag : 0) | (feed.has_snapshot ? kSnapshotFlag : 0));
  put_varint64(out, feed.max_length);
  put_feed_texts(out, feed.prefixes);
}

Result<Feed> decode_feed(ByteReader* reader) {
  FeedFields fields(reader);
  Feed feed;
  feed.db = static_cast<uint16_t>(fields.number(kLibraryDb - 1));
  feed.name = fields.text(kMaxFeedTextBytes);
  feed.events = static_cast<uint32_t>(fields.number(Feed::kAllEvents));
  const uint64_t flags = fields.number(kValuesFlag | kSnapshotFlag);
  feed.has_values = (flags & kValuesFlag) != 0;
  feed.has_snapshot = (flags & kSnapshotFlag) != 0;
  feed.max_length = fields.number(INT64_MAX);
  feed.prefixes = fields.texts(kMaxFeedPrefixes, kMaxFeedTextBytes);
  if (!fields.is_sound() || feed.max_length == 0 || feed.prefixes.empty())
    return Status::corruption("the definition of a feed is ill-formed");
  return feed;
}

std::string encode_feed_listing(const FeedListing& listing) {
  std::string bytes(1, kFeedFormat);
  listing.listed.encode(&bytes);
  put_varint64(&bytes, listing.slot);
  put_varint64(&bytes, listing.hash);
  put_varint64(&bytes, listing.is_open ? 1 : 0);
  put_varint64(&bytes, listing.cursor);
  put_feed_text(&bytes, listing.next_name);
  put_feed_texts(&bytes, listing.large_keys);
  return bytes;
}

Result<FeedListing> decode_feed_listing(std::string_view bytes) {
  ByteReader reader(bytes);
  FeedFields fields(&reader);
  FeedListing listing;
  listing.listed = fields.slots();
  listing.slot = static_cast<uint16_t>(fields.number(kSlotCount - 1));
  listing.hash = static_cast<uint32_t>(fields.number(UINT32_MAX));
  listing.is_open = fields.number(1) != 0;
  listing.cursor = fields.number(UINT64_MAX);
  listing.next_name = fields.text(bytes.size());
  listing.large_keys = fields.texts(bytes.size(), bytes.size());
  if (!fields.is_sound() || !reader.at_end())
    return Status::corruption("the listing of a feed is ill-formed");
  return listing;
}

std::string feed_key(FeedRow row, uint16_t db, std::string_view name) {
  const std::array place{static_cast<char>(row), static_cast<char>(db >> 8), static_cast<char>(db)};
  return std::string(kFeedKeyPrefix).append(place.data(), place.size()).append(name);
}

std::string unreported_flushes_key() {
  return std::string(kFeedKeyPrefix) + static_cast<char>(FeedRow::kUnreportedFlushes);
}

std::optional<FeedRow> feed_row_of(std::string_view row_key) {
  if (!is_library_row(row_key)) return std::nullopt;
  const std::string_view key = decode_row_key(row_key)->key;
  if (!key.starts_with(kFeedKeyPrefix) || key.size() == kFeedKeyPrefix.size()) return std::nullopt;
  return static_cast<FeedRow>(key[kFeedKeyPrefix.size()]);
}

bool is_saved_with_libraries(std::string_view row_key) {
  const std::optional<FeedRow> row = feed_row_of(row_key);
  return holds_code(row_key) || row == FeedRow::kDefinition || row == FeedRow::kListing;
}

uint16_t database_of_feed_key(std::string_view key) {
  ByteReader reader(key.substr(kFeedKeyPrefix.size() + 1));
  uint16_t db = 0;
  reader.read_fixed16_be(&db);
  return db;
}

std::string_view client_name_of(std::string_view key) {
  constexpr size_t kNameAt = kFeedKeyPrefix.size() + 1 + sizeof(uint16_t);
  return key.size() >= kNameAt && key.starts_with(kFeedKeyPrefix) ? key.substr(kNameAt) : key;
}

}  // namespace syntropy
