# Sockets and the threads that serve them.
syntropy_library(
  syntropy_network
  SOURCES
    io_balance.cc
    io_pool.cc
    io_thread.cc
    parked_clients.cc
    posted_push.cc
    listener.cc
    reply_sender.cc
    relay_port.cc
    guest_port.cc
    admin_notes.cc
    relay_notes.cc
  LINK syntropy_dispatch syntropy_cluster syntropy_system Boost::headers Threads::Threads
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_network 12)
