syntropy_library(
  syntropy_protocol
  SOURCES rdb/packed_lists.cc resp/parser.cc resp/quoting.cc rdb/rdb_functions.cc rdb/rdb_json.cc rdb/rdb_reader.cc rdb/rdb_stream.cc
          rdb/rdb_shapes.cc rdb/rdb_string.cc rdb/rdb_value.cc rdb/rdb_writer.cc resp/reply_scanner.cc
          client/node_connection.cc client/client_socket.cc resp/reply_reader.cc
          resp/double_text.cc
  LINK syntropy_json syntropy_system syntropy::lzf Boost::headers)
syntropy_lump(syntropy_protocol 16)
syntropy_lump_apart(rdb/rdb_string.cc)
syntropy_lump_apart(rdb/rdb_writer.cc)
