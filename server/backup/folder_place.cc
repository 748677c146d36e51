#include "server/backup/folder_place.h"

#include <sys/stat.h>

#include <filesystem>

#include "storage/base/coding.h"

namespace syntropy {
namespace {

// record := folder_inode:u64 parent_inode:u64 location
constexpr std::string_view kFolderPlaceRecord = "backup/place";

uint64_t inode_of(const std::filesystem::path& path) {
  struct stat about {};
  return ::stat(path.c_str(), &about) == 0 ? about.st_ino : 0;
}

// Without a slash at its end.
std::string absolute_folder(const std::string& folder) {
  std::error_code ignored;
  return (std::filesystem::absolute(folder, ignored) / "").lexically_normal().parent_path();
}

}  // namespace

FolderPlace::FolderPlace(Engine& engine, const BackupLocation& location)
    : engine_(engine),
      is_url_(location.is_url()),
      folder_(is_url_ ? location.folder : absolute_folder(location.folder)) {
  const auto record = engine_.get_own(kFolderPlaceRecord);
  if (!record.ok() || !*record) return;
  ByteReader in(**record);
  Inodes inodes;
  if (in.read_fixed64_le(&inodes.folder) && in.read_fixed64_le(&inodes.parent) &&
      in.rest() == folder_)
    seen_ = inodes;
}

FolderPlace::Inodes FolderPlace::look() const {
  if (is_url_) return {};
  return {inode_of(folder_), inode_of(std::filesystem::path(folder_).parent_path())};
}

bool FolderPlace::is_same() const {
  const Inodes now = look();
  return seen_ && now.parent == seen_->parent && (now.folder == seen_->folder || now.folder == 0);
}

void FolderPlace::remember() {
  const Inodes now = look();
  if (seen_ == now) return;
  seen_ = now;
  std::string record;
  put_fixed64_le(&record, now.folder);
  put_fixed64_le(&record, now.parent);
  (void)engine_.put_own(kFolderPlaceRecord, record + folder_);
}

}  // namespace syntropy
