// What a follower does with the commits that a peer sends (CommitLog::append()).
//
// A mutation never passes the checksums. So the input is a script, of which the target makes intact commits:
//
//   script := (how:u8 bytes:u8 changes)*
//
// Properties: a refusal has one of the two codes, and changes neither the disk nor what the follower takes later;
// a commit that is damaged, out of place or a restart is refused; whatever is accepted can be applied, gives the
// same records after a restart, and can be written back by a leader.

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "storage/engine/commit_log.h"
#include "tests/fuzz/check.h"
#include "tests/fuzz/stored_records.h"
#include "tests/support/commit_bytes.h"
#include "tests/support/memory_disk.h"

namespace syntropy {
namespace {

// The lower three bits of `how`.
enum class Shape : uint8_t {
  kNext,
  kFirst,     // the bytes choose its lineage
  kAttached,  // the bytes are its attachments
  kFirstWithChanges,
  kRestart,
  kMisplaced,
  kDamaged,
  kCutOff,
};
constexpr uint8_t kShapeMask = 7;
// The other bits.
constexpr uint8_t kJoinsNext = 8;    // it goes into one append() with the next commit
constexpr uint8_t kCommits = 16;     // all before it is committed
constexpr uint8_t kApplies = 32;     // the follower then syncs and applies
constexpr uint8_t kRestarts = 64;    // the follower then starts again
constexpr uint8_t kTakenBack = 128;  // the follower then cuts it off again

struct Forged {
  std::string bytes;
  bool must_be_refused = true;
};

Forged forge(uint8_t how, std::string_view bytes, uint64_t offset) {
  CommitHeader header{.offset = offset, .committed = (how & kCommits) != 0 ? offset : 0};
  const auto lineage = testing::lineage_of(bytes.empty() ? 'a' : static_cast<char>(bytes[0] | 1));
  const std::string named = testing::lineage_attachment(lineage);
  std::string commit = testing::commit_bytes(header, bytes);
  switch (static_cast<Shape>(how & kShapeMask)) {
    case Shape::kNext:
      return {commit, false};
    case Shape::kFirst:
      header.kind = CommitKind::kFirst;
      return {testing::commit_bytes(header, {}, named), false};
    case Shape::kAttached:
      return {testing::commit_bytes(header, {}, bytes), false};
    case Shape::kFirstWithChanges:
      header.kind = CommitKind::kFirst;
      return {testing::commit_bytes(header, bytes, named), !bytes.empty()};
    case Shape::kRestart:
      header.kind = CommitKind::kRestart;
      return {testing::commit_bytes(header, bytes, named)};
    case Shape::kMisplaced:
      header.offset += bytes.size() % 2 == 0 ? 1 + bytes.size() : 0 - bytes.size();
      return {testing::commit_bytes(header, bytes)};
    case Shape::kDamaged:
      commit[commit.size() - 1 - bytes.size() / 2] ^= 1;
      return {commit};
    case Shape::kCutOff:
      commit.pop_back();
      // The next commit's first byte could complete it.
      return {commit, (how & kJoinsNext) == 0};
  }
  return {};
}

class Follower {
 public:
  CommitLog& log() { return *disk_.engine().log(); }

  // False: the commits are refused.
  bool append(std::string_view commits) {
    const LogState before = log().state();
    const LogPosition position = log().position();
    const std::pair disk_before(disk_.log().appended_bytes(), disk_.log().syncs());
    const Status appended = log().append(commits);
    const LogState after = log().state();
    if (appended.ok()) {
      SYNTROPY_CHECK(after.end == before.end + commits.size());
      return true;
    }
    SYNTROPY_CHECK(appended.is(StatusCode::kCorruption) ||
                   appended.is(StatusCode::kInvalidArgument));
    SYNTROPY_CHECK(log().position() == position && after.committed == before.committed);
    SYNTROPY_CHECK(disk_before == std::pair(disk_.log().appended_bytes(), disk_.log().syncs()));
    SYNTROPY_CHECK(disk_.engine().health().ok());
    return false;
  }

  void apply() {
    SYNTROPY_CHECK(disk_.engine().sync().ok());
    while (log().state().applied < log().state().committed) SYNTROPY_CHECK(log().apply(100).ok());
  }

  StoredRecords apply_all() {
    log().set_committed(log().state().end);
    apply();
    return stored_records(disk_.engine());
  }

  void restart() {
    const LogPosition position = log().position();
    disk_.kill();
    SYNTROPY_CHECK(disk_.open().ok() && !disk_.engine().stats().has_damaged_log);
    SYNTROPY_CHECK(log().position().offset == position.offset);
    // A log that is cut to nothing may still name the lineage that it had.
    SYNTROPY_CHECK(position.offset == 0 || log().position().lineage() == position.lineage());
  }

  void lead_and_write_back() {
    SYNTROPY_CHECK(log().lead(testing::lineage_of('\2')).ok());
    log().set_committed(log().state().end);
    SYNTROPY_CHECK(disk_.engine().flush().ok());
    SYNTROPY_CHECK(log().state().written_back == log().segment_of(log().state().end));
  }

 private:
  // A peer may say of any key that it was absent, and a write-back believes it. So that the records
  // don't depend on when one happens, nothing is written back before the end.
  testing::MemoryDisk disk_{1, nullptr, {.is_member = true}};
};

void run_script(std::string_view script) {
  Follower follower;
  Follower twin;  // gets only what the follower has accepted
  Forged pending{.bytes = {}, .must_be_refused = false};
  while (script.size() >= 2) {
    const auto how = static_cast<uint8_t>(script[0]);
    const std::string_view bytes = script.substr(2, static_cast<uint8_t>(script[1]));
    script.remove_prefix(2 + bytes.size());

    const uint64_t end = follower.log().state().end;
    const Forged forged = forge(how, bytes, end + pending.bytes.size());
    pending.bytes += forged.bytes;
    pending.must_be_refused = pending.must_be_refused || forged.must_be_refused;
    if ((how & kJoinsNext) != 0) continue;

    if (follower.append(pending.bytes)) {
      SYNTROPY_CHECK(!pending.must_be_refused);
      const bool is_taken_back = (how & kTakenBack) != 0 && follower.log().state().committed <= end;
      SYNTROPY_CHECK(is_taken_back ? follower.log().truncate(end).ok()
                                   : twin.append(pending.bytes));
    } else {
      SYNTROPY_CHECK(!twin.append(pending.bytes));
    }
    pending = {.bytes = {}, .must_be_refused = false};
    if ((how & kApplies) != 0) follower.apply();
    if ((how & kRestarts) != 0) follower.restart();
  }
  const StoredRecords records = follower.apply_all();
  SYNTROPY_CHECK(twin.apply_all() == records);
  follower.restart();
  SYNTROPY_CHECK(follower.apply_all() == records);
  follower.lead_and_write_back();
}

}  // namespace
}  // namespace syntropy

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  (void)syntropy::Follower().append(input);
  syntropy::run_script(input);
  return 0;
}
