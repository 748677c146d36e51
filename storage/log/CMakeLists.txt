syntropy_library(
  syntropy_log
  SOURCES backup_item.cc
          backup_patched_row.cc
          log_record.cc
          site_log.cc
          writer_role.cc
  LINK syntropy_engine)
syntropy_lump(syntropy_log 8)
