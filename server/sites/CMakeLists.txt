# Links between sites.
syntropy_library(
  syntropy_sites
  SOURCES cluster_home.cc
          compared_rows.cc
          group/edge_renewal.cc
          group/group_secret.cc
          group/invitation.cc
          link_channel.cc
          link_message.cc
          link_receiver.cc
          link_sender.cc
          link_table.cc
          link_terms.cc
          log_shipper.cc
          log_spill.cc
          lost_deletions.cc
          mark_book.cc
          purge/site_purger.cc
          site_link.cc
          site_node.cc
          site_store.cc
          site_upkeep.cc
  LINK syntropy_cluster syntropy_config syntropy_types syntropy::zstd
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_sites 21)
