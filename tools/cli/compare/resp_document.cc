#include "tools/cli/compare/resp_document.h"

#include <xxhash.h>

#include <vector>

#include "storage/json/json_parser.h"
#include "storage/json/json_path.h"
#include "storage/json/json_printer.h"

namespace syntropy {
namespace {

// `path` is that of the value. False: the sink wants no more.
bool list_leaves(const JsonValue& value, std::string* path, const ElementSink& sink) {
  const size_t path_bytes = path->size();
  const auto list_child = [&](const JsonValue& child) {
    const bool goes_on = list_leaves(child, path, sink);
    path->resize(path_bytes);
    return goes_on;
  };
  if (const auto* const array = value.as<JsonArray>(); array != nullptr && !array->empty()) {
    for (size_t i = 0; i < array->size(); ++i) {
      path->append("[").append(std::to_string(i)).append("]");
      if (!list_child((*array)[i])) return false;
    }
    return true;
  }
  if (const auto* const object = value.as<JsonObject>(); object != nullptr && !object->empty()) {
    for (const JsonMember& member : *object) {
      append_json_member(path, member.name);
      if (!list_child(member.value)) return false;
    }
    return true;
  }
  return sink({*path, *path, json_text(value)});
}

}  // namespace

Result<CollectionFacts> RespDocument::facts() {
  CollectionFacts facts;
  const Status listed = list([&facts](const ListedElement& leaf) {
    const uint64_t of_path = XXH3_64bits(leaf.identity.data(), leaf.identity.size());
    facts.elements += XXH3_64bits_withSeed(leaf.value.data(), leaf.value.size(), of_path);
    return true;
  });
  if (!listed.ok()) return listed;
  return facts;
}

Status RespDocument::list(const ElementSink& sink) {
  const Result<JsonValue> root = read();
  std::string path = "$";
  if (root.ok()) list_leaves(*root, &path, sink);
  return root.status();
}

Status RespDocument::spell(const std::string& name, const CommandSink& sink) {
  const Result<JsonValue> root = read();
  if (!root.ok()) return root.status();
  return sink({RespCommand{"JSON.SET", name, "$", json_text(*root)}}, Need::kRequired);
}

Result<JsonValue> RespDocument::read() {
  const Result<std::vector<RespReply>> replies = router_.ask({RespCommand{"JSON.GET", key_}});
  if (!replies.ok()) return replies.status();
  const RespReply& reply = replies->front();
  if (reply.is_text()) return parse_json(reply.text);
  return Status::invalid_argument(reply.is_error() ? "JSON.GET fails: " + reply.text
                                                   : "the document is gone");
}

}  // namespace syntropy
