# The sessions that move slots between shards, without I/O.
syntropy_library(
  syntropy_moves
  SOURCES slot_codec.cc slot_export.cc slot_import.cc
  LINK syntropy_feed syntropy_moved_rows)
syntropy_lump(syntropy_moves 8)
