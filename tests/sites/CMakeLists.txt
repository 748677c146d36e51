# Groups of sites in virtual time, and the parts of links by themselves.
syntropy_library(
  site_simulation
  SOURCES row_text.cc
          site_clients.cc
          site_ledger.cc
          site_operator.cc
          site_simulation.cc
          site_troubles.cc
          site_values.cc
          site_world.cc
  LINK simulation syntropy_sites
  PRECOMPILED precompiled_logging)
syntropy_lump(site_simulation 12)

syntropy_executable(simulate_sites SOURCES simulate_sites.cc LINK site_simulation syntropy::jemalloc)
syntropy_executable(embedded_edge SOURCES embedded_edge.cc LINK syntropy_node spdlog::spdlog)

syntropy_test(
  site_tests SOURCES document_sites_test.cc edge_surplus_test.cc link_test.cc log_shipper_test.cc shipping_delay_test.cc site_link_test.cc site_model_test.cc site_simulation_test.cc
                     site_purger_test.cc site_store_test.cc stored_counters_test.cc
  LINK site_simulation syntropy::jemalloc)
target_compile_definitions(site_tests PRIVATE SYNTROPY_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
