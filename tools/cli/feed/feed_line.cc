#include "tools/cli/feed/feed_line.h"

#include <openssl/evp.h>

#include <charconv>
#include <cstdint>
#include <nlohmann/json.hpp>

#include "storage/base/slot.h"

namespace syntropy {
namespace {

using FeedJson = nlohmann::ordered_json;
using TextEncoder = std::string (*)(const std::string& bytes);

std::optional<uint64_t> whole_number(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  return error == std::errc() && end == text.end() ? std::optional(number) : std::nullopt;
}

std::string unencoded(const std::string& bytes) { return bytes; }

std::string in_base64(const std::string& bytes) {
  const std::vector<unsigned char> input(bytes.begin(), bytes.end());
  std::vector<unsigned char> output((bytes.size() + 2) / 3 * 4 + 1);
  const int size = EVP_EncodeBlock(output.data(), input.data(), static_cast<int>(input.size()));
  return {output.begin(), output.begin() + size};
}

// The value of a stream's entry is an array in RESP.
FeedJson element_json(const std::string& value, bool is_of_stream, TextEncoder encode) {
  if (!is_of_stream) return encode(value);
  FeedJson texts = FeedJson::array();
  if (const Result<RespReply> array = parse_reply(value); array.ok()) {
    for (const RespReply& text : array->elements) texts.push_back(encode(text.text));
  }
  return texts;
}

FeedJson item_json(const FeedItem& item, TextEncoder encode) {
  FeedJson line;
  bool is_of_stream = false;  // `type` comes before the elements
  for (size_t i = 0; i + 1 < item.fields.size(); i += 2) {
    const std::string& name = item.fields[i];
    const std::string& value = item.fields[i + 1];
    const auto element = [&] { return encode(name.substr(1)); };
    if (name.starts_with('+')) {
      line["written"][element()] = element_json(value, is_of_stream, encode);
    } else if (name.starts_with('?')) {
      line["written"][element()] = nullptr;
    } else if (name.starts_with('-')) {
      line["removed"].push_back(element());
    } else if (name.starts_with('@')) {
      line["field_expires"][element()] = whole_number(value).value_or(0);
    } else if (name == "key") {
      line["key"] = encode(value);
      line["slot"] = slot_of(value);
    } else if (name == "value") {
      line["value"] = encode(value);
    } else if (name == "omitted") {
      line["value"] = nullptr;
    } else if (name == "expires" || name == "more") {
      line[name] = whole_number(value).value_or(0);
    } else if (name != "prev") {
      line[name] = value;
      is_of_stream = is_of_stream || (name == "type" && value == "stream");
    }
  }
  line["id"] = item.id.text();
  return line;
}

std::string line_of(const FeedJson& json) {
  return json.dump(-1, ' ', false, FeedJson::error_handler_t::replace) + '\n';
}

// Empty: no command reads that element by its name.
RespCommand element_read(std::string_view type, const std::string& key, const std::string& name) {
  if (type == "hash") return {"HGET", key, name};
  if (type == "stream") return {"XRANGE", key, name, name};
  return {};
}

// The value as a feed's entry would have it. Unset: it is gone.
std::optional<std::string> value_in_reply(RespReply reply) {
  if (reply.is_text()) return std::move(reply.text);
  if (reply.elements.empty() || reply.elements.front().elements.size() != 2) return std::nullopt;
  std::string array;
  append_request(&array, reply.elements.front().elements.back().flattened());
  return array;
}

}  // namespace

std::string_view FeedItem::field(std::string_view name) const {
  for (size_t i = 0; i + 1 < fields.size(); i += 2) {
    if (fields[i] == name) return fields[i + 1];
  }
  return {};
}

Status fill_long_values(const KeyReader& read, FeedItem* item) {
  const std::string key(item->field("key"));
  const std::string type(item->field("type"));
  for (size_t i = 0; i + 1 < item->fields.size(); i += 2) {
    std::string& name = item->fields[i];
    const bool is_element = name.starts_with('?');
    RespCommand command;
    if (is_element) command = element_read(type, key, name.substr(1));
    if (name == "omitted") command = {type == "string" ? "GET" : "JSON.GET", key};
    if (command.empty()) continue;
    Result<RespReply> reply = read(command);
    if (!reply.ok()) return reply.status();
    std::optional<std::string> value = value_in_reply(*std::move(reply));
    if (!value) continue;
    name = is_element ? '+' + name.substr(1) : "value";
    item->fields[i + 1] = *std::move(value);
  }
  return {};
}

std::optional<EntryId> parse_full_entry_id(std::string_view text) {
  const size_t dash = text.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const std::optional<uint64_t> ms = whole_number(text.substr(0, dash));
  const std::optional<uint64_t> sequence = whole_number(text.substr(dash + 1));
  return ms && sequence ? std::optional(EntryId{*ms, *sequence}) : std::nullopt;
}

std::optional<FeedItem> parse_feed_item(const RespReply& entry) {
  if (entry.elements.size() != 2) return std::nullopt;
  FeedItem item{{}, {}, {}, entry.elements[1].flattened()};
  std::optional<EntryId> previous;
  for (size_t i = 0; i + 1 < item.fields.size(); i += 2) {
    if (item.fields[i] == "prev") previous = parse_full_entry_id(item.fields[i + 1]);
    if (item.fields[i] == "version") item.version = item.fields[i + 1];
  }
  const std::optional<EntryId> id = parse_full_entry_id(entry.elements[0].text);
  if (!id || !previous || item.version.empty()) return std::nullopt;
  item.id = *id;
  item.previous = *previous;
  return item;
}

std::string feed_line(const FeedItem& item) {
  try {
    return item_json(item, unencoded).dump() + '\n';
  } catch (const FeedJson::type_error&) {  // dump() has met bytes that are not UTF-8
    FeedJson line = item_json(item, in_base64);
    line["encoding"] = "base64";
    return line_of(line);
  }
}

std::string gap_line(EntryId after, const FeedItem& next, std::string_view node) {
  return line_of({{"event", "gap"},
                  {"cause", "trimmed"},
                  {"after", after.text()},
                  {"through", next.previous.text()},
                  {"node", std::string(node)}});
}

std::string replaced_feed_line(std::string_view node) {
  return line_of({{"event", "gap"}, {"cause", "replaced"}, {"node", std::string(node)}});
}

std::string checkpoint_line(std::string_view feed_id) {
  return line_of({{"event", "checkpoint"}, {"feed_id", std::string(feed_id)}});
}

}  // namespace syntropy
