# Requests of clients that know no cluster, sent to whom they are for.
syntropy_library(
  syntropy_proxy
  SOURCES proxy_link.cc proxy_plan.cc proxy_pool.cc reply_matcher.cc
  LINK syntropy_commands syntropy_routing syntropy_rpc syntropy_services syntropy_config
       Boost::headers Threads::Threads
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_proxy 8)
