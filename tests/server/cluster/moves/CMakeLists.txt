syntropy_test(
  move_tests
  SOURCES moved_rows_test.cc slot_codec_test.cc slot_move_test.cc
  LINK memory_engine syntropy_moves syntropy_types)
