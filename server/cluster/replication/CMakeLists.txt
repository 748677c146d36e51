# The rules of replication that don't depend on how the log is shipped.
syntropy_library(
  syntropy_replication
  SOURCES ack_tracker.cc commit_point.cc migrate/old_history.cc tail/tail_keeper.cc
          tail/tail_verdict.cc witness.cc
  LINK syntropy_keyspace syntropy_membership syntropy_merge)
syntropy_lump(syntropy_replication 8)
