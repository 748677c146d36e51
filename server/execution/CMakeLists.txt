# The one way to run a command: admit, run, commit, wait until durable, reply.
syntropy_library(
  syntropy_execution
  SOURCES access_checks.cc context.cc execution.cc key_positions.cc client_report.cc
          unknown_command.cc
  LINK syntropy_services syntropy_routing syntropy_keyspace
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_execution 8)
