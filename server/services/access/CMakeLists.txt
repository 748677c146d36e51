# Users and what they may do.
syntropy_library(
  syntropy_access
  SOURCES access_control.cc denial_log.cc selector.cc user.cc user_files.cc
  LINK syntropy_config syntropy_rpc spdlog::spdlog
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_access 8)
