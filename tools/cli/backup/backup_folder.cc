#include "tools/cli/backup/backup_folder.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>
#include <cassert>

#include "server/config/secrets.h"
#include "storage/base/random.h"
#include "storage/base/text.h"
#include "storage/log/backup_item.h"
#include "tools/cli/backup/archive_reach.h"
#include "tools/cli/backup/local_store.h"
#include "tools/cli/backup/s3_store.h"

namespace syntropy {
namespace {

constexpr std::string_view kBackupFilePrefix = "backup-";
constexpr char kCipherHeaderFile[] = "backup.encryption";

Result<std::string> read_backup_key(const std::string& path) {
  Result<std::string> secret = read_secret_file(path);
  if (secret.ok()) boost::algorithm::trim(*secret);
  if (secret.ok() && secret->size() >= BackupCipher::kMinSecretBytes) return secret;
  return Status::invalid_argument(
      fmt::format("{}: {}. Make a key with: openssl rand -hex 32", path,
                  secret.ok() ? "a key has at least 32 characters" : secret.status().message()));
}

// What the names of all files of that number begin with.
std::string prefix_of_number(uint64_t number) {
  return fmt::format("{}{:06}.", kBackupFilePrefix, number);
}

// What the names of the backup's files begin with, except that of its manifest.
std::string prefix_of_backup(const Backup& backup) {
  const std::string prefix = prefix_of_number(backup.number);
  return has_unique_names(backup.format) ? fmt::format("{}{:016x}.", prefix, backup.id) : prefix;
}

// Whether a backup has a file of that name beside its manifest. A user's own files are none.
bool is_data_file(std::string_view name) {
  constexpr std::string_view kKinds[] = {"coverage",  "coverage.new", "users",
                                         "users.new", "changes",      "rows"};
  constexpr size_t kIdDigits = 16;
  name.remove_prefix(name.find('.') + 1);
  if (name.find('.') == kIdDigits && parse_number<uint64_t>(name.substr(0, kIdDigits), 16))
    name.remove_prefix(kIdDigits + 1);
  return std::ranges::count(kKinds, name) != 0;
}

}  // namespace

BlockFile BackupFolder::manifest_file(uint64_t number) const {
  return {store_.get(), cipher_.get(), prefix_of_number(number) + "manifest", 0};
}

BlockFile BackupFolder::file(const Backup& backup, std::string_view kind, uint64_t seed) const {
  return {store_.get(), cipher_.get(), prefix_of_backup(backup).append(kind), seed};
}

Result<BackupFolder> BackupFolder::open(const BackupLocation& location) {
  Result<BackupFolder> folder = load(location, /*writes=*/false);
  if (!folder.ok()) return folder;
  for (auto& [number, backup] : folder->catalog_) {
    if (!backup.damage.ok() || !backup.archive_damage.ok()) continue;
    if (Status measured = measure_archive(folder->changes_file(backup), &backup); !measured.ok())
      return measured;
  }
  return folder;
}

Result<BackupFolder> BackupFolder::open_for_writing(const BackupLocation& location) {
  return load(location, /*writes=*/true);
}

Result<BackupFolder> BackupFolder::load(const BackupLocation& location, bool writes) {
  Result<std::unique_ptr<BackupStore>> store =
      location.folder.starts_with("s3://") ? make_s3_store(location.folder, location.s3_endpoint)
                                           : make_local_store(location.folder);
  if (!store.ok()) return store.status();
  BackupFolder folder;
  folder.store_ = std::move(*store);
  if (Status locked = writes ? folder.store_->lock() : Status(); !locked.ok()) return locked;
  const Result<std::vector<std::string>> names = folder.store_->list();
  if (!names.ok()) return names.status();
  std::vector<uint64_t> numbers;
  for (const std::string& name : *names) {
    if (!name.starts_with(kBackupFilePrefix)) continue;
    const auto number = leading_number<uint32_t>(name.substr(kBackupFilePrefix.size()));
    if (name == folder.manifest_file(number).name) numbers.push_back(number);
  }
  if (numbers.empty() && !writes) return Status::not_found(location.folder + " holds no backup");
  if (Status keyed = folder.load_cipher(location.key_file, numbers.empty()); !keyed.ok())
    return keyed;
  for (const uint64_t number : numbers) folder.add_to_catalog(number);
  return folder;
}

Status BackupFolder::load_cipher(const std::string& key_file, bool is_new) {
  Result<std::string> header = store_->read(kCipherHeaderFile);
  const bool is_plain = header.status().is(StatusCode::kNotFound);
  if (!header.ok() && !is_plain) return header.status();
  if (key_file.empty()) {
    return is_plain ? Status()
                    : Status::invalid_argument(store_->path_of({}) +
                                               " is encrypted: give its --encryption-key-file");
  }
  if (is_plain && !is_new) {
    return Status::invalid_argument(
        fmt::format("{} has backups, and no file {}. If they are not encrypted, leave the key out, "
                    "or use a new folder",
                    store_->path_of({}), kCipherHeaderFile));
  }
  const Result<std::string> secret = read_backup_key(key_file);
  if (!secret.ok()) return secret.status();
  if (is_plain) {
    header = BackupCipher::new_header(*secret);
    const Status written = header.ok() ? store_->add(kCipherHeaderFile, *header) : header.status();
    if (!written.ok()) return written;
  }
  const Result<BackupCipher> cipher = BackupCipher::open(*secret, *header);
  if (!cipher.ok()) {
    return Status::invalid_argument(
        fmt::format("{}: {}", store_->path_of(kCipherHeaderFile), cipher.status().message()));
  }
  cipher_ = std::make_unique<BackupCipher>(*cipher);
  return {};
}

void BackupFolder::add_to_catalog(uint64_t number) {
  Result<Backup> read = read_backup(number);
  Backup& backup = catalog_[number];
  backup.number = number;
  backup.damage = read.status();
  if (!read.ok()) {
    backup.is_incomplete = lacks_first_block(manifest_file(number));
    return;
  }
  backup = std::move(*read);
  read_coverage(&backup);
  const Status rows = BlockReader::open(rows_file(backup), backup.rows_bytes).status();
  backup.is_incomplete = rows.is(StatusCode::kCorruption);
  if (backup.is_incomplete) backup.damage = rows;
}

Result<Backup> BackupFolder::read_backup(uint64_t number) const {
  const Result<std::string> bytes = read_block_file(manifest_file(number));
  if (!bytes.ok()) return bytes.status();
  const std::string manifest = manifest_file(number).path();
  Result<Backup> backup = decode_manifest(*bytes);
  if (!backup.ok())
    return Status(backup.status().code(),
                  fmt::format("{}: {}", manifest, backup.status().message()));
  if (backup->number != number)
    return Status::corruption(fmt::format("{} belongs to backup {}", manifest, backup->number));
  return backup;
}

void BackupFolder::read_coverage(Backup* backup) const {
  const BlockFile coverage = file(*backup, "coverage", backup->id);
  const Result<std::string> bytes = read_block_file(coverage);
  if (bytes.ok()) {
    if (!decode_coverage(*bytes, backup))
      backup->archive_damage = Status::corruption(coverage.path() + " is malformed");
  } else if (lacks_first_block(coverage)) {
    backup->archive_cut = Status::corruption(coverage.path() + " is missing or cut short");
  } else {
    backup->archive_damage = bytes.status();
  }
}

Result<std::vector<std::string>> BackupFolder::read_users(const Backup& backup) const {
  const BlockFile users = file(backup, "users", backup.id + 1);
  if (store_->read(users.name).status().is(StatusCode::kNotFound))
    return Status::not_found(fmt::format("backup {} has no users", backup.number));
  const Result<std::string> bytes = read_block_file(users);
  if (!bytes.ok()) return bytes.status();
  std::vector<std::string> lines;
  for (ByteReader in(*bytes); !in.at_end();) {
    std::string_view line;
    if (!read_sized_bytes(&in, &line)) return Status::corruption(users.path() + " is malformed");
    lines.emplace_back(line);
  }
  return lines;
}

Status BackupFolder::write_users(const Backup& backup,
                                 const std::vector<std::string>& users) const {
  std::string bytes;
  for (const std::string& line : users) put_sized_bytes(&bytes, line);
  return bytes.empty() ? Status() : replace_block_file(file(backup, "users", backup.id + 1), bytes);
}

Result<Backup> BackupFolder::begin() {
  Backup backup;
  backup.number = next_number();
  backup.id = SeededRandom(system_seed()).next() | 1;
  if (store_->has_expiring_lock()) {
    // The files of this number may be those of a writer that has stalled, and will yet add its manifest.
    backup.format = kUniqueNamesBackupFormat;
  } else if (Status removed = remove(backup.number); !removed.ok()) {
    return removed;
  }
  return backup;
}

Status BackupFolder::discard(const Backup& backup) {
  assert(!catalog_.contains(backup.number));
  if (!store_->has_expiring_lock()) return remove(backup.number);
  // The manifest may have arrived in spite of the error, and the next writer may build on it.
  if (backup.id == offered_id_) return {};
  return remove_files(prefix_of_backup(backup));
}

Status BackupFolder::add(const Backup& backup) {
  // This also makes the names of its other files durable.
  if (Status covered = write_coverage(backup); !covered.ok()) return covered;
  offered_id_ = backup.id;
  const BlockFile manifest = manifest_file(backup.number);
  if (Status added = add_block_file(manifest, encode_manifest(backup)); !added.ok()) return added;
  catalog_[backup.number] = backup;
  // No other attempt at this number can succeed now. What stays here goes with the backup.
  (void)remove_files(prefix_of_number(backup.number), prefix_of_backup(backup));
  return {};
}

Status BackupFolder::write_coverage(const Backup& backup) const {
  return replace_block_file(file(backup, "coverage", backup.id), encode_coverage(backup));
}

Status BackupFolder::set_coverage(uint64_t number, uint64_t archived_ms, uint64_t bytes,
                                  std::vector<ArchiveEvent> events) {
  Backup& backup = catalog_.at(number);
  backup.archived_ms = archived_ms;
  backup.changes_bytes = bytes;
  backup.events = std::move(events);
  return write_coverage(backup);
}

Status BackupFolder::remove(uint64_t number) {
  Status removed = store_->remove(manifest_file(number).name);
  if (removed.ok()) removed = remove_files(prefix_of_number(number));
  if (removed.ok()) catalog_.erase(number);
  return removed;
}

// Removes no manifest. An empty `kept_prefix` keeps nothing.
Status BackupFolder::remove_files(const std::string& prefix, const std::string& kept_prefix) {
  const Result<std::vector<std::string>> names = store_->list_all(prefix);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const bool is_kept = !kept_prefix.empty() && name.starts_with(kept_prefix);
    if (is_kept || !is_data_file(name)) continue;
    if (Status removed = store_->remove(name); !removed.ok()) return removed;
  }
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
