// Segments of the write-ahead log, as a start reads them, and the patches in them.
//
// Properties: a start never reads past the end, and opens the store or names the damage, also for the log of an
// earlier version; a reader sees what a start finds; a patch between any two values gives the second one;
// compressed changes come back as they were; a patch chain that a start accepts can be applied to its base.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/engine/logged/logged_engine.h"
#include "storage/engine/logged/migrate/old_log.h"
#include "storage/engine/own/migrate/stored_own_records.h"
#include "storage/engine/own/own_format.h"
#include "storage/engine/wal/logged_changes.h"
#include "storage/engine/wal/patch_chain.h"
#include "storage/row/local_keys.h"
#include "tests/fuzz/check.h"
#include "tests/fuzz/stored_records.h"
#include "tests/support/apply_patch.h"
#include "tests/support/commit_bytes.h"
#include "tests/support/memory_engine.h"
#include "tests/support/memory_segments.h"

namespace syntropy {
namespace {

constexpr uint64_t kFile = 1;

// How many commits with changes a start finds in the segment. nullopt: it refuses the store.
std::optional<uint64_t> start_on(const std::string& checkpoint, const std::string& segment) {
  const auto tables = std::make_shared<MemoryEngine>();
  tables->assign({{checkpoint_record_key(), checkpoint}});
  const auto files = std::make_shared<testing::MemorySegments>();
  SYNTROPY_CHECK((*files->create(kFile))->append(segment).ok());

  Result<std::unique_ptr<LoggedEngine>> engine = LoggedEngine::open_read_only(tables, files);
  SYNTROPY_CHECK(engine.ok() || engine.status().is(StatusCode::kCorruption));
  SYNTROPY_CHECK(files->bytes(kFile) == segment && tables->writes() == 0);
  if (!engine.ok()) return std::nullopt;
  StoredRecords seen = stored_records(**engine);
  const Result<OwnImage> own = read_stored_own_records(**engine);
  SYNTROPY_CHECK(own.ok());

  engine = LoggedEngine::open(tables, files, {.background = false});
  SYNTROPY_CHECK(engine.ok() || engine.status().is(StatusCode::kCorruption));
  if (!engine.ok()) return std::nullopt;
  // The store has no file of own records yet, so the start moves these there.
  for (const auto& [name, value] : own->records) {
    const Result<std::optional<std::string>> moved = (*engine)->get_own(name);
    SYNTROPY_CHECK(moved.ok() && *moved == value && seen.erase(meta_key(name)) == 1);
  }
  SYNTROPY_CHECK(stored_records(**engine) == seen);
  return (*engine)->survey().commits;
}

// A mutation never passes the checksums, so the input also becomes the changes of an intact commit.
void check_start(std::string_view input) {
  const LogCheckpoint checkpoint{.first_file = kFile, .last_file = kFile};
  (void)start_on(encode_checkpoint(checkpoint), std::string(input));

  std::string segment = testing::first_commit_bytes(testing::lineage_of('a'), 0, {kFile, 0});
  segment += testing::commit_bytes({.offset = segment.size()}, input, {}, {kFile, segment.size()});
  const std::string old_segment = testing::OldCommit{.changes = input}.bytes_at({kFile, 0});
  const bool is_well_formed = LoggedChanges().decode(input);
  for (const std::optional<uint64_t> commits :
       {start_on(encode_checkpoint(checkpoint), segment + std::string(input)),
        start_on(encode_old_checkpoint(checkpoint), old_segment + std::string(input))}) {
    SYNTROPY_CHECK(!commits || (is_well_formed && (*commits != 0 || input.empty())));
  }
}

void check_compression(std::string_view value) {
  constexpr size_t kCopies = 20;
  CommitBuilder builder;
  builder.begin(kCopies, kCopies * value.size());
  for (size_t i = 0; i < kCopies; ++i) builder.put(0, value.substr(i % (value.size() + 1)));
  const auto body = [&] { return builder.finish({}, {}, {}).substr(CommitHeader::kBytes); };
  const std::string plain(body());
  builder.compress();
  std::string room;
  SYNTROPY_CHECK(body().size() <= plain.size() && uncompressed_changes(body(), &room) == plain);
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
  syntropy::check_start(input);
  syntropy::check_compression(input);
  syntropy::check_patch(input.substr(0, size / 2), input.substr(size / 2));
  syntropy::check_chain(input.substr(0, size / 2), input.substr(size / 2));
  (void)syntropy::decode_checkpoint(input);
  (void)syntropy::decode_synced_mark(input);
  (void)syntropy::decode_own_file(input);
  (void)syntropy::decode_own_mark(input);
  return 0;
}
