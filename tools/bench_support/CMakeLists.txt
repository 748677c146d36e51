# What tools/bench needs besides its Python files.
syntropy_executable(
  syntropy_bench_bus
  SOURCES bus.cc
  LINK syntropy_rpc fmt::fmt CLI11::CLI11 syntropy::jemalloc
  PRECOMPILED precompiled_cli)
syntropy_executable(
  syntropy_bench_reconcile
  SOURCES reconcile.cc
  LINK syntropy_merkle fmt::fmt CLI11::CLI11 syntropy::jemalloc
  PRECOMPILED precompiled_cli)
syntropy_executable(
  syntropy_bench_load
  SOURCES load/main.cc load/load_run.cc load/request_maker.cc
  LINK syntropy_protocol CLI11::CLI11
  PRECOMPILED precompiled_cli)
syntropy_lump(syntropy_bench_load 8)
syntropy_executable(
  syntropy_bench_embedded
  SOURCES embedded.cc ${PROJECT_SOURCE_DIR}/server/node/embedded/c_api.cc
  LINK syntropy_node syntropy::rocksdb spdlog::spdlog CLI11::CLI11
  PRECOMPILED precompiled_cli)
set_target_properties(syntropy_bench_embedded PROPERTIES EXCLUDE_FROM_ALL ON)
