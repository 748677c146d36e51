# The command line tool. What its tests need is a library of its own, which is not part of
# libsyntropy.a.
add_library(
  syntropy_cli STATIC
  compare/compare_options.cc
  compare/comparison.cc
  compare/comparison_report.cc
  compare/directory_side.cc
  compare/directory_store.cc
  compare/endpoint.cc
  compare/key_repair.cc
  compare/node_side.cc
  node_status.cc
  node_status_format.cc
  node_options.cc
  progress.cc
  import/rdb_import.cc
  compare/resp_key_server.cc
  resp_router.cc
  compare/row_comparison.cc
  verify/store_check.cc
  verify/tree_problems.cc
  compare/value_repair.cc
  compare/resp_collection.cc
  compare/server_survey.cc
  compare/staged_copy.cc
  compare/text_server.cc)
target_link_libraries(
  syntropy_cli PUBLIC syntropy_flags syntropy_protocol syntropy_services syntropy_keyspace syntropy_trees
                      CLI11::CLI11 nlohmann_json::nlohmann_json fmt::fmt OpenSSL::SSL
                      OpenSSL::Crypto)
syntropy_use_precompiled(syntropy_cli precompiled_cli)
syntropy_lump(syntropy_cli 10)

add_library(
  syntropy_backup STATIC
  backup/archive_reach.cc
  backup/backup_catalog.cc
  backup/backup_file.cc
  backup/backup_folder.cc
  backup/backup_reader.cc
  backup/backup_run.cc
  backup/backup_source.cc
  backup/restore_state.cc
  backup/restore_target.cc)
target_link_libraries(syntropy_backup PUBLIC syntropy_cli syntropy_types syntropy::lzf syntropy::xxhash)
syntropy_use_precompiled(syntropy_backup precompiled_cli)
syntropy_lump(syntropy_backup 9)

syntropy_executable(
  syntropy
  SOURCES
    cluster.cc
    cluster_client.cc
    compare.cc
    compare/compare_rows.cc
    compare/compare_run.cc
    import.cc
    main.cc
    salvage.cc
    set_aside.cc
    simulate.cc
    snapshot.cc
    status.cc
    verify.cc
    verify/verify_node.cc
    version.cc
    backup.cc
    restore.cc
    import/aof_conversion.cc
    help_formatter.cc
  LINK syntropy_admin syntropy_backup syntropy_cli syntropy_cluster syntropy_node syntropy_simulate syntropy::jemalloc
  PRECOMPILED precompiled_cli)
syntropy_lump(syntropy 6 import/aof_conversion.cc help_formatter.cc)
