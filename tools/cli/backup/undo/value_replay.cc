#include "tools/cli/backup/undo/value_replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>

#include "server/protocol/rdb/rdb_value.h"
#include "server/protocol/resp/quoting.h"
#include "storage/base/slot.h"
#include "storage/json/document_elements.h"
#include "storage/json/json_parser.h"
#include "storage/json/json_printer.h"
#include "storage/row/counter.h"
#include "storage/types/types.h"

namespace syntropy {
namespace {

constexpr size_t kReplayCommandBytes = size_t{256} << 10;

using ElementsByName = std::map<std::string_view, const ValueElement*>;

ElementsByName elements_by_name(const ValueContent& value) {
  ElementsByName elements;
  for (const ValueElement& element : value.elements) elements[element.name] = &element;
  return elements;
}

bool is_decimal_number(const std::string& text) {
  char* end = nullptr;
  (void)std::strtod(text.c_str(), &end);
  return !text.empty() && *end == '\0';
}

ReplayPlan refused_replay(std::string why) { return {{}, false, std::move(why)}; }

// Gathers the arguments of one command, and begins another when it is long.
class ChunkedCommand {
 public:
  ChunkedCommand(RespCommand head, ReplayPlan& plan) : head_(std::move(head)), plan_(plan) {}

  void add(std::initializer_list<std::string_view> words) {
    constexpr size_t kWordCostBytes = 16;
    if (bytes_ >= kReplayCommandBytes) {
      plan_.commands.push_back(head_);
      bytes_ = 0;
    }
    for (const std::string_view word : words) {
      plan_.commands.back().emplace_back(word);
      bytes_ += word.size() + kWordCostBytes;
    }
  }

 private:
  const RespCommand head_;
  ReplayPlan& plan_;
  size_t bytes_ = kReplayCommandBytes;
};

ReplayPlan replay_sketch(const std::string& key, const std::string& restored) {
  constexpr std::string_view kPrefix = "syntropy-restore-sketch:";
  std::string copy = std::string(kPrefix) + key;
  if (slot_of(copy) != slot_of(key)) copy = fmt::format("{}{{{}}}", kPrefix, key);
  if (slot_of(copy) != slot_of(key))
    return refused_replay("no other name has the slot of this key");
  return {{{"SET", copy, restored}, {"PFMERGE", key, copy}, {"DEL", copy}}, false, {}};
}

ReplayPlan replay_string(const std::string& key, const std::string& restored,
                         const KeyHistory& history) {
  if (history.counter.only_increments && parse_integer(restored))
    return {{RespCommand{"INCRBY", key, restored}}, false, {}};
  if (history.kind == RowKind::kSketch && restored.starts_with("HYLL"))
    return replay_sketch(key, restored);
  return refused_replay(
      "the later string stays, which is right after SET but not after APPEND, SETBIT or "
      "INCRBYFLOAT");
}

// The restored elements are older than all later ones, so they lie at the end opposite the pushes.
ReplayPlan replay_list(const std::string& key, const ValueContent& restored, ListEnd pushed_at) {
  ReplayPlan plan;
  const bool goes_left = pushed_at == ListEnd::kRight;
  ChunkedCommand push({goes_left ? "LPUSH" : "RPUSH", key}, plan);
  const size_t count = restored.elements.size();
  for (size_t i = 0; i < count; ++i)
    push.add({restored.elements[goes_left ? count - 1 - i : i].name});
  return plan;
}

ReplayPlan replay_set(const std::string& key, const ValueContent& restored) {
  ReplayPlan plan;
  ChunkedCommand add({"SADD", key}, plan);
  for (const ValueElement& member : restored.elements) add.add({member.name});
  return plan;
}

ReplayPlan replay_sorted_set(const std::string& key, const ValueContent& restored,
                             const ElementsByName& present) {
  ReplayPlan plan;
  ChunkedCommand add({"ZADD", key, "NX"}, plan);
  for (const ValueElement& member : restored.elements) {
    if (!present.contains(member.name)) {
      add.add({fmt::format("{}", member.score), member.name});
    } else if (plan.shortfall.empty()) {
      plan.shortfall = fmt::format(
          "members such as {} keep their later scores, which is right after ZADD but not after "
          "ZINCRBY",
          quote_arg(member.name));
    }
  }
  return plan;
}

ReplayPlan replay_hash(const std::string& key, const ValueContent& restored,
                       const ElementsByName& present, const KeyHistory& history) {
  ReplayPlan plan;
  for (const ValueElement& field : restored.elements) {
    const auto later = present.find(field.name);
    const auto writes = history.fields.find(field.name);
    const bool is_archived = writes != history.fields.end();
    if (later == present.end()) {
      plan.commands.push_back({"HSETNX", key, field.name, field.value});
    } else if (is_archived && writes->second.only_increments && parse_integer(field.value)) {
      plan.commands.push_back({"HINCRBY", key, field.name, field.value});
    } else {
      // HSET has replaced the value. But HINCRBYFLOAT writes the same kind of row.
      const std::string& value = later->second->value;
      const bool is_assigned = is_archived && parse_integer(value) && parse_integer(field.value);
      if (!is_assigned && is_decimal_number(value) && is_decimal_number(field.value)) {
        plan.shortfall = fmt::format(
            "fields such as {} keep their later numbers, which is right after HSET but not after "
            "an increment",
            quote_arg(field.name));
      }
      continue;
    }
    if (field.expires_at_ms == 0) continue;
    plan.commands.push_back(
        {"HPEXPIREAT", key, std::to_string(field.expires_at_ms), "NX", "FIELDS", "1", field.name});
  }
  return plan;
}

bool is_same_json(const JsonValue& one, const JsonValue& other) {
  return json_text(one) == json_text(other);
}

// Whether a client that makes a document writes this where it has nothing to put yet.
bool is_empty_json(const JsonValue& value) {
  if (const auto* const array = value.as<JsonArray>()) return array->empty();
  if (const auto* const object = value.as<JsonObject>()) return object->empty();
  if (const auto* const text = value.as<std::string>()) return text->empty();
  return value.type() == JsonType::kNull || (value.is_number() && json_number(value) == 0);
}

// Unites a restored document with the later one, as the fields of a hash are united.
//
// No path can be written before its document exists. So a client that finds none first sets a *skeleton*, such as
// {"items":[],"total":0}, and then appends and increments. Such an empty value stands for the restored one. Any
// other value that was set stays.
class DocumentReplay {
 public:
  DocumentReplay(const std::string& key, const KeyHistory& history)
      : key_(key), history_(history) {}

  ReplayPlan plan(const JsonValue& restored, const JsonValue& present) && {
    unite(restored, present, {});
    return std::move(plan_);
  }

 private:
  // What the newest assignment to a value, or to one of its parents, has put there.
  struct Origin {
    const JsonValue* value = nullptr;  // null: the archive doesn't tell
    HlcStamp stamp = 0;
    bool is_skeleton = false;  // later writes have built on what that assignment has set
  };

  const DocumentAssignment* assignment_since(HlcStamp stamp) const {
    const auto found = history_.assignments.find(path_);
    return found != history_.assignments.end() && found->second.stamp >= stamp ? &found->second
                                                                               : nullptr;
  }

  bool has_only_grown(const JsonValue& present, HlcStamp since) const {
    const auto* const items = present.as<JsonArray>();
    if (items == nullptr) return false;
    const auto found = history_.arrays.find(path_);
    return found != history_.arrays.end() ? found->second.has_only_grown(since, items->size())
                                          : items->empty();
  }

  void unite(const JsonValue& restored, const JsonValue& present, Origin origin) {
    const bool was_placeholder =
        origin.is_skeleton && origin.value != nullptr && is_empty_json(*origin.value);
    const DocumentAssignment* const own = assignment_since(origin.stamp);
    const Result<JsonValue> assigned = parse_json(own != nullptr ? own->text : "");
    if (own != nullptr)
      origin = {assigned.ok() ? &*assigned : nullptr, own->stamp,
                assigned.ok() && !is_same_json(*assigned, present)};
    const bool is_placeholder =
        origin.is_skeleton && origin.value != nullptr && is_empty_json(*origin.value);
    const bool is_set_by_path = own != nullptr && !path_.empty();
    if (restored.type() == JsonType::kObject && present.type() == JsonType::kObject) {
      if (!is_set_by_path || is_placeholder) unite_members(restored, present, origin);
    } else if (is_empty_json(restored)) {
      return;
    } else if (is_placeholder && restored.type() == JsonType::kArray &&
               has_only_grown(present, origin.stamp)) {
      insert_items(*restored.as<JsonArray>());
    } else if (is_placeholder && restored.is_number() && present.is_number()) {
      plan_.commands.push_back(
          {"JSON.NUMINCRBY", key_, path_of_element(path_), json_text(restored)});
    } else if (plan_.shortfall.empty() && !is_same_json(restored, present) &&
               (path_.empty() ||
                may_have_built_on(restored, present, origin, is_set_by_path, was_placeholder))) {
      plan_.shortfall = fmt::format(
          "values such as {} stay as they were written later, which is right after JSON.SET but "
          "not after "
          "JSON.SET NX or a change of the value",
          quote_arg(path_of_element(path_)));
    }
  }

  // Whether the later writes might have kept a part of the restored value, had it been there.
  static bool may_have_built_on(const JsonValue& restored, const JsonValue& present,
                                const Origin& origin, bool is_set_by_path, bool was_placeholder) {
    // An index would have named another item.
    if (restored.type() == JsonType::kArray && present.type() == JsonType::kArray) return true;
    // An increment by a fraction and JSON.STRAPPEND set their values.
    if (is_set_by_path && !origin.is_skeleton)
      return was_placeholder &&
             (present.type() == JsonType::kDouble || present.type() == JsonType::kString);
    if (origin.value == nullptr) return true;
    // An empty value of a skeleton is left, or a number that began elsewhere than at 0 was incremented.
    return origin.is_skeleton && !is_set_by_path &&
           (is_empty_json(*origin.value) || !is_same_json(*origin.value, present));
  }

  void unite_members(const JsonValue& restored, const JsonValue& present, const Origin& origin) {
    static const JsonObject kNoMembers;
    const JsonObject& later = *present.as<JsonObject>();
    const bool has_origin = origin.value != nullptr && origin.value->type() == JsonType::kObject;
    const JsonObject& assigned = has_origin ? *origin.value->as<JsonObject>() : kNoMembers;
    MemberIndex later_index(later);
    MemberIndex assigned_index(assigned);
    const size_t path_bytes = path_.size();
    for (const JsonMember& member : *restored.as<JsonObject>()) {
      append_member_step(&path_, member.name);
      if (const std::optional<size_t> position = later_index.find(member.name)) {
        const std::optional<size_t> first = assigned_index.find(member.name);
        unite(member.value, later[*position].value,
              {first ? &assigned[*first].value : nullptr, origin.stamp, origin.is_skeleton});
      } else if (assignment_since(origin.stamp) == nullptr) {  // otherwise a client has deleted it
        plan_.commands.push_back(
            {"JSON.SET", key_, path_of_element(path_), json_text(member.value), "NX"});
      }
      path_.resize(path_bytes);
    }
  }

  // Each command inserts at the front, so the last items go first.
  void insert_items(const JsonArray& items) {
    constexpr size_t kItemsPerCommand = 10'000;
    for (size_t end = items.size(); end != 0;) {
      const size_t begin = end - std::min(end, kItemsPerCommand);
      RespCommand insert = {"JSON.ARRINSERT", key_, path_of_element(path_), "0"};
      for (size_t i = begin; i < end; ++i) insert.push_back(json_text(items[i]));
      plan_.commands.push_back(std::move(insert));
      end = begin;
    }
  }

  const std::string& key_;
  const KeyHistory& history_;
  std::string path_;  // of the value at hand, as in the names of elements
  ReplayPlan plan_;
};

// `present`: empty if the key is gone again.
ReplayPlan replay_document(const std::string& key, const std::string& restored,
                           const std::string& present, const KeyHistory& history) {
  if (present.empty()) return {{RespCommand{"JSON.SET", key, "$", restored, "NX"}}, false, {}};
  const Result<JsonValue> older = parse_json(restored);
  const Result<JsonValue> later = parse_json(present);
  if (!older.ok() || !later.ok())
    return refused_replay(std::string((older.ok() ? later : older).status().message()));
  return DocumentReplay(key, history).plan(*older, *later);
}

// Empty: there is no doubt.
std::string_view doubt_text(KeyHistory::Doubt doubt) {
  switch (doubt) {
    case KeyHistory::Doubt::kNone:
      break;
    case KeyHistory::Doubt::kChangedBeforeDeletion:
      return "it changed between the restored moment and its deletion";
    case KeyHistory::Doubt::kMayBeRestored:
      return "an earlier restore may have brought it back already";
    case KeyHistory::Doubt::kUnreadable:
      return "the later archive is damaged, or databases were swapped";
  }
  return {};
}

ReplayPlan replay_value(const std::string& key, const ValueContent& restored,
                        const ValueContent& present, const KeyHistory& history) {
  switch (restored.type) {
    case ValueShape::kString:
      return replay_string(key, restored.text, history);
    case ValueShape::kHash:
      return replay_hash(key, restored, elements_by_name(present), history);
    case ValueShape::kSet:
      return replay_set(key, restored);
    case ValueShape::kList:
      return replay_list(key, restored, history.first_push.value_or(ListEnd::kRight));
    case ValueShape::kSortedSet:
      return replay_sorted_set(key, restored, elements_by_name(present));
    case ValueShape::kJson:
      return replay_document(key, restored.text, present.text, history);
    case ValueShape::kStream:
      break;
  }
  return {{}, true, {}};
}

}  // namespace

bool is_restored_value(const ValueContent& restored, const ValueContent& present,
                       const KeyHistory& history) {
  const auto is_incremented = [](const auto& field) { return field.second.only_increments; };
  if (history.counter.only_increments || history.has_sums ||
      std::ranges::any_of(history.fields, is_incremented))
    return false;
  if (restored.type != present.type || restored.elements.size() != present.elements.size())
    return false;
  if (restored.elements.empty() || restored.type == ValueShape::kList)
    return encode_dump_value(restored) == encode_dump_value(present);
  const ElementsByName others = elements_by_name(present);
  return std::ranges::all_of(restored.elements, [&](const ValueElement& element) {
    const auto other = others.find(element.name);
    return other != others.end() && other->second->value == element.value &&
           other->second->score == element.score;
  });
}

ReplayPlan plan_replay(const std::string& key, const ValueContent& restored, uint64_t expires_at_ms,
                       const std::optional<ValueContent>& present, const KeyHistory& history) {
  if (history.doubt != KeyHistory::Doubt::kNone)
    return refused_replay(std::string(doubt_text(history.doubt)));
  if (history.kind == RowKind::kTombstone)
    return refused_replay("the archive doesn't have its later writes");
  if (type_of(history.kind).shape != restored.type || !restored.own_type.empty() ||
      (present && (present->type != restored.type || !present->own_type.empty())))
    return refused_replay("it has another type now");
  ReplayPlan plan = present ? replay_value(key, restored, *present, history)
                            : replay_value(key, restored, {}, history);
  if (plan.writes() && expires_at_ms != 0)
    plan.commands.push_back({"PEXPIREAT", key, std::to_string(expires_at_ms), "NX"});
  return plan;
}

std::optional<StreamContent> join_streams(StreamContent restored, const StreamContent& later) {
  if (!later.entries.empty() && later.entries.front().id <= restored.last_id) return std::nullopt;
  const EntryId last_entry = restored.entries.empty() ? EntryId() : restored.entries.back().id;
  for (const auto& [name, made] : later.groups) {
    const auto [at, is_new] = restored.groups.try_emplace(name, made);
    StreamContent::Group& group = at->second;
    if (group.last_id >= last_entry) group.last_id = std::max(group.last_id, made.last_id);
    group.entries_read = kUnknownReads;
    if (is_new) continue;
    for (const auto& [consumer, seen_ms] : made.consumers) group.consumers[consumer] = seen_ms;
    group.pending.insert(made.pending.begin(), made.pending.end());
  }
  restored.entries.insert(restored.entries.end(), later.entries.begin(), later.entries.end());
  restored.last_id = std::max(restored.last_id, later.last_id);
  restored.max_deleted_id = std::max(restored.max_deleted_id, later.max_deleted_id);
  restored.entries_added += later.entries_added;
  if (later.deduplication) {
    restored.deduplication = later.deduplication;
    restored.messages = later.messages;
  }
  return restored;
}

}  // namespace syntropy
