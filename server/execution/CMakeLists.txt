# The two rules that the simulation runs as well: who may run, and when a reply may leave.
syntropy_library(
  syntropy_admission
  SOURCES admission.cc reply_gate.cc
  LINK syntropy_routing)
syntropy_lump(syntropy_admission 2)

# The one way to run a command: admit, run, commit, wait until durable, reply.
syntropy_library(
  syntropy_execution
  SOURCES access_checks.cc client_report.cc context.cc execution.cc key_positions.cc
          unknown_command.cc watch_check.cc
  LINK syntropy_admission syntropy_services syntropy_keyspace
  PRECOMPILED precompiled_logging)
syntropy_lump(syntropy_execution 8)
