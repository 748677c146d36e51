#include "storage/keyspace/store_home.h"

#include <sys/stat.h>
#include <xxhash.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "storage/base/random.h"
#include "storage/row/local_records.h"

namespace syntropy {
namespace {

Result<uint64_t> home_of(const std::string& dir) {
  // RocksDB writes this file once, and leaves it out of a snapshot.
  const std::string identity = dir + "/IDENTITY";
  struct stat file {};
  if (::stat(identity.c_str(), &file) != 0) {
    return Status::io_error("cannot read " + identity + ": " +
                            std::generic_category().message(errno));
  }
  std::string facts;
  std::getline(std::ifstream("/proc/sys/kernel/random/boot_id"), facts);  // empty without /proc
  std::error_code ignored;
  facts += std::filesystem::canonical(dir, ignored).string();
  put_fixed64_le(&facts, file.st_ino);
  put_fixed64_le(&facts, static_cast<uint64_t>(file.st_ctim.tv_sec));
  put_fixed64_le(&facts, static_cast<uint64_t>(file.st_ctim.tv_nsec));
  return uint64_t{XXH3_64bits(facts.data(), facts.size())};
}

}  // namespace

Status forget_writer_of_copy(Engine& engine, const std::string& dir) {
  const Result<uint64_t> home = home_of(dir);
  if (!home.ok()) return home.status();
  const Result<std::optional<std::string>> stored = engine.get_own(kHomeRecord);
  if (!stored.ok() || *stored == encode_u64(*home)) return stored.status();
  return engine.write_own(
      std::array{OwnChange{kWriterRecord}, OwnChange{kHomeRecord, encode_u64(*home)}});
}

Result<WriterId> claim_writer_id(Engine& engine, WriterId new_id, bool is_site) {
  const Result<std::optional<std::string>> record = engine.get_own(kWriterRecord);
  if (!record.ok()) return record.status();
  const Result<uint64_t> stored = *record ? decode_u64(**record) : uint64_t{0};
  if (!stored.ok()) return stored.status();
  const Result<std::optional<std::string>> clean = engine.get_own(kCleanRecord);
  if (!clean.ok()) return clean.status();
  const bool has_lost_nothing = clean->has_value() && !engine.stats().has_damaged_log;
  const bool keeps = *stored != 0 && (has_lost_nothing || !is_site);
  const WriterId id = keeps ? *stored : new_id;
  if (keeps && !clean->has_value()) return id;
  // No row may be stamped with an id that the loss of power could take back.
  const Status written = engine.write_own(
      std::array{OwnChange{kWriterRecord, encode_u64(id)}, OwnChange{kCleanRecord}});
  if (!written.ok()) return written;
  return id;
}

Status note_clean_stop(Engine& engine) {
  const Status synced = engine.sync();
  return synced.ok() ? engine.put_own(kCleanRecord, "") : synced;
}

Status forget_writer_id(Engine& engine) {
  return engine.write_own(std::array{OwnChange{kWriterRecord}, OwnChange{kCleanRecord}});
}

WriterId new_writer_id() {
  SeededRandom random(system_seed());
  WriterId id = 0;
  while (id == 0) id = random.next();
  return id;
}

}  // namespace syntropy
