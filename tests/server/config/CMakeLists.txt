syntropy_test(config_tests
  SOURCES
    config_store_test.cc
    glob_test.cc
    help_test.cc
    load_test.cc
    options_test.cc
    paths_test.cc
    rewrite_test.cc
    sd_notify_test.cc
    secrets_test.cc
    temp_dir.cc
    text_file_test.cc
  LINK syntropy_config syntropy_system)
if(TARGET config_tests)
  target_compile_definitions(config_tests
                             PRIVATE SYNTROPY_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
endif()
