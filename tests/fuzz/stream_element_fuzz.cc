// The elements of a stream, as read from disk or received from another node. Input: the length of the
// name in one byte, the name, the value.
//
// Properties: decoders take any bytes; what is well-formed is encoded to the same bytes.

#include <cstdint>
#include <string>
#include <vector>

#include "storage/row/stream_elements.h"
#include "tests/fuzz/check.h"

namespace syntropy {
namespace {

std::string encoded_name(const StreamName& name) {
  switch (name.section) {
    case StreamSection::kConsumer:
      return consumer_name(name.group, name.consumer);
    case StreamSection::kGroup:
      return group_name(name.group);
    case StreamSection::kLate:
    case StreamSection::kPending:
    case StreamSection::kProduced:
      return entry_name(name.section, name.group, name.entry);
    case StreamSection::kMeta:
      return std::string(kStreamMetaName);
    case StreamSection::kSettings:
      return std::string(kStreamSettingsName);
    case StreamSection::kMessage:
      return message_name(name.group, name.consumer);
    case StreamSection::kEntry:
      break;
  }
  return entry_name(name.entry);
}

std::string encoded_again(StreamSection section, std::string_view value) {
  switch (section) {
    case StreamSection::kConsumer:
      return encode_consumer_times(decode_consumer_times(value));
    case StreamSection::kMessage:
      return encode_message_id(decode_message_id(value));
    case StreamSection::kSettings:
      return encode_deduplication(decode_deduplication(value));
    case StreamSection::kProduced:
      return std::string(value);
    case StreamSection::kGroup:
      return encode_stream_group(decode_stream_group(value));
    case StreamSection::kLate:
      return {};
    case StreamSection::kPending:
      return encode_delivery(decode_delivery(value));
    case StreamSection::kMeta:
      return encode_stream_meta(decode_stream_meta(value));
    case StreamSection::kEntry:
      break;
  }
  std::vector<std::string_view> fields;
  for_each_entry_field(value, [&](std::string_view text) { fields.push_back(text); });
  return encode_entry_fields(fields);
}

void check_element(std::string_view name, std::string_view value) {
  const StreamName decoded(name);
  SYNTROPY_CHECK(!decoded.is_well_formed || encoded_name(decoded) == name);
  const std::string again = encoded_again(decoded.section, value);
  if (!is_stream_element(name, {RowKind::kString, {}, 0, value})) return;
  // A delivery may end before its last number.
  const bool is_short = decoded.section == StreamSection::kPending && value.size() < again.size();
  // A consumer's times and a released entry have two forms.
  const bool has_two_forms =
      decoded.section == StreamSection::kConsumer ||
      (decoded.section == StreamSection::kPending && decode_delivery(value).released != 0);
  SYNTROPY_CHECK(is_short || again == value ||
                 (has_two_forms && encoded_again(decoded.section, again) == again));
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::string_view name = input.substr(0, data[0]);
  syntropy::check_element(name, input.substr(name.size()));
  return 0;
}
