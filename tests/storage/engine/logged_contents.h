// What the tests of the LoggedEngine write into it, and find in it.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "storage/engine/commit_log.h"
#include "storage/row/part_records.h"
#include "tests/support/engine_helpers.h"

namespace syntropy::testing {

using Contents = std::map<std::string, std::string>;

inline constexpr char kPage[] = {kPartPagePrefix, '\0'};

inline std::string repeats(size_t bytes) { return std::string(bytes, 'r'); }

inline Contents contents_of(Engine& engine, const EngineSnapshot* snapshot = nullptr) {
  Contents contents;
  for (auto& [key, value] : scan(engine, {}, {}, snapshot)) {
    EXPECT_TRUE(contents.empty() || contents.rbegin()->first < key);
    if (!is_engine_record(key)) contents[key] = value;
  }
  return contents;
}

}  // namespace syntropy::testing
