#include "storage/types/streams/stream_nodes.h"

#include <algorithm>
#include <optional>

#include "storage/row/counter.h"
#include "storage/row/stream_elements.h"

namespace syntropy {
namespace {

constexpr uint64_t kMaxNodeBytes = 4096;
constexpr uint64_t kSmallItemBytes = 2;                        // a number below 128
constexpr uint64_t kEmptyNodeBytes = 7 + 4 * kSmallItemBytes;  // the listpack's frame, four counts

uint64_t number_item_bytes(int64_t number) {
  if (number >= 0 && number < 128) return kSmallItemBytes;
  uint64_t bytes = 3;
  for (const int bits : {13, 16, 24, 32}) {
    const int64_t limit = int64_t{1} << (bits - 1);
    if (number >= -limit && number < limit) return bytes;
    ++bytes;
  }
  return 10;
}

uint64_t text_item_bytes(std::string_view text) {
  if (const std::optional<int64_t> number = parse_integer(text)) return number_item_bytes(*number);
  const uint64_t bytes = text.size() + (text.size() < 64 ? 1 : 2);
  return bytes + (bytes < 128 ? 1 : 2);
}

// Of every second text, from `first` on.
uint64_t items_bytes(std::span<const std::string_view> texts, size_t first) {
  uint64_t bytes = 0;
  for (size_t i = first; i < texts.size(); i += 2) bytes += text_item_bytes(texts[i]);
  return bytes;
}

}  // namespace

uint64_t StreamNodes::entries_like(std::span<const std::string_view> fields) {
  const uint64_t bytes = 4 * kSmallItemBytes + items_bytes(fields, 1);
  return std::clamp<uint64_t>((kMaxNodeBytes - kEmptyNodeBytes) / bytes, 1, kMaxEntries);
}

uint64_t StreamNodes::entries_like(std::string_view fields) {
  std::vector<std::string_view> texts;
  for_each_entry_field(fields, [&](std::string_view text) { texts.push_back(text); });
  return entries_like(texts);
}

bool StreamNodes::add(EntryId id, std::string_view fields) {
  texts_.clear();
  uint64_t text_bytes = 0;
  for_each_entry_field(fields, [&](std::string_view text) {
    texts_.push_back(text);
    text_bytes += text.size();
  });
  const bool is_first =
      entries_ == 0 || entries_ == kMaxEntries || bytes_ + text_bytes >= kMaxNodeBytes;
  if (is_first) {
    first_id_ = id;
    entries_ = 0;
    bytes_ = kEmptyNodeBytes + items_bytes(texts_, 0);
    names_.clear();
    for (size_t i = 0; i < texts_.size(); i += 2) names_.emplace_back(texts_[i]);
  }
  bool has_same_names = texts_.size() == 2 * names_.size();
  for (size_t i = 0; has_same_names && i < names_.size(); ++i)
    has_same_names = names_[i] == texts_[2 * i];
  ++entries_;
  bytes_ += 2 * kSmallItemBytes + items_bytes(texts_, 1) +
            number_item_bytes(static_cast<int64_t>(id.ms - first_id_.ms)) +
            number_item_bytes(static_cast<int64_t>(id.sequence - first_id_.sequence));
  if (!has_same_names) bytes_ += kSmallItemBytes + items_bytes(texts_, 0);
  return is_first;
}

}  // namespace syntropy
