# The one way to run a command: admit, run, commit, wait until durable, reply.
syntropy_library(
  syntropy_execution
  SOURCES execution.cc
  LINK syntropy_services syntropy_routing syntropy_keyspace
  PRECOMPILED precompiled_logging)
