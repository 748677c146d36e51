syntropy_test(
  resp_tests
  SOURCES packed_lists_test.cc parser_test.cc parser_limits_test.cc quoting_test.cc rdb_reader_test.cc rdb_string_test.cc rdb_value_test.cc rdb_writer_test.cc reply_test.cc
          reply_reader_test.cc node_connection_test.cc
  LINK syntropy_protocol)
syntropy_lump_apart(rdb_reader_test.cc rdb_value_test.cc)
syntropy_lump_apart(rdb_string_test.cc)
