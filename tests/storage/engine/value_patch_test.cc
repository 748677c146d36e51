#include "storage/engine/wal/value_patch.h"

#include <gtest/gtest.h>

#include "storage/base/random.h"
#include "tests/support/apply_patch.h"
#include "tests/support/soak.h"

namespace syntropy {
namespace {

std::string patch_noise(Random& random, size_t bytes, uint64_t letters = 256) {
  std::string text(bytes, '\0');
  for (char& letter : text) letter = static_cast<char>(random.below(letters));
  return text;
}

// The patch, which has been seen to give `after`; nullopt if there is none.
std::optional<std::string> checked_patch(const std::string& before, const std::string& after,
                                         PatchSearch search) {
  std::vector<char> room(after.size());
  const std::optional<WrittenPatch> written = write_patch(before, after, search, room.data());
  if (!written) return std::nullopt;
  EXPECT_LT(written->bytes, after.size());
  const std::string patch(room.data(), written->bytes);
  ByteReader reader(patch);
  std::string value = before;
  EXPECT_TRUE(testing::apply_patch(&reader, &value));
  EXPECT_TRUE(reader.at_end());
  EXPECT_EQ(value, after);
  return patch;
}

TEST(ValuePatch, HasItsCheckVector) {
  EXPECT_EQ(checked_patch("0123456789abcdefghij", "0123456789XYcdefghij", PatchSearch::kQuick),
            "\x0A\x09XY");
}

TEST(ValuePatch, GivesTheNewValueAfterRandomEdits) {
  SeededRandom random(1);
  for (uint64_t round = 0; round < testing::soak_rounds(20'000); ++round) {
    const uint64_t letters = random.one_in(2) ? 2 : 256;
    const std::string before = patch_noise(random, random.below(1U << random.below(12)), letters);
    std::string after = before;
    for (uint64_t edits = random.below(5); edits > 0; --edits) {
      const size_t dropped = random.below(70);
      after.replace(random.below(after.size() + 1), dropped,
                    patch_noise(random, random.one_in(2) ? dropped : random.below(70), letters));
    }
    checked_patch(before, after, random.one_in(2) ? PatchSearch::kQuick : PatchSearch::kThorough);
  }
}

TEST(ValuePatch, CostsWhatHasChanged) {
  SeededRandom random(2);
  const std::string before = patch_noise(random, 13'000);
  std::string inserted = before;
  inserted.replace(2, 8, patch_noise(random, 8));
  inserted.insert(7000, patch_noise(random, 100));
  EXPECT_LE(checked_patch(before, inserted, PatchSearch::kQuick).value().size(), 116U);

  // A queue: the first element has left, and a last one has come.
  const std::string moved = before.substr(0, 30) + before.substr(160) + patch_noise(random, 130);
  EXPECT_LE(checked_patch(before, moved, PatchSearch::kThorough).value().size(), 145U);
}

TEST(ValuePatch, ValuesWithNothingInCommonHaveNone) {
  SeededRandom random(3);
  EXPECT_FALSE(
      checked_patch(patch_noise(random, 999), patch_noise(random, 999), PatchSearch::kThorough));
  EXPECT_FALSE(checked_patch("a", "", PatchSearch::kQuick));
}

TEST(ValuePatch, PatchThatDoesNotFitTheValueIsRefused) {
  for (const std::string patch : {"\x05\x05X", "\x03\x09XY", "\x01\x03\x04", "\x01\x04X", "\x01"}) {
    ByteReader reader(patch);
    std::string value = "abcd";
    EXPECT_FALSE(testing::apply_patch(&reader, &value)) << ::testing::PrintToString(patch);
  }
}

}  // namespace
}  // namespace syntropy
