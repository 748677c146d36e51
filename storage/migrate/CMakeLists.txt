syntropy_library(
  syntropy_migrate
  SOURCES sites_counters.cc store_migration.cc unit.cc
  LINK syntropy_log)
syntropy_lump(syntropy_migrate 8)
