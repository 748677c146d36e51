# The command line tool. What its tests need is a library of its own, which is not part of
# libsyntropy.a.
add_library(
  syntropy_cli STATIC
  compare_options.cc
  comparison.cc
  comparison_report.cc
  directory_side.cc
  directory_store.cc
  endpoint.cc
  key_repair.cc
  node_connection.cc
  node_side.cc
  node_status.cc
  node_status_format.cc
  node_stream.cc
  password_options.cc
  progress.cc
  rdb_import.cc
  resp_key_server.cc
  resp_router.cc
  row_comparison.cc
  store_check.cc
  tree_problems.cc
  value_repair.cc
  resp_collection.cc
  server_survey.cc
  staged_copy.cc
  text_server.cc)
target_link_libraries(
  syntropy_cli PUBLIC syntropy_flags syntropy_resp syntropy_services syntropy_keyspace syntropy_trees
                      syntropy::hiredis CLI11::CLI11 nlohmann_json::nlohmann_json fmt::fmt OpenSSL::SSL
                      OpenSSL::Crypto)
syntropy_use_precompiled(syntropy_cli precompiled_cli)
syntropy_lump(syntropy_cli 10)

add_library(
  syntropy_backup STATIC
  archive_reach.cc
  backup_catalog.cc
  backup_file.cc
  backup_folder.cc
  backup_reader.cc
  backup_run.cc
  backup_source.cc
  restore_state.cc
  restore_target.cc)
target_link_libraries(syntropy_backup PUBLIC syntropy_cli syntropy_types syntropy::lzf syntropy::xxhash)
syntropy_use_precompiled(syntropy_backup precompiled_cli)
syntropy_lump(syntropy_backup 9)

syntropy_executable(
  syntropy
  SOURCES
    cluster.cc
    cluster_client.cc
    compare.cc
    compare_rows.cc
    compare_run.cc
    import.cc
    main.cc
    salvage.cc
    simulate.cc
    snapshot.cc
    status.cc
    verify.cc
    verify_node.cc
    version.cc
    backup.cc
    restore.cc
    cluster_waits.cc
    lost_shard.cc
    aof_conversion.cc
    help_formatter.cc
  LINK syntropy_backup syntropy_cli syntropy_cluster syntropy_node syntropy_simulate syntropy::jemalloc
  PRECOMPILED precompiled_cli)
syntropy_lump(syntropy 6 aof_conversion.cc help_formatter.cc)
