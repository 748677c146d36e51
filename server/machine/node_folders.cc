#include "server/machine/node_folders.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "rpc/crypto.h"
#include "server/cluster/state_store.h"
#include "server/config/rewrite.h"
#include "server/config/text_file.h"
#include "server/machine/node_config.h"
#include "server/system/logger.h"
#include "storage/base/text.h"
#include "storage/engine/private_files.h"
#include "storage/engine/rocks/rocks_inspection.h"

namespace syntropy {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kRetiredPrefix = "retired-";
constexpr size_t kMaxSharedFileBytes = size_t{64} << 20;

Status folder_error(const std::string& path, const std::error_code& error) {
  return error ? Status::io_error(path + ": " + error.message()) : Status();
}

bool is_there(const std::string& path) {
  std::error_code ignored;
  return fs::exists(path, ignored);
}

// A folder that is missing has none.
Result<std::vector<std::string>> names_in(const std::string& dir) {
  std::vector<std::string> names;
  std::error_code error;
  if (!is_there(dir)) return names;
  for (fs::directory_iterator at(dir, error); !error && at != fs::directory_iterator();
       at.increment(error))
    names.push_back(at->path().filename());
  if (error) return folder_error(dir, error);
  return names;
}

// The users, the shared options and the secret. The front and each node have their own copies.
Status copy_shared_files(const std::string& from, const std::string& to) {
  for (const char* const name : {"/settings", "/user-changes", "/users-configured",
                                 "/cluster-secret", "/cluster-secret-changes"}) {
    if (!is_there(from + name)) continue;
    const Result<std::string> bytes = read_file_bytes(from + name, kMaxSharedFileBytes);
    const Status copied = bytes.ok() ? replace_file(to + name, *bytes) : bytes.status();
    if (!copied.ok())
      return Status::io_error(fmt::format("cannot copy {}{}: {}", from, name, copied.message()));
  }
  return {};
}

Status check_adoptable(const std::string& dir) {
  const Result<std::unique_ptr<RocksInspection>> store = RocksInspection::open(dir);
  const auto stored = store.ok() ? StateStore((*store)->engine()).load() : store.status();
  if (!stored.ok()) return stored.status();
  const MembershipState state = stored->value_or(StateStore::Stored()).membership;
  if (state.own == nullptr || (state.others.empty() && state.ownership.slots.empty())) {
    return Status::invalid_argument(dir +
                                    " has the store of a standalone node: make that a replica set "
                                    "first, or give this machine an empty 'dir'");
  }
  if (!fact_or_default<PlaceFact>(state.own->value(EntryKey::kPlace)).is_witness) return {};
  return Status::invalid_argument(
      "machines have no witness: first replace this one by a member with data");
}

// The user's own files stay where they are, and so do the snapshots.
Status adopt_store(const std::string& dir, unsigned number) {
  const std::string staged = fmt::format("{}/nodes.new/{}", dir, number);
  Status done = folder_error(staged, create_private_folder(staged));
  if (done.ok()) done = copy_shared_files(dir, staged);
  const Result<std::vector<std::string>> names = done.ok() ? names_in(dir) : done;
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (!is_file_of_engine(name) && name != "trees" && name != "site-log" && name != "ballast" &&
        name != "backup-journal")
      continue;
    done = folder_error(staged, rename_durably(fs::path(dir) / name, fs::path(staged) / name));
    if (!done.ok()) return done;
  }
  logger().warn("the store in {0} is now the node {0}/nodes/{1}", dir, number);
  return folder_error(dir, rename_durably(dir + "/nodes.new", dir + "/nodes"));
}

}  // namespace

Status write_node_id(const std::string& dir, const NodeId& id) {
  const Status written = replace_file(dir + "/node-id", id.hex());
  return written.ok() ? written
                      : Status::io_error(fmt::format("{}/node-id: {}", dir, written.message()));
}

Result<bool> NodeFolders::check(const Config& front) {
  const std::string& dir = front.storage.dir;
  if (is_there(dir + "/nodes.new")) return true;
  if (is_there(dir + "/nodes") || !is_there(dir + "/CURRENT")) {
    const Status listed = NodeFolders(dir).list(front);
    return listed.ok() ? Result<bool>(false) : listed;
  }
  const Status adoptable = check_adoptable(dir);
  return adoptable.ok() ? Result<bool>(true) : adoptable;
}

Result<NodeFolders> NodeFolders::open(const Config& front) {
  const std::string& dir = front.storage.dir;
  const Result<bool> adopts = check(front);
  if (!adopts.ok()) return adopts.status();
  // An adoption that was interrupted goes on in the same folder.
  const Result<std::vector<std::string>> begun = names_in(dir + "/nodes.new");
  if (!begun.ok()) return begun.status();
  const unsigned number =
      begun->empty() ? node_numbers(front).front() : leading_number<unsigned>(begun->front());
  Status done =
      *adopts ? adopt_store(dir, number) : folder_error(dir, create_private_folder(dir + "/nodes"));
  NodeFolders folders(dir);
  if (done.ok()) done = folders.list(front);
  if (!done.ok()) return done;
  return folders;
}

Status NodeFolders::list(const Config& front) {
  const Result<std::vector<std::string>> names = names_in(dir_ + "/nodes");
  if (!names.ok()) return names.status();
  const std::vector<unsigned> usable = node_numbers(front);
  for (const std::string& name : *names) {
    unsigned number = 0;
    if (name.starts_with(kRetiredPrefix)) retired_.push_back(dir_ + "/nodes/" + name);
    if (!parse_number(name, &number)) continue;
    if (name != std::to_string(number) || std::ranges::count(usable, number) == 0) {
      return Status::invalid_argument(
          fmt::format("the node in {}/nodes/{} has no port: raise 'machine-ports', or give the "
                      "folder another number",
                      dir_, name));
    }
    numbers_.push_back(number);
  }
  std::ranges::sort(numbers_);
  return {};
}

NodeId NodeFolders::id_of(unsigned number) const {
  const Result<std::string> text =
      read_file_bytes(path_of(number) + "/node-id", 2 * NodeId::kBytes);
  const Result<NodeId> id = text.ok() ? NodeId::parse(*text) : text.status();
  return id.ok() ? *id : NodeId();
}

Status NodeFolders::create(unsigned number) {
  const std::string staged = dir_ + "/nodes/new";
  Status done = folder_error(staged, create_private_folder(staged));
  if (done.ok()) done = copy_shared_files(dir_, staged);
  if (done.ok()) done = folder_error(path_of(number), rename_durably(staged, path_of(number)));
  if (done.ok()) numbers_.insert(std::ranges::lower_bound(numbers_, number), number);
  return done;
}

Status NodeFolders::retire(unsigned number) {
  const std::string path =
      fmt::format("{}/nodes/{}{}-{}", dir_, kRetiredPrefix, number, secure_random_hex(8));
  if (Status renamed = folder_error(path_of(number), rename_durably(path_of(number), path));
      !renamed.ok())
    return renamed;
  std::erase(numbers_, number);
  retired_.push_back(path);
  return {};
}

Status NodeFolders::delete_retired() {
  while (!retired_.empty()) {
    std::error_code error;
    fs::remove_all(retired_.back(), error);
    if (error) return folder_error(retired_.back(), error);
    retired_.pop_back();
  }
  return {};
}

}  // namespace syntropy
