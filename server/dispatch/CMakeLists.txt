# From what a client sends to its reply, without its socket.
syntropy_library(
  syntropy_dispatch
  SOURCES
    dispatcher.cc
    dispatcher_cluster.cc
    dispatcher_eviction.cc
    dispatcher_proxy.cc
    dispatcher_scripts.cc
    dispatcher_series.cc
    dispatcher_waiters.cc
    rehearsal.cc
    session.cc
  LINK syntropy_commands syntropy_proxy syntropy_routing syntropy_services syntropy_keyspace
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_dispatch 5)
