# Clients of a replica set, which go through the server's own I/O threads.
syntropy_library(
  simulation_relay
  SOURCES relay_clients.cc relay_history.cc sim_connection.cc sim_server.cc
  LINK simulation syntropy_network)
syntropy_lump(simulation_relay 8)

syntropy_test(relay_history_tests SOURCES relay_history_test.cc relay_history.cc LINK syntropy_flags)
