#include "tools/cli/backup/undo/value_replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>

#include "server/protocol/rdb/rdb_value.h"
#include "server/protocol/resp/quoting.h"
#include "storage/base/slot.h"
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
      return refused_replay("it is a JSON document that was written since");
    case ValueShape::kStream:
      break;
  }
  return {{}, true, {}};
}

}  // namespace

bool is_restored_value(const ValueContent& restored, const ValueContent& present,
                       const KeyHistory& history) {
  const auto is_incremented = [](const auto& field) { return field.second.only_increments; };
  if (history.counter.only_increments || std::ranges::any_of(history.fields, is_incremented))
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
