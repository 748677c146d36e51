# Clusters of machines in virtual time.
syntropy_library(machine_simulation SOURCES fleet.cc key_clients.cc machine_simulation.cc
                                            sim_machine.cc LINK simulation)
syntropy_lump(machine_simulation 4)
