syntropy_test(own_records_tests SOURCES own_records_test.cc ../../support/fault_file_system.cc
              LINK memory_engine syntropy_keyspace)
