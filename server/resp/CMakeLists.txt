syntropy_library(
  syntropy_resp
  SOURCES packed_lists.cc parser.cc quoting.cc rdb_functions.cc rdb_reader.cc rdb_stream.cc
          rdb_shapes.cc rdb_string.cc rdb_value.cc rdb_writer.cc
  LINK syntropy::lzf Boost::headers)
