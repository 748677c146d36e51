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
  guards/confirmation.cc
  guards/linked_site.cc
  compare/side_options.cc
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
  compare/resp_document.cc
  compare/server_survey.cc
  compare/staged_copy.cc
  compare/text_server.cc
  compare/explain/explanation.cc
  compare/explain/explanation_format.cc
  compare/explain/key_explanation.cc
  compare/explain/row_explanation.cc
  feed/feed_tail.cc
  topology.cc
  inner_ports.cc)
target_link_libraries(
  syntropy_cli PUBLIC syntropy_flags syntropy_protocol syntropy_services syntropy_keyspace syntropy_trees
                      syntropy_routing syntropy_cluster syntropy_feed syntropy_feed_reader
                      CLI11::CLI11 nlohmann_json::nlohmann_json fmt::fmt OpenSSL::SSL
                      OpenSSL::Crypto)
syntropy_use_precompiled(syntropy_cli precompiled_cli)
syntropy_lump(syntropy_cli 30)
syntropy_lump_apart(compare/comparison.cc compare/comparison_report.cc compare/key_repair.cc
                    compare/node_side.cc)

# The simulation reads feeds as the tool does.
add_library(syntropy_feed_reader STATIC feed/feed_line.cc feed/feed_order.cc)
target_link_libraries(syntropy_feed_reader PUBLIC syntropy_flags syntropy_protocol
                      PRIVATE nlohmann_json::nlohmann_json OpenSSL::Crypto)

add_library(
  syntropy_backup STATIC
  backup/archive_order.cc
  backup/archived_rows.cc
  backup/backup_link.cc
  backup/remote_changes.cc
  backup/remote_source.cc
  backup/restore_state.cc
  backup/restore_target.cc
  backup/sorted_parts.cc
  backup/undo/event_undo.cc
  backup/undo/later_writes.cc
  backup/undo/value_replay.cc)
target_link_libraries(syntropy_backup PUBLIC syntropy_cli syntropy_backup_files)
syntropy_use_precompiled(syntropy_backup precompiled_common)
syntropy_lump(syntropy_backup 24)

add_library(
  syntropy_follow STATIC
  follow/change_tracker.cc
  follow/follow_state.cc
  follow/key_copier.cc
  follow/left_behind.cc
  follow/live_move.cc
  follow/move_end.cc
  follow/source_stream.cc
  follow/switch_over.cc)
target_link_libraries(syntropy_follow PUBLIC syntropy_backup syntropy_migration)
syntropy_use_precompiled(syntropy_follow precompiled_common)
syntropy_lump(syntropy_follow 8)

syntropy_executable(
  syntropy
  SOURCES
    certificates.cc
    certificates/authority.cc
    certificates/member_config.cc
    cluster.cc
    machines.cc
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
    follow.cc
    compare/backup_node.cc
    import/aof_conversion.cc
    help_formatter.cc
    site.cc
    site_admin.cc
    feed/feed_command.cc
  LINK syntropy_admin syntropy_backup syntropy_build_commit syntropy_cli syntropy_cluster syntropy_follow syntropy_node
       syntropy_simulate syntropy::jemalloc
  PRECOMPILED precompiled_cli)
syntropy_lump(syntropy 26)
