# Where a request may run, and where slots should go. It is used without the rest of the cluster.
syntropy_library(
  syntropy_routing
  SOURCES cluster_plan.cc primary_watch.cc redirect.cc moves/slot_choice.cc
          machines/machine_report.cc
  LINK syntropy_keyspace syntropy_membership fmt::fmt)
syntropy_lump(syntropy_routing 8)

# The settings that nodes share. Services use them without the rest of the cluster.
syntropy_library(
  syntropy_settings
  SOURCES settings/setting_table.cc settings/settings_exchange.cc settings/shared_settings.cc
  LINK syntropy_rpc syntropy_keyspace fmt::fmt)
syntropy_lump(syntropy_settings 4)

# A node's part in a cluster.
syntropy_library(
  syntropy_cluster
  SOURCES cluster_node.cc
          duplicate_node_check.cc
          health_log.cc
          known_hosts.cc
          opening/lone_store.cc
          opening/migrate/old_member.cc
          opening/open_store.cc
          make_routing.cc
          membership_log.cc
          own_address.cc
          moves/leftovers.cc
          moves/slot_arrivals.cc
          moves/slot_mover.cc
          standing.cc
          state_store.cc
          write_fence.cc
          broadcasts.cc
          replication/witness_marks.cc
          sets/direct_link.cc
          sets/disk_watch.cc
          sets/leader_mark.cc
          sets/quorum_check.cc
          sets/relay_links.cc
          sets/seeding.cc
          sets/succession.cc
          sets/write_pause.cc
          settings/settings_driver.cc
          shard_peers.cc
          machines/front_agent.cc
          machines/node_agent.cc
  LINK syntropy_feed
       syntropy_membership
       syntropy_moves
       syntropy_routing
       syntropy_rpc
       syntropy_settings
       syntropy_shipping
       syntropy_snapshot
       syntropy_keyspace
       syntropy_trees
       spdlog::spdlog
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_cluster 12)
