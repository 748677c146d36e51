#include "server/cluster/trees/frozen_tree_rows.h"

#include <memory>

#include "storage/keyspace/libraries.h"
#include "storage/keyspace/tick.h"
#include "storage/row/library_row.h"

namespace syntropy {

Status hide_libraries(Engine& engine, RowTrees::Frozen* frozen) {
  if (std::erase(frozen->databases, kLibraryDb) == 0) return {};
  auto tree = std::make_unique<Tree>(*frozen->tree);
  const CoveredRows libraries(engine, frozen->rows.snapshot.get(), frozen->rows.coverage,
                              {kLibraryDb, kPartsArea});
  const auto hide = [&](const RowMark& mark, std::string_view row_key, std::string_view) {
    if (is_library_row(row_key)) tree->remove(mark);
    return true;
  };
  const uint64_t slot = library_slot();
  Status read =
      libraries.visit(first_position(kSlotLevel, slot), first_position(kSlotLevel, slot + 1), hide);
  if (!read.ok()) return read;
  tree->sum_up();
  frozen->tree = std::move(tree);
  frozen->rows.coverage.hides_libraries = true;
  return {};
}

Result<bool> has_keys_in_library_slot(Keyspace& keyspace, const RowTrees::Frozen& frozen) {
  Tick tick(keyspace);
  tick.read_from(*frozen.rows.snapshot, 0);
  std::vector<uint16_t> databases = frozen.databases;
  std::erase(databases, kLibraryDb);
  // The parts of feeds may be millions, and this is asked often.
  if (!parts_in_library_slot(tick).of_keys) std::erase(databases, kPartsArea);
  if (!tick.error().ok()) return tick.error();
  const CoveredRows rows(keyspace.engine(), frozen.rows.snapshot.get(), frozen.rows.coverage,
                         std::move(databases));
  bool has_keys = false;
  const uint64_t slot = library_slot();
  const Status read =
      rows.visit(first_position(kSlotLevel, slot), first_position(kSlotLevel, slot + 1),
                 [&](const RowMark&, std::string_view row_key, std::string_view) {
                   has_keys = !is_library_row(row_key);
                   return !has_keys;
                 });
  return read.ok() ? Result<bool>(has_keys) : read;
}

}  // namespace syntropy
