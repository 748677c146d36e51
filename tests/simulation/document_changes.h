// What the clients of simulations do to a JSON document in database 0. The tick has begun to write.
//
// Thread safety: none.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "storage/base/random.h"
#include "storage/json/json_parser.h"
#include "storage/types/json/document_editor.h"

namespace syntropy::testing {

/// Unset: the key has no document.
std::optional<JsonValue> read_document(Tick& tick, const std::string& key);

// These make what is missing, as a member of the root. None of them replaces what another node has made.
void set_member(Tick& tick, const std::string& key, const std::string& name, JsonValue value);
void append_item(Tick& tick, const std::string& key, const std::string& name, JsonValue item);
void add_to_member(Tick& tick, const std::string& key, const std::string& name, int64_t delta);

/// These change what a valid JSONPath selects. A value of JsonType::kNone deletes it.
void set_at_path(Tick& tick, const std::string& key, std::string_view path, const JsonValue& value);
/// Adds the number to an integer, or inserts it into an array at `index`; unset: at its end.
void grow_at_path(Tick& tick, const std::string& key, std::string_view path, int64_t number,
                  std::optional<uint64_t> index = {});

/// Sets, deletes, inserts, pops, trims or increments somewhere in the document, or makes one. Returns what is wrong:
/// whatever was merged before, the document must then be what the same change makes of a plain tree.
std::string change_document_at_random(Tick& tick, const std::string& key, Random& random);

}  // namespace syntropy::testing
