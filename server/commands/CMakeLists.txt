syntropy_library(
  syntropy_commands
  SOURCES
    arguments.cc
    bitfield.cc
    bitmaps.cc
    bits.cc
    client.cc
    client_list.cc
    client_node_login.cc
    client_routing.cc
    client_tracking.cc
    client_write_acks.cc
    cluster.cc
    cluster_migrate.cc
    cluster_nodes.cc
    cluster_report.cc
    cluster_slot_stats.cc
    cluster_slots.cc
    cluster_view.cc
    collections.cc
    command.cc
    command_docs.cc
    command_info.cc
    config.cc
    connection.cc
    counting.cc
    diagnosis.cc
    digest.cc
    dump.cc
    expiry.cc
    function.cc
    geo.cc
    geo_query.cc
    hash_expiry.cc
    hashes.cc
    help.cc
    hyperloglogs.cc
    info.cc
    info_data.cc
    info_server.cc
    key_events.cc
    key_spec_parts.cc
    keys.cc
    latency.cc
    lcs.cc
    list_pops.cc
    lists.cc
    memory.cc
    migrate.cc
    object.cc
    pops.cc
    pubsub.cc
    reconcile.cc
    replication.cc
    scan.cc
    scan_arguments.cc
    script_loading.cc
    script_rules.cc
    script_run.cc
    scripts.cc
    sentinel.cc
    server.cc
    set_algebra.cc
    sets.cc
    slowlog.cc
    sort.cc
    sorted_set_algebra.cc
    sorted_set_ranges.cc
    sorted_sets.cc
    stream_arguments.cc
    stream_groups.cc
    stream_info.cc
    stream_pending.cc
    stream_reads.cc
    streams.cc
    strings.cc
    strings_numeric.cc
    strings_partial.cc
    sync.cc
    syntax.cc
    table.cc
    transactions.cc
    unknown_command.cc
    values.cc
  LINK syntropy_execution syntropy_services syntropy_types syntropy_resp syntropy_config
       syntropy_membership syntropy_routing syntropy_rpc syntropy_trees syntropy::hiredis
       OpenSSL::Crypto
  PRECOMPILED precompiled_logging)
syntropy_lump(
  syntropy_commands 8
  bitfield.cc bitmaps.cc bits.cc client.cc cluster.cc command.cc config.cc connection.cc digest.cc dump.cc
  expiry.cc function.cc hash_expiry.cc hashes.cc keys.cc latency.cc lcs.cc memory.cc migrate.cc
  object.cc pubsub.cc reconcile.cc replication.cc scan.cc scripts.cc sentinel.cc server.cc
  set_algebra.cc sets.cc slowlog.cc strings.cc strings_numeric.cc strings_partial.cc sync.cc
  table.cc transactions.cc)
