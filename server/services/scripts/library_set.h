// LibrarySet: loaded libraries, and their functions by name. Names of functions are compared
// without regard to case, names of libraries with it.
//
// Thread safety: a value.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "server/services/lua/script.h"
#include "storage/base/text.h"

namespace syntropy {

class LibrarySet {
 public:
  using Libraries = std::map<std::string, std::shared_ptr<const Library>, std::less<>>;
  struct Entry {
    std::shared_ptr<const Library> library;
    const Library::Function* function;  // within it
  };

  const Libraries& libraries() const { return libraries_; }
  size_t function_count() const { return functions_.size(); }
  size_t code_bytes() const;
  /// Null if there is none.
  std::shared_ptr<const Library> find_library(std::string_view name) const;
  const Entry* find_function(std::string_view name) const;

  /// No library of that name may be here. If a function's name is taken, the new function gets it,
  /// and the result is kAlreadyExists.
  Status add(const std::shared_ptr<const Library>& library);
  /// False if there is none of that name.
  bool remove(std::string_view name);

  /// CommittedDatabases::library_epoch, as it was before the libraries were read. Odd: they may
  /// differ from those in the store.
  uint64_t epoch = 1;

 private:
  Libraries libraries_;
  std::map<std::string, Entry> functions_;  // by name in lower case
};

}  // namespace syntropy
