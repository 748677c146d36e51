# Operations on a cluster, for `syntropy cluster` and the dashboard. Not part of libsyntropy.a.
add_library(syntropy_admin STATIC node_caller.cc operations.cc recovery.cc step_runner.cc)
target_link_libraries(syntropy_admin PUBLIC syntropy_flags syntropy_health syntropy_protocol
                                            syntropy_routing syntropy_rpc)
syntropy_lump(syntropy_admin 4)

# The same calls from inside a node.
add_library(syntropy_node_calls STATIC node_calls.cc)
target_link_libraries(syntropy_node_calls PUBLIC syntropy_admin syntropy_network)
syntropy_use_precompiled(syntropy_node_calls precompiled_common)
