#include "storage/keyspace/store_home.h"

#include <sys/stat.h>
#include <xxhash.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "storage/base/random.h"
#include "storage/keyspace/stored_records.h"
#include "storage/row/local_keys.h"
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
  const Result<std::optional<std::string>> stored = read_record(engine, home_record_key());
  if (!stored.ok() || *stored == encode_u64(*home)) return stored.status();
  // Keyspace::open() syncs the new id, and this batch with it.
  const std::unique_ptr<EngineBatch> batch = engine.new_batch();
  batch->erase(writer_record_key());
  batch->put(home_record_key(), encode_u64(*home));
  return engine.write(*batch);
}

WriterId new_writer_id() {
  SeededRandom random(system_seed());
  WriterId id = 0;
  while (id == 0) id = random.next();
  return id;
}

}  // namespace syntropy
