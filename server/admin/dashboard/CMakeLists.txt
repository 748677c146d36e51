# The web page, /metrics and /healthz. Part of syntropyd, not of libsyntropy.a.
set(page api.js curve.js dialogs.js dom.js icon.svg index.html machines.js main.js node.js overview.js
         sites.js slots.js style.css)
list(TRANSFORM page PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/page/)
add_custom_command(
  OUTPUT page_files.cc
  COMMAND ${CMAKE_COMMAND} "-DFILES=${page}" -P ${CMAKE_CURRENT_SOURCE_DIR}/embed_page.cmake
  DEPENDS embed_page.cmake ${page}
  VERBATIM)

add_library(
  syntropy_dashboard STATIC
  action_plan.cc
  actions.cc
  dashboard.cc
  http_parser.cc
  http_server.cc
  logins.cc
  metrics.cc
  probes.cc
  survey.cc
  ${CMAKE_CURRENT_BINARY_DIR}/page_files.cc)
target_link_libraries(syntropy_dashboard PUBLIC syntropy_flags syntropy_node_calls
                                                nlohmann_json::nlohmann_json)
# Its speed matters less than the time to compile it.
target_compile_options(syntropy_dashboard PRIVATE $<$<CONFIG:Release>:-Og>)
syntropy_lump(syntropy_dashboard 12)
syntropy_lump_apart(http_parser.cc)
