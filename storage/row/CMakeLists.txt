syntropy_library(
  syntropy_row
  SOURCES collection.cc
          collection_edit.cc
          counter.cc
          local_records.cc
          long_string.cc
          merge.cc
          part.cc
          part_records.cc
          row.cc
  LINK syntropy_storage_base)
