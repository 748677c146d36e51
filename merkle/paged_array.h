// PagedArray: an array of fixed size whose copies share their pages until one of them writes.
//
// Invariant: a page that was ever shared is never written. Whether a copy still lives isn't asked,
// because another thread may use or destroy it.
//
// Thread safety: none; reads may run beside each other. Copying counts as a write of the original.
// An array and its copies may be used by one thread each.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <vector>

namespace syntropy {

template <class T>
class PagedArray {
 public:
  /// Elements from a multiple of this number to the next one lie side by side.
  static constexpr size_t kPageSize = 64;

  /// All elements are T().
  explicit PagedArray(size_t size = 0)
      : pages_((size + kPageSize - 1) / kPageSize, std::make_shared<Page>()),
        is_own_(pages_.size()) {}
  PagedArray(const PagedArray& other) : pages_(other.pages_), is_own_(pages_.size()) {
    // NOLINTNEXTLINE(bugprone-copy-constructor-mutates-argument): both now share the pages
    other.is_own_ = is_own_;
  }
  PagedArray(PagedArray&&) noexcept = default;
  PagedArray& operator=(const PagedArray&) = delete;
  PagedArray& operator=(PagedArray&&) noexcept = default;
  ~PagedArray() = default;

  /// The reference is valid until the next edit().
  const T& operator[](size_t index) const {
    return (*pages_[index / kPageSize])[index % kPageSize];
  }
  /// The reference is valid until the array is copied.
  T& edit(size_t index) {
    const size_t page = index / kPageSize;
    if (!is_own_[page]) {
      pages_[page] = std::make_shared<Page>(*pages_[page]);
      is_own_[page] = true;
    }
    return (*pages_[page])[index % kPageSize];
  }

 private:
  using Page = std::array<T, kPageSize>;

  std::vector<std::shared_ptr<Page>> pages_;
  mutable std::vector<bool> is_own_;  // by page: no copy has it
};

}  // namespace syntropy
