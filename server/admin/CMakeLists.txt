# Operations on a cluster, for `syntropy cluster` and the dashboard. Not part of libsyntropy.a.
add_library(syntropy_admin STATIC node_caller.cc operations.cc recovery.cc step_runner.cc)
target_link_libraries(syntropy_admin PUBLIC syntropy_flags syntropy_health syntropy_protocol
                                            syntropy_routing syntropy_rpc)
syntropy_lump(syntropy_admin 4)
