# libsyntropy.a, with everything that the folder targets hold, and its public headers. A program that
# embeds a node links syntropy::syntropy, whether it has found an installed package or builds Syntropy
# along with itself.

# One archive from the objects of all folders: who embeds a node links one thing, and our folders
# stay our own business. Named libsyntropy because `syntropy` is the command line tool.
add_library(libsyntropy STATIC)
add_library(syntropy::syntropy ALIAS libsyntropy)
set_target_properties(libsyntropy PROPERTIES OUTPUT_NAME syntropy EXPORT_NAME syntropy
                                             LINKER_LANGUAGE CXX)
get_property(syntropy_libraries GLOBAL PROPERTY SYNTROPY_LIBRARIES)
foreach(library IN LISTS syntropy_libraries)
  target_sources(libsyntropy PRIVATE $<TARGET_OBJECTS:${library}>)
endforeach()
target_link_libraries(libsyntropy PRIVATE Threads::Threads fmt::fmt spdlog::spdlog
                                          syntropy::rocksdb syntropy::xxhash syntropy::lzf
                                          syntropy::lua syntropy::lz4 syntropy::zstd
                                          syntropy::json_libraries
                                          syntropy::protobuf OpenSSL::SSL OpenSSL::Crypto)
target_compile_features(libsyntropy INTERFACE cxx_std_20)
if(SYNTROPY_SANITIZE)
  target_link_options(libsyntropy INTERFACE -fsanitize=${SYNTROPY_SANITIZERS})
endif()

# The headers as an installation has them, so that no other folder of ours is in their users' sight.
# In the source tree status.h only points to storage/base/status.h, which includes nothing of ours.
set(syntropy_headers ${PROJECT_BINARY_DIR}/package/include)
file(GLOB syntropy_public CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/server/public/syntropy/*.h)
list(FILTER syntropy_public EXCLUDE REGEX "/status\\.h$")
foreach(header IN LISTS syntropy_public ITEMS ${PROJECT_SOURCE_DIR}/storage/base/status.h)
  cmake_path(GET header FILENAME name)
  configure_file(${header} ${syntropy_headers}/syntropy/${name} COPYONLY)
endforeach()
target_include_directories(libsyntropy INTERFACE $<BUILD_INTERFACE:${syntropy_headers}>)
