#include "storage/engine/rocks/rocks_names.h"

#include <algorithm>

#include "storage/base/text.h"
#include "storage/engine/rocks/private_file_system.h"

namespace syntropy {
namespace {

constexpr std::string_view kDigits = "0123456789";
constexpr size_t kLeastDigits = 6;
constexpr std::string_view kSegmentPrefix = "changes-";

uint64_t number_before(std::string_view suffix, std::string_view name) {
  if (!name.ends_with(suffix)) return 0;
  name.remove_suffix(suffix.size());
  if (name.size() < kLeastDigits || (name.size() > kLeastDigits && name.front() == '0')) return 0;
  return parse_number<uint64_t>(name).value_or(0);
}

// Whether RocksDB would take it for a file of its own, though it names none so.
bool seems_numbered(std::string_view name) {
  const size_t dot = name.find_first_not_of(kDigits);
  if (dot == 0 || dot == std::string_view::npos || name[dot] != '.') return false;
  return number_before(name.substr(dot), name) == 0;
}

}  // namespace

std::string segment_file_name(uint64_t segment) {
  std::string number = std::to_string(segment);
  number.insert(0, kLeastDigits - std::min(kLeastDigits, number.size()), '0');
  return std::string(kSegmentPrefix) + number + ".log";
}

uint64_t segment_file_number(std::string_view name) {
  if (!name.starts_with(kSegmentPrefix)) return 0;
  return number_before(".log", name.substr(kSegmentPrefix.size()));
}

uint64_t log_file_number(std::string_view name) { return number_before(".log", name); }

uint64_t table_file_number(std::string_view name) { return number_before(".sst", name); }

bool is_store_file(std::string_view name) {
  return log_file_number(name) != 0 || table_file_number(name) != 0 ||
         segment_file_number(name) != 0 || name == "CURRENT" ||
         (name.starts_with("MANIFEST-") && number_before("", name.substr(9)) != 0);
}

std::string find_trace_of_store(const std::vector<std::string>& names) {
  const auto found = std::find_if(names.begin(), names.end(), [](const std::string& name) {
    return log_file_number(name) != 0 || table_file_number(name) != 0 ||
           segment_file_number(name) != 0;
  });
  return found == names.end() ? std::string() : *found;
}

std::string find_store_file(std::string_view error) {
  constexpr std::string_view kAround = " \t\n:;,()[]'\"";
  for (size_t begin = 0; begin < error.size();) {
    const size_t end = std::min(error.find_first_of(kAround, begin), error.size());
    const std::string_view word = error.substr(begin, end - begin);
    const std::string_view name = word.substr(word.rfind('/') + 1);
    if (name.size() < word.size()) {
      // RocksDB looks for a missing table file under its name of old before it complains.
      if (name.ends_with(".ldb")) return std::string(name.substr(0, name.size() - 4)) + ".sst";
      if (is_store_file(name)) return std::string(name);
    }
    begin = end + 1;
  }
  return {};
}

rocksdb::IOStatus StoreFiles::GetChildren(const std::string& dir, const rocksdb::IOOptions& options,
                                          std::vector<std::string>* names,
                                          rocksdb::IODebugContext* dbg) {
  rocksdb::IOStatus status = target()->GetChildren(dir, options, names, dbg);
  if (status.ok()) std::erase_if(*names, seems_numbered);
  return status;
}

rocksdb::Env& store_disk() {
  static rocksdb::Env* const kDisk =
      rocksdb::NewCompositeEnv(std::make_shared<StoreFiles>(std::make_shared<PrivateFileSystem>(
                                   rocksdb::FileSystem::Default())))
          .release();
  return *kDisk;
}

}  // namespace syntropy
