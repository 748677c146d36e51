syntropy_library(
  syntropy_storage_base
  SOURCES splices/changed_ranges.cc
          clock.cc
          hlc.cc
          lineage_id.cc
          random.cc
          request_budget.cc
          row_digest.cc
          slot.cc
          slot_ranges.cc
          slot_stamps.cc
          row_block.cc
          splices/splice.cc
          threads/job_threads.cc
  LINK syntropy::xxhash Threads::Threads)
syntropy_lump(syntropy_storage_base 13)
syntropy_lump_apart(row_digest.cc)

# Not every system builds xxHash with it.
include(CheckCXXSymbolExists)
block()
set(CMAKE_REQUIRED_LIBRARIES syntropy::xxhash)
check_cxx_symbol_exists(XXH3_128bits_withSeed_dispatch xxh_x86dispatch.h SYNTROPY_XXHASH_DISPATCH)
endblock()
if(SYNTROPY_XXHASH_DISPATCH)
  set_source_files_properties(row_digest.cc PROPERTIES COMPILE_DEFINITIONS SYNTROPY_XXHASH_DISPATCH
                                                       SKIP_PRECOMPILE_HEADERS ON)
endif()
