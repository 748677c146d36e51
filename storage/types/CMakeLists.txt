syntropy_library(
  syntropy_types
  SOURCES collection_reader.cc
          hash.cc
          set.cc
          spread_collection.cc
          stored_value.cc
          string_reader.cc
          string_value.cc
  LINK syntropy_keyspace)
