#include "tools/cli/compare/explain/row_explanation.h"

#include <fmt/format.h>

#include <algorithm>

#include "storage/json/document_elements.h"
#include "storage/merge/copy_version.h"
#include "storage/row/counter.h"
#include "storage/row/hyperloglog.h"
#include "storage/row/joinable.h"
#include "storage/row/long_string.h"
#include "storage/row/score.h"
#include "storage/row/stream_elements.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

// One side's image, with its rows checked.
struct ListedImage {
  ValueListing listing;
  RowKind kind = RowKind::kTombstone;
  KeyDeletion deletion;
};

// The newest change to the row, and its value as text.
std::pair<Version, std::string> change_and_text(const RowView& row) {
  switch (layout_of(row.kind)) {
    case Layout::kPlain:
      break;
    case Layout::kCounter: {
      Version newest = row.version;
      const Counter counter = *parse_counter(row);
      for (const CounterEntry& entry : counter.entries)
        newest = std::max(newest, Version{entry.stamp, entry.writer});
      return {newest, std::to_string(*counter_value_saturated(row))};
    }
    case Layout::kCollection:
      return {row.version, {}};
    case Layout::kLongString: {
      const LongString head = *parse_long_string(row);
      return {std::max(row.version, head.changed), fmt::format("({} bytes)", head.bytes)};
    }
    case Layout::kPiece: {
      const Piece piece = *parse_piece(row);
      return {std::max(row.version, piece.changed), std::string(piece.bytes)};
    }
    case Layout::kJoinable: {
      const Joinable value = *parse_joinable(row);
      HyperLogLog registers;
      const bool counts = row.kind == RowKind::kSketch && registers.unite(value.state).ok();
      return {std::max(row.version, value.changed),
              counts ? fmt::format("(a HyperLogLog of about {})", registers.estimate())
                     : std::string(value.state)};
    }
  }
  return {row.version, std::string(row.payload)};
}

Result<SideValue> side_value_of(std::string_view encoded) {
  const Result<RowView> stored = decode_row(encoded);
  const Status checked = stored.ok() ? check_layout(*stored) : stored.status();
  if (!checked.ok()) return checked;
  SideValue value{.row = with_original_versions(*stored)};
  const RowView row = *decode_row(value.row);
  auto [changed, text] = change_and_text(row);
  value.state =
      row.kind == RowKind::kTombstone ? SideValue::State::kDeleted : SideValue::State::kLive;
  value.text = std::move(text);
  value.expires_at_ms = is_collection(row.kind) ? key_expiry(row) : row.expires_at_ms;
  value.written_ms = changed.wall_ms();
  value.writer = changed.writer == kUnknownWriter ? 0 : changed.writer;
  value.digest = digest_of_row(row);
  return value;
}

void describe_stream_element(std::string_view encoded_name, ValueListing::Element* element) {
  const StreamName name(encoded_name);
  const std::string value = std::exchange(element->value.text, {});
  std::string& text = element->value.text;
  const std::string id = name.entry.id.text();
  switch (name.section) {
    case StreamSection::kEntry:
      element->name = "entry " + id;
      for_each_entry_field(value, [&](std::string_view word) { text.append(word) += ' '; });
      if (!text.empty()) text.pop_back();
      break;
    case StreamSection::kGroup:
      element->name = fmt::format("group {}", name.group);
      text = "read up to " + decode_stream_group(value).last_id.text();
      break;
    case StreamSection::kConsumer:
      element->name = fmt::format("consumer {} of group {}", name.consumer, name.group);
      break;
    case StreamSection::kPending:
      element->name = fmt::format("pending entry {} of group {}", id, name.group);
      text = decode_delivery(value).consumer;
      break;
    case StreamSection::kLate:
      element->name = fmt::format("late entry {} of group {}", id, name.group);
      break;
    case StreamSection::kMeta:
    case StreamSection::kSettings:
      element->name = "counts and settings";
      break;
    case StreamSection::kMessage:
    case StreamSection::kProduced:
      element->name = fmt::format("message of producer {}", name.group);
      break;
  }
}

void describe_element(RowKind kind, const std::string& name, ValueListing::Element* element) {
  std::string& text = element->value.text;
  if (kind == RowKind::kStream) return describe_stream_element(name, element);
  if (kind == RowKind::kJson) {
    DescribedElement described = describe_document_element(name, text);
    element->name = std::move(described.name);
    text = std::move(described.value);
    return;
  }
  if (has_scores(kind) && is_score(text)) text = fmt::format("{}", decode_score(text));
  if (is_sequence(kind)) element->name = "element";  // its place says nothing to people
  if (kind == RowKind::kLongString && name.size() == kPieceNameBytes)
    element->name = fmt::format("from byte {}", piece_number(name) * kPieceBytes);
}

// Without `lists_elements`, it reads no parts.
Result<ListedImage> list_image(ValueClient& side, ValueQuery query, bool lists_elements) {
  ListedImage listed;
  if (!lists_elements) query.subkeys.emplace();
  do {
    const Result<std::vector<ValueImage>> pages = side.read({&query, 1});
    if (!pages.ok()) return pages.status();
    const ValueImage& image = pages->front();
    listed.deletion = image.deletion;
    if (image.is_live) {
      Result<SideValue> key = side_value_of(image.first);
      if (!key.ok()) return key.status();
      listed.kind = decode_row(image.first)->kind;
      listed.listing.type = type_name(listed.kind);
      listed.listing.key = *std::move(key);
    } else if (image.deletion.up_to != 0) {
      listed.listing.key = {.state = SideValue::State::kDeleted,
                            .written_ms = Version{image.deletion.up_to}.wall_ms(),
                            .writer = image.deletion.writer};
    }
    for (size_t i = 0; lists_elements && i < image.elements.size(); ++i) {
      const auto& [name, row] = image.elements[i];
      Result<SideValue> value = side_value_of(row);
      if (!value.ok()) return value.status();
      ValueListing::Element element{name, *std::move(value)};
      describe_element(listed.kind, name, &element);
      if (!listed.listing.add(name, std::move(element))) return listed;
    }
    query.cursor = lists_elements ? image.next : 0;
  } while (query.cursor != 0);
  return listed;
}

// Only `from` is alive. `to` is deleted or absent, and its key has that deletion.
bool survives(const SideValue& from, const SideValue& to, const KeyDeletion& deletion) {
  const RowView row = *decode_row(from.row);
  if (deletion.covers(row)) return false;
  return to.row.empty() || *newest_stamp_of(row) > decode_row(to.row)->version.stamp;
}

RepairStep step_between(const SideValue& a, const SideValue& b, const KeyDeletion& at_a,
                        const KeyDeletion& at_b) {
  if (!b.is_live()) return survives(a, b, at_b) ? RepairStep::kCopyToB : RepairStep::kDeleteAtA;
  if (!a.is_live()) return survives(b, a, at_a) ? RepairStep::kCopyToA : RepairStep::kDeleteAtB;
  const RowView row_a = *decode_row(a.row);
  const RowView row_b = *decode_row(b.row);
  if (may_have_parts(row_a.kind) || may_have_parts(row_b.kind)) {
    if (row_a.kind == row_b.kind && (is_collection(row_a.kind) || row_a.version == row_b.version))
      return RepairStep::kMerge;
    return *newest_stamp_of(row_a) > *newest_stamp_of(row_b) ? RepairStep::kCopyToB
                                                             : RepairStep::kCopyToA;
  }
  if (!newer_value(row_a, row_b)) return RepairStep::kCopyToB;
  return newer_value(row_b, row_a) ? RepairStep::kMerge : RepairStep::kCopyToA;
}

RepairStep allowed(RepairStep step, WrittenSides written) {
  const bool is_at_a = step == RepairStep::kCopyToA || step == RepairStep::kDeleteAtA;
  const bool is_at_b = step == RepairStep::kCopyToB || step == RepairStep::kDeleteAtB;
  return (is_at_a && !written.a) || (is_at_b && !written.b) ? RepairStep::kNone : step;
}

}  // namespace

Result<KeyExplanation> explain_rows(ValueClient& a, ValueClient& b, const ValueQuery& query,
                                    WrittenSides written, size_t max_elements) {
  Result<ListedImage> of_a = list_image(a, query, false);
  Result<ListedImage> of_b = of_a.ok() ? list_image(b, query, false) : of_a;
  if (of_b.ok() && of_a->kind == of_b->kind && may_have_parts(of_a->kind)) {
    of_a = list_image(a, query, true);
    of_b = of_a.ok() ? list_image(b, query, true) : of_a;
  }
  if (!of_b.ok()) return of_b.status();
  const SideValue& key_a = of_a->listing.key;
  const SideValue& key_b = of_b->listing.key;
  RepairStep step = RepairStep::kNone;  // if it has gone on both sides meanwhile
  if (key_a.is_live() || key_b.is_live())
    step = allowed(step_between(key_a, key_b, of_a->deletion, of_b->deletion), written);
  const auto rule = [&](const SideValue& at_a, const SideValue& at_b) {
    if (step != RepairStep::kMerge) return step;
    return allowed(step_between(at_a, at_b, of_a->deletion, of_b->deletion), written);
  };
  return explain(of_a->listing, of_b->listing, step, rule, max_elements);
}

}  // namespace syntropy
