// SpliceCase: a value, some random splices, and the value after them by std::string::replace().
#pragma once

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "storage/base/random.h"
#include "storage/base/splices/splice.h"

namespace syntropy::testing {

struct SpliceCase {
  explicit SpliceCase(Random& random) : SpliceCase(random, text(random, random.below(400))) {}
  /// The splices lie at `from` or behind it.
  SpliceCase(Random& random, std::string value, size_t from = 0)
      : before(std::move(value)), after(before) {
    for (size_t at = from; splices.empty() || !random.one_in(5);) {
      at += random.below(std::min<size_t>(before.size() - at, 150) + 1);
      const size_t dropped = random.below(std::min<size_t>(before.size() - at, 40) + 1);
      added.push_back(text(random, random.one_in(3) ? dropped : random.below(40)));
      splices.push_back({at, dropped, added.back()});
      at += dropped;
    }
    for (auto splice = splices.rbegin(); splice != splices.rend(); ++splice)
      after.replace(splice->offset, splice->dropped, splice->added);
  }

  static std::string text(Random& random, size_t bytes) {
    std::string letters(bytes, '\0');
    for (char& letter : letters) letter = static_cast<char>('a' + random.below(3));
    return letters;
  }

  std::string before;
  std::string after;
  std::deque<std::string> added;
  std::vector<Splice> splices;
};

}  // namespace syntropy::testing
