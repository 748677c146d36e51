# The processes of a machine. Part of syntropyd, not of libsyntropy.a.
add_library(syntropy_machine STATIC front.cc machine_node.cc node_config.cc node_folders.cc
                                    node_process.cc)
target_link_libraries(syntropy_machine PUBLIC syntropy_dashboard syntropy_cluster syntropy_sites)
syntropy_use_precompiled(syntropy_machine precompiled_logging)
syntropy_lump(syntropy_machine 5)
