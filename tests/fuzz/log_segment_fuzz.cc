// Segments of the write-ahead log, as a start reads them, and the patches in them.
//
// Properties: replay never reads past the end, and gives a table or an error; a patch between any two
// values gives the second one; compressed changes come back as they were; a patch chain that a start
// accepts can be applied to its base.

#include <xxhash.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/engine/logged/log_replay.h"
#include "storage/engine/wal/patch_chain.h"
#include "tests/fuzz/check.h"
#include "tests/support/apply_patch.h"
#include "tests/support/memory_segments.h"

namespace syntropy {
namespace {

// A mutation never passes the checksums, so the input also becomes the body of an intact commit.
std::string commit_around(std::string_view body) {
  std::string fields;
  for (const uint64_t field : {uint64_t{body.size()}, uint64_t{1}, uint64_t{0},
                               uint64_t{XXH3_64bits(body.data(), body.size())}}) {
    put_fixed64_le(&fields, field);
  }
  std::string commit = {CommitHeader::kFirstByte, '\0'};
  put_fixed32_le(&commit, static_cast<uint32_t>(XXH3_64bits_withSeed(fields.data(), fields.size(),
                                                                     uint64_t{1} << 40)));
  return commit + fields + std::string(body);
}

Result<ReplayedLog> replay_segment(const std::string& bytes) {
  testing::MemorySegments files;
  SYNTROPY_CHECK((*files.create(1))->append(bytes).ok());
  return replay_log(files, {.first_segment = 1, .last_segment = 1}, ReplayScope::kPrefix);
}

void check_replay(std::string_view input) {
  (void)replay_segment(std::string(input));
  const Result<ReplayedLog> replayed = replay_segment(commit_around(input) + std::string(input));
  if (!replayed.ok()) {
    SYNTROPY_CHECK(replayed.status().is(StatusCode::kCorruption));
    return;
  }
  std::string room;
  const std::optional<std::string_view> changes = changes_of_body(input, &room);
  SYNTROPY_CHECK(changes && replayed->sequence >= 1);
  SYNTROPY_CHECK(replayed->table->entries() <= changes->size() + input.size());
}

void check_compression(std::string_view value) {
  constexpr size_t kCopies = 20;
  CommitBuilder builder;
  builder.begin(kCopies, kCopies * value.size());
  for (size_t i = 0; i < kCopies; ++i) builder.put(0, value.substr(i % (value.size() + 1)));
  const auto body = [&] {
    return builder.finish({.sequence = 1}, {}).substr(CommitHeader::kBytes);
  };
  const std::string plain(body());
  builder.compress();
  std::string room;
  SYNTROPY_CHECK(body().size() <= plain.size() && changes_of_body(body(), &room) == plain);
}

void check_patch(std::string_view before, std::string_view after) {
  std::vector<char> room(after.size());
  const auto patch = write_patch(before, after, PatchSearch::kThorough, room.data());
  if (!patch) return;
  ByteReader reader({room.data(), patch->bytes});
  std::string value(before);
  SYNTROPY_CHECK(testing::apply_patch(&reader, &value) && reader.at_end() && value == after);
}

// A mutation never finds a base's checksum, so the steps follow the head of a true run.
void check_chain(std::string_view base, std::string_view steps) {
  std::string chain;
  begin_chain_run(base, &chain);
  chain += steps;
  std::string value(base);
  SYNTROPY_CHECK(!is_well_formed_chain(chain) || apply_chain(chain, &value));
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  syntropy::check_replay(input);
  syntropy::check_compression(input);
  syntropy::check_patch(input.substr(0, size / 2), input.substr(size / 2));
  syntropy::check_chain(input.substr(0, size / 2), input.substr(size / 2));
  (void)syntropy::decode_checkpoint(input);
  return 0;
}
