# Log shipping between the members of a shard: the cores, and what runs them.
syntropy_library(
  syntropy_shipping
  SOURCES changed_keys.cc
          commit_buffer.cc
          driver.cc
          follow_plan.cc
          follower_jobs.cc
          keyspace_store.cc
          message.cc
          primary.cc
          replay_schedule.cc
          replica.cc
          replica_link.cc
          rounds.cc
          row_tail.cc
          status_board.cc
  LINK syntropy_replication syntropy_rpc syntropy_trees syntropy_upkeep fmt::fmt syntropy::xxhash)
syntropy_lump(syntropy_shipping 16)
