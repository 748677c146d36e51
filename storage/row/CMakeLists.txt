syntropy_library(
  syntropy_row
  SOURCES collection.cc
          collection_edit.cc
          changes/element_patch.cc
          hyperloglog.cc
          list_place.cc
          local_records.cc
          long_string.cc
          merge.cc
          part.cc
          part_records.cc
          row.cc
          stream_elements.cc
          joinable.cc
          kinds.cc
          spool_records.cc
          sites/collection_delta.cc
          sites/decimal.cc
          sites/expiry_state.cc
          sites/history.cc
          sites/history_format.cc
          sites/site_list.cc
          counter.cc
          element_index.cc
          feeds/feed_rows.cc
  LINK syntropy_storage_base syntropy::xxhash
  PRECOMPILED precompiled_hot)
syntropy_lump(syntropy_row 16)
syntropy_lump_apart(feeds/feed_rows.cc)
syntropy_lump_apart(counter.cc sites/decimal.cc sites/history.cc sites/history_format.cc)
if(SYNTROPY_SANITIZE)
  # GCC needs many minutes for a gnu::flatten function whose callees are instrumented.
  set_source_files_properties(collection.cc collection_edit.cc
                              PROPERTIES COMPILE_OPTIONS -fno-inline SKIP_PRECOMPILE_HEADERS ON)
endif()
