# Replication between nodes: sessions without I/O.
syntropy_library(
  syntropy_replication
  SOURCES ack_tracker.cc
          commit_point.cc
          comparison.cc
          copy/spool_copy.cc
          copy/staged_copy.cc
          primary_session.cc
          replica_session.cc
          row_steps.cc
          stream.cc
          tail/known_commit.cc
          tail/tail_exchange.cc
          tail/tail_keeper.cc
          tail/tail_verdict.cc
          tree_sessions.cc
          witness.cc
  LINK syntropy_keyspace syntropy_membership syntropy_merkle syntropy_trees)
syntropy_lump(syntropy_replication 15)
