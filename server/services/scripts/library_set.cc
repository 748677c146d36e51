#include "server/services/scripts/library_set.h"

#include <cassert>

#include "storage/base/text.h"

namespace syntropy {

size_t LibrarySet::code_bytes() const {
  size_t bytes = 0;
  for (const auto& [name, library] : libraries_) bytes += library->code.size();
  return bytes;
}

std::shared_ptr<const Library> LibrarySet::find_library(std::string_view name) const {
  const auto found = libraries_.find(name);
  return found == libraries_.end() ? nullptr : found->second;
}

const LibrarySet::Entry* LibrarySet::find_function(std::string_view name) const {
  const auto found = functions_.find(to_lower(name));
  return found == functions_.end() ? nullptr : &found->second;
}

Status LibrarySet::add(const std::shared_ptr<const Library>& library) {
  assert(!libraries_.contains(library->name));
  libraries_.emplace(library->name, library);
  Status added;
  for (const Library::Function& function : library->functions) {
    if (!functions_.insert_or_assign(to_lower(function.name), Entry{library, &function}).second) {
      added = Status::already_exists("Function " + function.name + " already exists");
    }
  }
  return added;
}

bool LibrarySet::remove(std::string_view name) {
  const auto found = libraries_.find(name);
  if (found == libraries_.end()) return false;
  std::erase_if(functions_, [&](const auto& at) { return at.second.library == found->second; });
  libraries_.erase(found);
  return true;
}

}  // namespace syntropy
