#include "storage/types/json/document_reader.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "storage/json/json_parser.h"

namespace syntropy {
namespace {

void add_patched_members(DocumentNode& node, const JsonObject& patch, JsonObject* object) {
  for (const JsonMember& change : patch) {
    const std::unique_ptr<DocumentNode> child = node.member(change.name);
    if (child->shape() == JsonShape::kAbsent) continue;
    JsonValue& value = object->emplace_back(change.name, JsonValue{nullptr}).value;
    if (child->shape() != JsonShape::kObject) continue;
    auto& members = value.content.emplace<JsonObject>();
    if (const auto* const inner = change.value.as<JsonObject>())
      add_patched_members(*child, *inner, &members);
  }
}

}  // namespace

JsonValue DocumentReader::read() {
  JsonValue whole = DocumentNode(table_).read();
  table_.fail_if_runs_are_missing();
  return whole;
}

std::string DocumentReader::text() {
  std::optional<std::string> whole = text_if_complete();
  table_.fail_if_runs_are_missing();
  return std::move(whole).value_or("null");
}

std::optional<std::string> DocumentReader::text_if_complete() {
  std::string whole = DocumentNode(table_).json();
  if (table_.lacks_runs()) return std::nullopt;
  if (table_.ok() && table_.allow_pass(whole) && !check_json(whole).ok()) table_.fail_as_damaged();
  if (!table_.ok()) whole = "null";
  return whole;
}

Result<JsonMatches> DocumentReader::select(const JsonPath& path, Extent extent,
                                           const std::function<bool()>& may_take_long) {
  std::span<const JsonSegment> rest = path.segments;
  std::vector<Source*> found = {&root()};
  while (!rest.empty() && !path.refers_to_root && follow(rest.front(), &found))
    rest = rest.subspan(1);
  sources_ = found;
  std::ranges::sort(sources_);
  sources_.erase(std::ranges::unique(sources_).begin(), sources_.end());
  // The second change of one value builds on the first, which only a whole tree shows.
  if (!rest.empty() || sources_.size() != found.size()) extent = Extent::kWhole;
  JsonMatches starts;
  for (Source* const source : found) {
    read(*source, is_worn(*source->node) ? Extent::kWhole : extent);
    starts.push_back(&source->tree);
  }
  table_.fail_if_runs_are_missing();
  return select_json(rest, std::move(starts), may_take_long);
}

DocumentReader::Source& DocumentReader::root() {
  if (kept_.empty()) keep(std::make_unique<DocumentNode>(table_));
  return kept_.begin()->second;
}

DocumentReader::Source* DocumentReader::keep(std::unique_ptr<DocumentNode> node) {
  RequestBudget::current().take_bytes(sizeof(Source) + sizeof(DocumentNode) + node->path().size());
  const auto [entry, is_new] = kept_.try_emplace(node->path());
  if (is_new) entry->second.node = std::move(node);
  return &entry->second;
}

// False: the segment needs the trees of `found`, which stays as it is.
bool DocumentReader::follow(const JsonSegment& segment, std::vector<Source*>* found) {
  if (segment.descends || found->size() * segment.selectors.size() > kMaxSingleValues) return false;
  std::vector<Source*> children;
  for (Source* const parent : *found) {
    if (is_worn(*parent->node)) return false;
    for (const JsonSelector& selector : segment.selectors) {
      if (!follow(selector, *parent->node, &children)) return false;
    }
  }
  *found = std::move(children);
  return true;
}

bool DocumentReader::follow(const JsonSelector& selector, DocumentNode& node,
                            std::vector<Source*>* found) {
  switch (selector.kind) {
    case JsonSelector::Kind::kName:
      if (node.shape() != JsonShape::kObject) return true;
      if (auto child = node.member(selector.name); child->shape() != JsonShape::kAbsent)
        found->push_back(keep(std::move(child)));
      return true;
    case JsonSelector::Kind::kIndex:
    case JsonSelector::Kind::kSlice: {
      if (node.shape() != JsonShape::kArray) return true;
      const SelectedIndexes indexes = selected_indexes(selector, node.size());
      if (found->size() + indexes.count > kMaxSingleValues) return false;
      for (uint64_t i = 0; i < indexes.count; ++i) found->push_back(keep(node.item(indexes.at(i))));
      return true;
    }
    case JsonSelector::Kind::kAll:
    case JsonSelector::Kind::kFilter:
      break;
  }
  return false;
}

void DocumentReader::read(Source& source, Extent extent) {
  if (source.state == Source::State::kWhole) return;
  const JsonShape shape = source.node->shape();
  if (extent == Extent::kWhole || (shape != JsonShape::kArray && shape != JsonShape::kObject)) {
    source.tree = source.node->read();
    source.state = Source::State::kWhole;
  } else {
    source.tree = shape == JsonShape::kArray ? JsonValue{JsonArray()} : JsonValue{JsonObject()};
    source.state = Source::State::kSurface;
  }
}

// To write a value anew is a set that no client has asked for, and it could win against one at another site.
bool DocumentReader::is_worn(DocumentNode& node) const {
  const Tick& tick = table_.tick();
  const JsonShape shape = node.shape();
  if (!will_edit_ || tick.is_linked() ||
      (shape != JsonShape::kArray && shape != JsonShape::kObject))
    return false;
  // Versions before 2.0 have stored each text in one piece.
  if (node.inline_bytes() > table_.tick().store().shared().part_limits.changed_string_bytes)
    return true;
  return shape == JsonShape::kArray && node.removal_count() > kMaxSingleValues &&
         node.removal_count() > node.size();
}

// Null: the match has its children, if any.
DocumentReader::Source* DocumentReader::source_without_children(const JsonValue& match) const {
  const auto tree_of = [](const Source* source) { return &source->tree; };
  const auto found = std::ranges::lower_bound(sources_, &match, {}, tree_of);
  const bool is_source = found != sources_.end() && tree_of(*found) == &match;
  return is_source && (*found)->state == Source::State::kSurface ? *found : nullptr;
}

bool DocumentReader::lacks_children(const JsonValue& match) const {
  return source_without_children(match) != nullptr;
}

uint64_t DocumentReader::size_of(const JsonValue& match) {
  if (const Source* const source = source_without_children(match)) {
    const uint64_t size = source->node->size();
    table_.fail_if_runs_are_missing();
    return size;
  }
  if (const auto* const array = match.as<JsonArray>()) return array->size();
  const auto* const object = match.as<JsonObject>();
  return object != nullptr ? object->size() : 0;
}

JsonValue DocumentReader::item_of(const JsonValue& array, uint64_t index) {
  const Source* const source = source_without_children(array);
  if (source == nullptr) {
    const JsonValue& item = array.as<JsonArray>()->at(index);
    return afford_copies(item, 1) ? item : JsonValue{nullptr};
  }
  JsonValue item = source->node->item(index)->read();
  table_.fail_if_runs_are_missing();
  return item;
}

void DocumentReader::read_children(const JsonValue& match) {
  if (Source* const source = source_without_children(match)) read(*source, Extent::kWhole);
  table_.fail_if_runs_are_missing();
}

void DocumentReader::read_patched_members(JsonValue& match, const JsonValue& patch) {
  const Source* const source = source_without_children(match);
  auto* const object = match.as<JsonObject>();
  if (source == nullptr || object == nullptr || patch.type() != JsonType::kObject) return;
  assert(object->empty());
  add_patched_members(*source->node, *patch.as<JsonObject>(), object);
  table_.fail_if_runs_are_missing();
}

JsonMatches DocumentReader::outermost(JsonMatches matches) const {
  JsonMatches trees;
  for (Source* const source : sources_) trees.push_back(&source->tree);
  return outermost_matches(trees, std::move(matches));
}

bool DocumentReader::are_all_children_of_root(const JsonMatches& targets) {
  if (targets.empty() || sources_.front()->node->depth() > 1) return false;
  JsonMatches sorted = targets;
  std::ranges::sort(sorted);
  uint64_t children = 0;
  const auto count = [&](const JsonValue& child) {
    if (std::ranges::binary_search(sorted, &child)) ++children;
  };
  for (const Source* const source : sources_)
    source->node->depth() == 0 ? for_each_child(source->tree, count) : count(source->tree);
  const bool are_all = children != 0 && root().node->size(children + 1) == children;
  table_.fail_if_runs_are_missing();
  return are_all;
}

}  // namespace syntropy
