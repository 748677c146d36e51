// Files and folders that hold data or secrets. They are for their owner alone, whatever the umask is,
// and a new folder survives a loss of power. What exists already keeps its mode.
//
// What root creates belongs to the owner of the folder that it is in. Otherwise a tool that root has
// run on a store would leave files that the node can't read.
//
// Thread safety: any thread.
#pragma once

#include <string>
#include <string_view>
#include <system_error>

namespace syntropy {

/// Creates an empty file unless the name exists, and returns whether it did. It gives no reason,
/// because the caller opens the file next, and gets the same error then.
bool create_private_file(const std::string& path);

/// Creates the folder and its missing parents, and syncs the folder above each. A folder that
/// exists is no error. Returns the system's error.
std::error_code create_private_folder(const std::string& path);

/// Renames a file or a folder, and syncs the folders of both names. Returns the system's error.
std::error_code rename_durably(const std::string& from, const std::string& to);

/// Whether the modes let every user enter the folder and read one of its files with this extension.
bool has_files_for_all_users(const std::string& folder, std::string_view extension);

}  // namespace syntropy
