#include "server/cluster/trees/frozen_tree_rows.h"

#include <memory>

#include "storage/row/library_row.h"

namespace syntropy {

Status hide_libraries(Engine& engine, RowTrees::Frozen* frozen) {
  if (std::erase(frozen->databases, kLibraryDb) == 0) return {};
  auto tree = std::make_unique<Tree>(*frozen->tree);
  const CoveredRows libraries(engine, frozen->rows.snapshot.get(), frozen->rows.coverage,
                              {kLibraryDb});
  const auto hide = [&](const RowMark& mark, std::string_view, std::string_view) {
    tree->remove(mark);
    return true;
  };
  const uint64_t slot = library_slot();
  Status read =
      libraries.visit(first_position(kSlotLevel, slot), first_position(kSlotLevel, slot + 1), hide);
  if (!read.ok()) return read;
  tree->sum_up();
  frozen->tree = std::move(tree);
  return {};
}

}  // namespace syntropy
