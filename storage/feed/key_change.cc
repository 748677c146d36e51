#include "storage/feed/key_change.h"

#include <array>
#include <charconv>
#include <span>

#include "storage/json/document_elements.h"
#include "storage/row/score.h"
#include "storage/row/stream_elements.h"
#include "storage/types/json/document_reader.h"
#include "storage/types/string_reader.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

// The texts sort as the places do.
std::string place_text(std::string_view place) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const char byte : place) {
    text += kDigits[static_cast<uint8_t>(byte) >> 4];
    text += kDigits[static_cast<uint8_t>(byte) & 0xF];
  }
  return text;
}

std::string score_text(double score) {
  std::array<char, 32> digits{};
  return {digits.data(), std::to_chars(digits.begin(), digits.end(), score).ptr};
}

std::string resp_array_of(std::string_view entry_fields) {
  std::string texts;
  size_t count = 0;
  for_each_entry_field(entry_fields, [&](std::string_view text) {
    texts.append("$").append(std::to_string(text.size())).append("\r\n");
    texts.append(text).append("\r\n");
    ++count;
  });
  return std::string("*").append(std::to_string(count)).append("\r\n").append(texts);
}

// Unset: the element is no content.
std::optional<std::string> element_label(ValueShape shape, std::string_view name) {
  switch (shape) {
    case ValueShape::kList:
      return place_text(name);
    case ValueShape::kJson:
      return path_of_element(name);
    case ValueShape::kStream: {
      const StreamName decoded(name);
      if (decoded.section != StreamSection::kEntry) return std::nullopt;
      return decoded.entry.id.text();
    }
    case ValueShape::kString:
    case ValueShape::kHash:
    case ValueShape::kSet:
    case ValueShape::kSortedSet:
      break;
  }
  return std::string(name);
}

std::string element_value(ValueShape shape, const RowView& row) {
  DigitsBuffer digits;
  switch (shape) {
    case ValueShape::kHash:
      return std::string(string_value(row, &digits));
    case ValueShape::kList:
      return std::string(row.payload);
    case ValueShape::kSortedSet:
      return score_text(decode_score(row.payload));
    case ValueShape::kStream:
      return resp_array_of(row.payload);
    case ValueShape::kString:
    case ValueShape::kSet:
    case ValueShape::kJson:  // the entry has the whole document
      break;
  }
  return {};
}

// A change of a large document must not cost its size. The elements have more bytes than the text, by
// their names and by what they replace.
bool is_short_document(Tick& tick, const StoredValue& document) {
  constexpr size_t kMaxStoredBytes = 4 * kMaxFeedValueBytes;
  const OrderedReader elements(tick, document);
  if (elements.size() > kMaxFeedValueBytes / 2) return false;
  size_t bytes = 0;
  elements.walk(elements.all(), false, [&](std::string_view name, std::string_view value) {
    bytes += name.size() + value.size();
    return bytes <= kMaxStoredBytes;
  });
  return bytes <= kMaxStoredBytes;
}

void add_element_fields(const FeedElement& element, bool with_value, std::string* fields) {
  using State = FeedElement::State;
  const State state =
      element.state == State::kTooLong && !with_value ? State::kWritten : element.state;
  add_entry_field(fields, static_cast<char>(state) + element.name,
                  with_value ? std::string_view(element.value) : std::string_view());
  if (element.expires_at_ms != 0)
    add_entry_field(fields, '@' + element.name, std::to_string(element.expires_at_ms));
}

}  // namespace

void add_entry_field(std::string* fields, std::string_view name, std::string_view value) {
  for (const std::string_view text : {name, value}) {
    put_varint64(fields, text.size());
    fields->append(text);
  }
}

KeyChange KeyChange::of(FeedEvent event, const StoredValue& value, bool with_values) {
  return {.event = event,
          .key = value.key,
          .type = type_name(value.row.kind),
          .expires_at_ms = key_expiry(value.row),
          .with_values = with_values};
}

void KeyChange::add_element(RowKind kind, std::string_view name, const RowView* row) {
  const ValueShape shape = type_of(kind).shape;
  std::optional<std::string> label = element_label(shape, name);
  if (!label) return;
  if (shape == ValueShape::kJson) {
    // A path has several elements, which are neighbours. None of them says alone what the path holds.
    if (elements.empty() || elements.back().name != *label)
      elements.push_back({.name = *std::move(label)});
    return;
  }
  FeedElement& element = elements.emplace_back();
  element.name = *std::move(label);
  if (row == nullptr) {
    element.state = FeedElement::State::kRemoved;
    return;
  }
  element.expires_at_ms = row->expires_at_ms;
  if (row->payload.size() > kMaxFeedValueBytes) {
    element.state = FeedElement::State::kTooLong;
  } else if (with_values) {
    element.value = element_value(shape, *row);
  }
}

void KeyChange::add_text(Tick& tick, const StoredValue& stored) {
  if (!with_values) return;
  if (is_string(stored.row)) {
    StringReader string(tick, stored);
    // The rows that are still on their way from another node make the next entry.
    const bool is_complete =
        !has_parts(stored.row) ||
        StringPieces(tick.store(), stored.physical_db, stored.key, stored.row).is_complete();
    if (is_complete && string.size() <= kMaxFeedValueBytes) text = string.all();
  } else if (stored.row.kind == RowKind::kJson) {
    if (is_short_document(tick, stored)) text = DocumentReader(tick, stored).text_if_complete();
    if (text && text->size() > kMaxFeedValueBytes) text.reset();
  } else {
    return;
  }
  is_text_too_long = !text;
}

bool KeyChange::add_elements(Tick& tick, const StoredValue& stored, uint64_t count,
                             FeedListing* listing) {
  const RowKind kind = stored.row.kind;
  if (!is_collection(kind) || kind == RowKind::kJson) return false;
  if (!is_sequence(kind)) {
    const auto add = [&](std::string_view name, const RowView& row) {
      add_element(kind, name, &row);
    };
    listing->cursor = CollectionReader(tick, stored).scan(listing->cursor, count, add);
    return listing->cursor != 0;
  }
  const OrderedReader sequence(tick, stored);
  const RankRange rest{sequence.rank(listing->next_name), sequence.size()};
  sequence.walk(rest.part(0, count), false, [&](std::string_view name, std::string_view value) {
    const RowView row{RowKind::kString, {}, 0, value};
    add_element(kind, name, &row);
    return true;
  });
  const std::vector<std::string> next = sequence.names(rest.part(count, 1));
  listing->next_name = next.empty() ? std::string() : next.front();
  return !next.empty();
}

void KeyChange::add_whole_value(Tick& tick, const StoredValue& stored) {
  add_text(tick, stored);
  FeedListing position;
  while (add_elements(tick, stored, kMaxFeedEntryElements, &position) && tick.error().ok()) {
  }
}

void KeyChange::encode(const Feed& feed, std::string_view version,
                       std::vector<std::string>* entries) const {
  constexpr size_t kUsualBytes = 160;  // of the fields beside the key and the text
  std::span<const FeedElement> rest = elements;
  for (bool is_first = true; is_first || !rest.empty(); is_first = false) {
    std::string& fields = entries->emplace_back();
    fields.reserve(kUsualBytes + key.size() + (text ? text->size() : 0));
    add_entry_field(&fields, "event", name_of(is_first ? event : FeedEvent::kUpdate));
    add_entry_field(&fields, "key", key);
    add_entry_field(&fields, "version", version);
    if (!type.empty()) add_entry_field(&fields, "type", type);
    if (expires_at_ms != 0) add_entry_field(&fields, "expires", std::to_string(expires_at_ms));
    if (!cause.empty()) add_entry_field(&fields, "cause", cause);
    if (is_first && feed.has_values) {
      if (text) add_entry_field(&fields, "value", *text);
      if (is_text_too_long) add_entry_field(&fields, "omitted", "1");
    }
    const size_t max_bytes = fields.size() + kMaxFeedEntryBytes;
    size_t count = 0;
    for (; count < std::min(rest.size(), kMaxFeedEntryElements) && fields.size() < max_bytes;
         ++count)
      add_element_fields(rest[count], feed.has_values, &fields);
    rest = rest.subspan(count);
  }
}

}  // namespace syntropy
