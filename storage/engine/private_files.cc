#include "storage/engine/private_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <tuple>

namespace syntropy {
namespace {

std::error_code errno_as_code() { return {errno, std::generic_category()}; }

std::filesystem::path folder_above(const std::filesystem::path& path) {
  return path.has_parent_path() ? path.parent_path() : ".";
}

// If that fails, root keeps the file.
void give_to_owner_of(const std::filesystem::path& folder, int descriptor) {
  struct stat above {};
  if (::geteuid() != 0 || ::stat(folder.c_str(), &above) != 0 || above.st_uid == 0) return;
  std::ignore = ::fchown(descriptor, above.st_uid, above.st_gid);
}

std::error_code sync_names_in(const std::filesystem::path& folder) {
  const int descriptor = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  // A folder can be writable without being readable, and some file systems can't sync a folder.
  if (descriptor < 0) return errno == EACCES ? std::error_code() : errno_as_code();
  const bool is_synced = ::fsync(descriptor) == 0 || errno == EINVAL;
  const std::error_code error = is_synced ? std::error_code() : errno_as_code();
  ::close(descriptor);
  return error;
}

// `mode` is before the umask.
std::error_code create_synced_folder(const std::filesystem::path& path, mode_t mode) {
  const std::filesystem::path above = folder_above(path);
  std::error_code error;
  if (path.has_parent_path() && !std::filesystem::exists(above, error) && !error)
    error = create_synced_folder(above, 0777);
  if (error) return error;
  if (::mkdir(path.c_str(), mode) != 0) {
    const std::error_code refusal = errno_as_code();
    return std::filesystem::is_directory(path, error) ? std::error_code() : refusal;
  }
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (descriptor < 0) return errno_as_code();
  give_to_owner_of(above, descriptor);
  ::close(descriptor);
  return sync_names_in(above);
}

}  // namespace

bool create_private_file(const std::string& path) {
  // Without O_EXCL, closing the descriptor would release this process's lock on an existing file.
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (descriptor < 0) return false;
  give_to_owner_of(folder_above(path), descriptor);
  ::close(descriptor);
  return true;
}

std::error_code create_private_folder(const std::string& path) {
  std::filesystem::path folder = path;
  while (folder.has_parent_path() && folder.has_relative_path() &&
         (!folder.has_filename() || folder.filename() == "."))
    folder = folder.parent_path();
  std::error_code ignored;
  if (!std::filesystem::is_directory(folder, ignored)) return create_synced_folder(folder, 0700);
  // Its maker may not have synced its name. That is only tried: the folder above may be read-only.
  if (std::filesystem::is_empty(folder, ignored)) std::ignore = sync_names_in(folder / "..");
  return {};
}

std::error_code rename_durably(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return errno_as_code();
  const std::error_code error = sync_names_in(folder_above(to));
  return error ? error : sync_names_in(folder_above(from));
}

bool has_files_for_all_users(const std::string& folder, std::string_view extension) {
  const auto allows = [](const std::filesystem::path& path, mode_t bit) {
    struct stat about {};
    return ::stat(path.c_str(), &about) == 0 && (about.st_mode & bit) != 0;
  };
  if (!allows(folder, S_IXOTH)) return false;
  std::error_code error;
  for (std::filesystem::directory_iterator at(folder, error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().extension() == extension && allows(at->path(), S_IROTH)) return true;
  }
  return false;
}

}  // namespace syntropy
