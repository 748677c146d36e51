// The JSON commands that set or delete values of any type.

#include <algorithm>
#include <utility>
#include <vector>

#include "server/commands/common/arguments.h"
#include "server/commands/common/key_events.h"
#include "server/commands/json/document_query.h"
#include "storage/json/json_floats.h"

namespace syntropy {
namespace {

constexpr JsonEdit kSetEdit{JsonEdit::Kind::kSet};

enum class Condition : uint8_t { kAlways, kIfAbsent, kIfPresent };
/// kFailed: an error was replied.
enum class Outcome : uint8_t { kWritten, kSkipped, kFailed };

struct FloatFormatName {
  std::string_view option;  // behind FPHA
  std::string_view in_errors;
  FloatFormat format;
};

constexpr FloatFormatName kFloatFormatNames[] = {{"fp16", "F16", FloatFormat::kHalf},
                                                 {"bf16", "BF16", FloatFormat::kBrainFloat},
                                                 {"fp32", "F32", FloatFormat::kFloat},
                                                 {"fp64", "F64", FloatFormat::kDouble}};

struct JsonSetOptions {
  Condition condition = Condition::kAlways;
  const FloatFormatName* floats = nullptr;  // null: numbers keep their digits
};

Outcome fail_with(Call& call, std::string_view error) {
  call.reply.error(error);
  return Outcome::kFailed;
}

void reply_outcome(Call& call, Outcome outcome) {
  if (outcome == Outcome::kWritten) call.reply.ok();
  if (outcome == Outcome::kSkipped) call.reply.null();
}

// For an absent key.
Outcome put_root(Call& call, std::string_view key, const DocumentQuery& query,
                 const JsonValue& root) {
  if (!query.path().is_root())
    return fail_with(call, "ERR new objects must be created at the root");
  put_document(call.tick, call.db(), key, root, 0);
  notify(call, kModuleEvent, call.spec.name, key);
  return Outcome::kWritten;
}

// For a path that selects nothing. Only its last member may be missing.
Outcome add_member(Call& call, DocumentQuery& query, JsonValue value) {
  const std::span<const JsonSegment> path = query.path().segments;
  if (!is_singular(path)) return fail_with(call, "ERR wrong static path");
  if (path.back().is_only(JsonSelector::Kind::kIndex))
    return fail_with(call, "ERR array index out of range");
  std::string name = path.back().selectors.front().name;
  if (!query.select_parents()) return Outcome::kFailed;
  auto* const parent =
      query.matches().empty() ? nullptr : query.matches().front()->as<JsonObject>();
  if (parent == nullptr) return Outcome::kSkipped;
  parent->push_back({std::move(name), {}});
  const bool is_added = query.edit({&parent->back().value}, [&](size_t, JsonValue& member) {
    member = std::move(value);
    return kSetEdit;
  });
  return is_added ? Outcome::kWritten : Outcome::kFailed;
}

// `args`: key, path and text.
Outcome set_value(Call& call, std::span<const std::string_view> args,
                  const JsonSetOptions& options) {
  const RequestBudget::Frame frame(RequestBudget::current());
  DocumentQuery query(call, args[0]);
  if (!query.open(args[1])) return Outcome::kFailed;
  std::optional<JsonValue> value = json_argument(call, args[2]);
  if (!value) return Outcome::kFailed;
  if (options.floats != nullptr && !round_arrays(options.floats->format, &*value))
    return fail_with(call, "ERR value out of range for " + std::string(options.floats->in_errors));
  const bool is_whole = !query.exists() || query.path().is_root();
  if (!is_whole && !query.select()) return Outcome::kFailed;
  const bool is_present = is_whole ? query.exists() : !query.matches().empty();
  if (options.condition == (is_present ? Condition::kIfAbsent : Condition::kIfPresent))
    return Outcome::kSkipped;
  if (!query.exists()) return put_root(call, args[0], query, *value);
  if (!is_present) return add_member(call, query, *std::move(value));
  if (is_whole) return query.replace(*value) ? Outcome::kWritten : Outcome::kFailed;
  const JsonMatches targets = query.reader().outermost(query.matches());
  const auto assign = [&](size_t, JsonValue& target) {
    target = targets.size() == 1 ? *std::move(value) : *value;
    return kSetEdit;
  };
  const bool is_set = (targets.size() == 1 || query.may_copy(*value, targets.size())) &&
                      query.edit(targets, assign);
  return is_set ? Outcome::kWritten : Outcome::kFailed;
}

// The word behind FORMAT. RedisJSON reads JSON text for both of the words that are taken.
bool check_input_format(Call& call, std::string_view word) {
  if (equals_ignoring_case(word, "json") || equals_ignoring_case(word, "string")) return true;
  call.reply.error(equals_ignoring_case(word, "bson")
                       ? "ERR FORMAT BSON is not supported: send the value as JSON text"
                       : "ERR wrong format");
  return false;
}

std::optional<JsonSetOptions> parse_json_set_options(Call& call) {
  JsonSetOptions options;
  for (size_t i = 4; i < call.argc(); ++i) {
    const auto is = [&](std::string_view word) { return equals_ignoring_case(call.args[i], word); };
    const bool has_next = i + 1 < call.argc();
    if ((is("nx") || is("xx")) && options.condition == Condition::kAlways) {
      options.condition = is("nx") ? Condition::kIfAbsent : Condition::kIfPresent;
    } else if (is("format") && has_next) {
      if (!check_input_format(call, call.args[++i])) return std::nullopt;
    } else if (is("fpha") && has_next) {
      ++i;
      options.floats = std::ranges::find_if(kFloatFormatNames, is, &FloatFormatName::option);
      if (options.floats == std::end(kFloatFormatNames))
        return refuse(call, "ERR invalid FPHA type");
    } else {
      reply_syntax_error(call);
      return std::nullopt;
    }
  }
  return options;
}

void json_set_command(Call& call) {
  if (const std::optional<JsonSetOptions> options = parse_json_set_options(call))
    reply_outcome(call, set_value(call, call.args.subspan(1, 3), *options));
}

// As in RedisJSON, a path without a place is passed over, and the reply is then null.
void json_mset_command(Call& call) {
  if ((call.argc() - 1) % 3 != 0) return reply_wrong_arity(call);
  const Tick::Savepoint before = call.tick.savepoint();
  Outcome of_all = Outcome::kWritten;
  for (size_t i = 1; i < call.argc(); i += 3) {
    // The budget has got back the memory of the key before, so its rows must go too.
    call.tick.next_in_command();
    const Outcome outcome = set_value(call, call.args.subspan(i, 3), {});
    if (outcome == Outcome::kFailed) return call.tick.rollback_to(before);
    if (outcome == Outcome::kSkipped) of_all = outcome;
  }
  reply_outcome(call, of_all);
}

// A merge patch (RFC 7396), as the sets and deletions that it amounts to.
class MergePlan {
 public:
  /// Gives objects a member of JsonType::kNone for each one that the patch adds.
  void add(JsonValue& target, const JsonValue& patch) {
    auto* const object = target.as<JsonObject>();
    const auto* const changes = patch.as<JsonObject>();
    if (object == nullptr || changes == nullptr) return add_step(target, &patch);
    // All places are known before the object grows, and it has grown before any pointer into it is taken.
    std::vector<std::optional<size_t>> places;
    MemberIndex index(*object);
    for (const JsonMember& change : *changes) places.push_back(index.find(change.name));
    for (size_t i = 0; i < changes->size(); ++i) {
      if (places[i] || is_deletion((*changes)[i].value)) continue;
      places[i] = object->size();
      object->push_back({(*changes)[i].name, {}});
    }
    for (size_t i = 0; i < changes->size(); ++i) {
      if (!places[i]) continue;
      JsonValue& member = (*object)[*places[i]].value;
      const JsonValue& change = (*changes)[i].value;
      is_deletion(change) ? add_step(member, nullptr) : add(member, change);
    }
  }

  const JsonMatches& targets() const { return targets_; }
  /// The new value of that target.
  JsonValue value_of(size_t number) const {
    return patches_[number] == nullptr ? JsonValue() : without_deletions(*patches_[number]);
  }

 private:
  static bool is_deletion(const JsonValue& change) { return change.type() == JsonType::kNull; }

  static JsonValue without_deletions(const JsonValue& patch) {
    const auto* const changes = patch.as<JsonObject>();
    if (changes == nullptr) return patch;
    JsonObject object;
    for (const JsonMember& change : *changes) {
      if (!is_deletion(change.value))
        object.push_back({change.name, without_deletions(change.value)});
    }
    return {std::move(object)};
  }

  void add_step(JsonValue& target, const JsonValue* patch) {
    targets_.push_back(&target);
    patches_.push_back(patch);
  }

  JsonMatches targets_;
  std::vector<const JsonValue*> patches_;  // null: the target is deleted
};

void drop_absent_descendants(JsonValue& value) {
  drop_absent_children(&value);
  for_each_child(value, drop_absent_descendants);
}

// For matches that lie within each other. RedisJSON patches the inner ones first. `sorted`: by address.
void merge_in_place(JsonValue& value, const JsonMatches& sorted, const JsonValue& patch) {
  for_each_child(value, [&](JsonValue& child) { merge_in_place(child, sorted, patch); });
  if (!std::ranges::binary_search(sorted, &value)) return;
  // A patch can reach into other matches, so the plans can pass over one object many times.
  if (!afford_copies(value, 1)) return;
  MergePlan plan;
  plan.add(value, patch);
  for (size_t i = 0; i < plan.targets().size(); ++i) *plan.targets()[i] = plan.value_of(i);
  drop_absent_descendants(value);
}

void merge_nested(Call& call, DocumentQuery& query, const JsonMatches& outermost,
                  const JsonValue& patch) {
  JsonMatches sorted = query.matches();
  std::ranges::sort(sorted);
  const bool is_merged = query.edit(outermost, [&](size_t, JsonValue& target) {
    merge_in_place(target, sorted, patch);
    return kSetEdit;
  });
  if (is_merged) call.reply.ok();
}

size_t count_distinct(JsonMatches matches) {
  std::ranges::sort(matches);
  return matches.size() - std::ranges::unique(matches).size();
}

void json_merge_command(Call& call) {
  for (size_t i = 4; i < call.argc(); i += 2) {
    if (i + 1 == call.argc() || !equals_ignoring_case(call.args[i], "format"))
      return reply_syntax_error(call);
    if (!check_input_format(call, call.args[i + 1])) return;
  }
  DocumentQuery query(call, call.args[1]);
  if (!query.open(call.args[2])) return;
  std::optional<JsonValue> patch = json_argument(call, call.args[3]);
  if (!patch) return;
  if (!query.exists()) return reply_outcome(call, put_root(call, call.args[1], query, *patch));
  if (!query.select()) return;
  if (query.matches().empty())
    return reply_outcome(call, add_member(call, query, *std::move(patch)));
  const JsonMatches targets = query.reader().outermost(query.matches());
  const size_t distinct = count_distinct(query.matches());
  // A plan takes about as much memory as a copy of the patch.
  if (!query.may_copy(*patch, 2 * distinct)) return;
  if (distinct > targets.size()) return merge_nested(call, query, targets, *patch);
  MergePlan plan;
  for (JsonValue* const target : targets) {
    query.reader().read_patched_members(*target, *patch);
    plan.add(*target, *patch);
  }
  const bool is_merged = query.edit(plan.targets(), [&](size_t number, JsonValue& target) {
    target = plan.value_of(number);
    return kSetEdit;
  });
  if (is_merged) call.reply.ok();
}

void json_del_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  DocumentQuery query(call, call.args[1], "json.del");
  if (!query.open(path_or_root(call, 2))) return;
  if (!query.exists()) return call.reply.integer(0);
  const auto erase_key = [&](size_t deleted) {
    call.tick.erase(call.db(), call.args[1]);
    notify(call, kModuleEvent, "json.del");
    reply_count(call, deleted);
  };
  if (query.path().is_root()) return erase_key(1);
  if (!query.select()) return;
  const JsonMatches targets = query.reader().outermost(query.matches());
  if (query.reader().are_all_children_of_root(targets)) return erase_key(targets.size());
  const auto remove = [](size_t, JsonValue& target) {
    target = {};
    return kSetEdit;
  };
  if (query.edit(targets, remove)) reply_count(call, targets.size());
}

// JsonType::kNone: the value is already so, or is of a type that is not cleared.
JsonValue cleared_value(DocumentQuery& query, const JsonValue& value) {
  if (value.is_number()) return json_number(value) != 0 ? JsonValue{int64_t{0}} : JsonValue();
  if (query.reader().size_of(value) == 0) return {};
  return value.type() == JsonType::kArray ? JsonValue{JsonArray()} : JsonValue{JsonObject()};
}

void json_clear_command(Call& call) {
  if (call.argc() > 3) return reply_wrong_arity(call);
  DocumentQuery query(call, call.args[1]);
  if (!query.open_and_select(path_or_root(call, 2))) return;
  JsonMatches targets = query.reader().outermost(query.matches());
  std::erase_if(targets,
                [&](const JsonValue* target) { return cleared_value(query, *target).is_none(); });
  const auto clear = [&](size_t, JsonValue& target) {
    target = cleared_value(query, target);
    return kSetEdit;
  };
  if (query.edit(targets, clear)) reply_count(call, targets.size());
}

constexpr CommandSpec json_mset_spec() {
  CommandSpec spec =
      json_spec("json.mset", -4, kWrite | kDenyOom, json_mset_command,
                "key path value [key path value ...]", "Sets values of several documents at once.");
  spec.keys.last = -1;
  spec.keys.step = 3;
  return spec;
}

constexpr CommandSpec kJsonWriteSpecs[] = {
    json_spec("json.set", -4, kWrite | kDenyOom, json_set_command,
              "key path value [NX|XX] [FPHA <BF16|FP16|FP32|FP64>] [FORMAT <STRING|JSON>]",
              "Sets the values at a path, adds a member, or makes a document."),
    json_mset_spec(),
    json_spec("json.merge", -4, kWrite | kDenyOom, json_merge_command,
              "key path value [FORMAT <STRING|JSON>]",
              "Applies a merge patch to the values at a path."),
    json_spec("json.del", -2, kWrite, json_del_command, "key [path]",
              "Deletes the values at a path, and the key if the document is then empty."),
    json_spec("json.forget", -2, kWrite, json_del_command, "key [path]",
              "Deletes the values at a path, as JSON.DEL does."),
    json_spec("json.clear", -2, kWrite, json_clear_command, "key [path]",
              "Empties the arrays and objects at a path, and sets the numbers there to 0."),
};

}  // namespace

std::span<const CommandSpec> json_write_commands() { return kJsonWriteSpecs; }

}  // namespace syntropy
