# The cores in virtual time; for `syntropy simulate` and for tests.
add_library(syntropy_simulate STATIC chart.cc membership_cluster.cc scale_study.cc
                                     reconciliation_study.cc)
syntropy_lump(syntropy_simulate 8)
target_link_libraries(syntropy_simulate PUBLIC syntropy_flags syntropy_membership fmt::fmt)
syntropy_use_precompiled(syntropy_simulate precompiled_common)
