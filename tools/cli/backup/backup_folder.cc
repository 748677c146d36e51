#include "tools/cli/backup/backup_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

#include "storage/base/text.h"
#include "tools/cli/backup/archive_reach.h"
#include "tools/cli/backup/backup_file.h"

namespace syntropy {
namespace {

constexpr std::string_view kBackupFilePrefix = "backup-";

}  // namespace

std::string BackupFolder::file(uint64_t number, std::string_view kind) const {
  return std::filesystem::path(path_) / fmt::format("{}{:06}.{}", kBackupFilePrefix, number, kind);
}

Result<BackupFolder> BackupFolder::open(const std::string& path) {
  BackupFolder folder;
  folder.path_ = path;
  if (Status read = folder.read_catalog(); !read.ok()) return read;
  if (folder.catalog_.empty()) return Status::not_found(path + " holds no backup");
  for (auto& [number, backup] : folder.catalog_) {
    if (!backup.damage.ok() || !backup.archive_damage.ok()) continue;
    if (Status measured = measure_archive(folder.changes_path(number), &backup); !measured.ok())
      return measured;
  }
  return folder;
}

Result<BackupFolder> BackupFolder::open_for_writing(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) == 0) {
    if (Status synced = sync_folder(path + "/.."); !synced.ok()) return synced;
  } else if (errno != EEXIST) {
    return file_error("create", path);
  }
  BackupFolder folder;
  folder.path_ = path;
  const std::string lock = path + "/backup.lock";
  folder.lock_ = Descriptor(::open(lock.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (folder.lock_.get() < 0) return file_error("create", lock);
  if (::flock(folder.lock_.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return file_error("lock", lock);
    return Status::unavailable("another 'syntropy backup' is writing to " + path +
                               "; stop it or use another folder");
  }
  if (Status read = folder.read_catalog(); !read.ok()) return read;
  return folder;
}

Status BackupFolder::read_catalog() {
  std::error_code error;
  for (std::filesystem::directory_iterator at(path_, error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename();
    if (!name.starts_with(kBackupFilePrefix)) continue;
    const auto number = leading_number<uint32_t>(name.substr(kBackupFilePrefix.size()));
    if (at->path() != file(number, "manifest")) continue;
    Result<Backup> read = read_backup(number);
    Backup& backup = catalog_[number];
    backup.number = number;
    backup.damage = read.status();
    if (!read.ok()) {
      backup.is_incomplete = lacks_first_block(at->path());
      continue;
    }
    backup = std::move(*read);
    read_coverage(&backup);
    const Status rows = BlockReader::open(rows_path(number), backup.id, backup.rows_bytes).status();
    backup.is_incomplete = rows.is(StatusCode::kCorruption);
    if (backup.is_incomplete) backup.damage = rows;
  }
  return error ? Status::io_error("cannot read " + path_ + ": " + error.message()) : Status();
}

Result<Backup> BackupFolder::read_backup(uint64_t number) const {
  const std::string manifest = file(number, "manifest");
  const Result<std::string> bytes = read_block_file(manifest, 0);
  if (!bytes.ok()) return bytes.status();
  Result<Backup> backup = decode_manifest(*bytes);
  if (!backup.ok())
    return Status(backup.status().code(),
                  fmt::format("{}: {}", manifest, backup.status().message()));
  if (backup->number != number)
    return Status::corruption(fmt::format("{} belongs to backup {}", manifest, backup->number));
  return backup;
}

void BackupFolder::read_coverage(Backup* backup) const {
  const std::string path = file(backup->number, "coverage");
  const Result<std::string> coverage = read_block_file(path, backup->id);
  if (!coverage.ok()) {
    if (lacks_first_block(path)) {
      backup->archive_cut = Status::corruption(path + " is missing or cut short");
    } else {
      backup->archive_damage = coverage.status();
    }
    return;
  }
  ByteReader in(*coverage);
  if (!in.read_fixed64_le(&backup->changes_bytes) || !in.read_fixed64_le(&backup->archived_ms))
    backup->archive_damage = Status::corruption(path + " is malformed");
}

Status BackupFolder::add(const Backup& backup) {
  // This also makes the names of its other files durable.
  Status added = write_coverage(backup);
  if (added.ok())
    added = replace_block_file(file(backup.number, "manifest"), 0, encode_manifest(backup));
  if (added.ok()) catalog_[backup.number] = backup;
  return added;
}

Status BackupFolder::write_coverage(const Backup& backup) const {
  std::string coverage;
  put_fixed64_le(&coverage, backup.changes_bytes);
  put_fixed64_le(&coverage, backup.archived_ms);
  return replace_block_file(file(backup.number, "coverage"), backup.id, coverage);
}

Status BackupFolder::set_coverage(uint64_t number, uint64_t archived_ms, uint64_t bytes) {
  Backup& backup = catalog_.at(number);
  backup.archived_ms = archived_ms;
  backup.changes_bytes = bytes;
  return write_coverage(backup);
}

Status BackupFolder::remove(uint64_t number) {
  for (const char* const kind :
       {"manifest", "manifest.new", "coverage", "coverage.new", "changes", "rows"}) {
    const std::string path = file(number, kind);
    if (::unlink(path.c_str()) != 0 && errno != ENOENT) return file_error("remove", path);
  }
  catalog_.erase(number);
  return {};
}

// Newest first, so that a crash leaves no backup without its parent.
Result<uint64_t> BackupFolder::remove_before(uint64_t number) {
  uint64_t count = 0;
  for (; catalog_.lower_bound(number) != catalog_.begin(); ++count) {
    const Status removed = remove(std::prev(catalog_.lower_bound(number))->first);
    if (!removed.ok()) return removed;
  }
  return count;
}

}  // namespace syntropy
