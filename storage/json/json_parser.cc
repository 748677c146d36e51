#include "storage/json/json_parser.h"

#include <simdjson.h>

#include <algorithm>
#include <new>
#include <utility>

#include "storage/base/request_budget.h"
#include "storage/json/json_syntax.h"

namespace syntropy {
namespace {

namespace dom = simdjson::dom;

// A parser takes up to fourteen times the size of its longest text, and keeps that memory.
constexpr size_t kMaxKeptTextBytes = size_t{256} << 10;

// Each function returns false if the budget is exceeded, or if the value has more than `room` levels.
class TreeBuilder {
 public:
  bool build_root(dom::element element, JsonValue* value) {
    return build(element, kMaxJsonNesting, value);
  }

 private:
  // simdjson stops counting at 2^24 - 1.
  template <class Container>
  static size_t count_children(Container children) {
    constexpr size_t kSaturated = 0xFFFFFF;
    if (children.size() < kSaturated) return children.size();
    size_t count = 0;
    for (auto child = children.begin(); child != children.end(); ++child) ++count;
    return count;
  }

  template <class Child>
  bool reserve(size_t count, std::vector<Child>* children) {
    if (!budget_.take_steps(count) ||
        !budget_.take_bytes(json_container_memory(count, sizeof(Child)))) {
      return false;
    }
    children->reserve(count);
    return true;
  }

  bool build_array(dom::array items, size_t room, JsonArray* array) {
    if (!reserve(count_children(items), array)) return false;
    for (const dom::element item : items) {
      if (!build(item, room, &array->emplace_back())) return false;
    }
    return true;
  }

  bool build_object(dom::object members, size_t room, JsonObject* object) {
    if (!reserve(count_children(members), object)) return false;
    for (const dom::key_value_pair member : members) {
      if (!budget_.take_steps(1) || !budget_.take_bytes(json_string_memory(member.key)))
        return false;
      object->push_back({std::string(member.key), {}});
      if (!build(member.value, room, &object->back().value)) return false;
    }
    merge_equal_names(object);
    return true;
  }

  bool build(dom::element element, size_t room, JsonValue* value) {
    auto& content = value->content;
    if (element.is_string()) {
      const std::string_view text = element.get_string().value_unsafe();
      if (!budget_.take_bytes(json_string_memory(text))) return false;
      content.emplace<std::string>(text);
    } else if (element.is_array()) {
      return room > 0 && build_array(element.get_array().value_unsafe(), room - 1,
                                     &content.emplace<JsonArray>());
    } else if (element.is_object()) {
      return room > 0 && build_object(element.get_object().value_unsafe(), room - 1,
                                      &content.emplace<JsonObject>());
    } else if (element.is_int64()) {
      content = element.get_int64().value_unsafe();
    } else if (element.is_uint64()) {
      content = element.get_uint64().value_unsafe();
    } else if (element.is_double()) {
      content = element.get_double().value_unsafe();
    } else if (element.is_bool()) {
      content = element.get_bool().value_unsafe();
    } else {
      content = nullptr;
    }
    return true;
  }

  RequestBudget& budget_ = RequestBudget::current();
};

// At least the number of values and names in the text.
uint64_t count_json_tokens(std::string_view text) {
  uint64_t tokens = 1;
  bool is_in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      is_in_string = !is_in_string;
    } else if (is_in_string) {
      if (c == '\\') ++i;
    } else if (c == ',' || c == ':' || c == '[' || c == '{' || c == ']' || c == '}') {
      ++tokens;
    }
  }
  return tokens;
}

// simdjson reserves addresses for the worst case, and touches few of them. Under `ulimit -v`, that reserve
// may leave none for the tree or for other threads, where a failed allocation ends the process.
bool has_addresses_for(std::string_view text, uint64_t tokens) {
  constexpr size_t kReservedPerByte = 15;
  constexpr size_t kHeadroomBytes = size_t{128} << 20;
  constexpr size_t kHarmlessTextBytes = size_t{4} << 20;
  if (text.size() <= kHarmlessTextBytes) return true;
  const size_t tree = text.size() + (tokens * sizeof(JsonValue));
  void* const trial =
      ::operator new((kReservedPerByte * text.size()) + tree + kHeadroomBytes, std::nothrow);
  const bool is_granted = trial != nullptr;
  ::operator delete(trial);
  return is_granted;
}

// Pays for a run of simdjson. `memory` holds its buffers: a copy of the text, the strings, and the tape.
bool afford_simdjson(std::string_view text, bool builds_all, RequestBudget::Hold* memory) {
  constexpr uint64_t kTextBytesPerStep = 32;
  constexpr uint64_t kTapeBytesPerToken = 24;
  RequestBudget& budget = *memory->budget();
  if (!budget.take_steps(2 + (text.size() / kTextBytesPerStep))) return false;
  if (text.size() <= kMaxKeptTextBytes) return true;
  const uint64_t tokens = count_json_tokens(text);
  allow_for_json_tree(text, tokens);
  const uint64_t buffers = (2 * text.size()) + (kTapeBytesPerToken * tokens);
  // If the tree won't fit, the refusal comes before the buffers are filled.
  const uint64_t least_tree = builds_all ? tokens / 2 * sizeof(JsonValue) : 0;
  if (!budget.take_steps(tokens / 4) || !memory->resize(buffers + least_tree)) return false;
  memory->resize(buffers);
  if (has_addresses_for(text, tokens)) return true;
  // The text is not at fault, so the request must fail as one that has too little memory.
  budget.take_bytes(RequestBudget::kUnlimited);
  return false;
}

// False: the budget is exceeded, simdjson refuses the text, or `use` has returned false.
template <class Use>
bool with_simdjson(std::string_view text, bool builds_all, const Use& use) {
  RequestBudget::Hold memory(&RequestBudget::current());
  if (text.empty() || !afford_simdjson(text, builds_all, &memory)) return false;
  thread_local dom::parser kept;
  dom::parser own;
  dom::parser& parser = text.size() <= kMaxKeptTextBytes ? kept : own;
  dom::element root;
  return parser.parse(text.data(), text.size()).get(root) == simdjson::SUCCESS && use(root);
}

// The syntax checker finds the error, or widens the integers that simdjson has refused.
template <class Use>
Status parse_and_use(std::string_view text, bool builds_all, const Use& use) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  if (with_simdjson(text, builds_all, use)) return {};
  const Result<std::string> widened = check_json_syntax(text);
  if (!widened.ok()) return widened.status();
  if (with_simdjson(*widened, builds_all, use)) return {};
  if (RequestBudget::current().is_exceeded()) return RequestBudget::current().status();
  return Status::invalid_argument("the JSON text is too large to parse, or one of its numbers is");
}

}  // namespace

Result<JsonValue> parse_json(std::string_view text) {
  JsonValue value;
  const Status parsed = parse_and_use(text, /*builds_all=*/true, [&](dom::element root) {
    return TreeBuilder().build_root(root, &value);
  });
  if (!parsed.ok()) return parsed;
  return value;
}

Status check_json(std::string_view text) {
  // simdjson is many times faster, but may need fourteen times the memory.
  constexpr size_t kMaxQuickBytes = size_t{4} << 20;
  const RequestBudget::Frame frame(RequestBudget::current());
  if (text.size() > kMaxQuickBytes) return check_json_syntax(text).status();
  return parse_and_use(text, /*builds_all=*/false, [](dom::element) { return true; });
}

void allow_for_json_tree(std::string_view encoded, uint64_t values) {
  if (encoded.size() <= kMaxKeptTextBytes) return;
  // A value takes about 80 bytes: in the tree, on simdjson's tape, and in the text that is written.
  constexpr uint64_t kInputPerValue = 80 / RequestBudget::kBytesPerInputByte;
  constexpr uint64_t kMaxFactor = 3;
  const uint64_t size = encoded.size();
  RequestBudget::current().add_stored_input(
      std::hash<std::string_view>()(encoded),
      std::min(size + (kInputPerValue * values), kMaxFactor * size));
}

bool is_utf8(std::string_view text) { return simdjson::validate_utf8(text.data(), text.size()); }

}  // namespace syntropy
