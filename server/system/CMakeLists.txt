# What the operating system knows of the process, and says to it.
syntropy_library(
  syntropy_system
  SOURCES
    byte_buffer.cc
    event_loop.cc
    figure_text.cc
    printable.cc
    process_limits.cc
    process_stats.cc
    sd_notify.cc
    tls.cc
  LINK syntropy_storage_base syntropy_tls fmt::fmt)
syntropy_lump(syntropy_system 8)
