# What `cmake --install` puts down, in two components: `programs`, and `library`: libsyntropy.a, its
# headers and the CMake package that finds them, and libsyntropy-c.so with its file for pkg-config.

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
set(syntropy_package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/syntropy)

if(SYNTROPY_BUILD_PROGRAMS)
  install(TARGETS syntropyd syntropy RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT programs)
endif()

target_include_directories(libsyntropy
                           INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
install(
  CODE "if(NOT EXISTS \"$<TARGET_FILE:libsyntropy>\")
  message(FATAL_ERROR \"The library isn't built yet: build the target libsyntropy first, or install \"
    \"the programs alone with --component programs\")
endif()"
  COMPONENT library)
install(
  TARGETS libsyntropy
  EXPORT syntropy-targets
  ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library)
if(TARGET syntropy-c)
  install(TARGETS syntropy-c LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library
                                     NAMELINK_COMPONENT library)
  # The file names its prefix by its own place, so an installation can be moved.
  file(RELATIVE_PATH syntropy_pc_to_prefix ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
  configure_file(${PROJECT_SOURCE_DIR}/tools/cmake/syntropy.pc.in syntropy.pc @ONLY)
  install(
    FILES ${PROJECT_BINARY_DIR}/syntropy.pc
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
    COMPONENT library)
endif()
install(
  DIRECTORY ${syntropy_headers}/syntropy
  DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}
  COMPONENT library)
install(
  EXPORT syntropy-targets
  NAMESPACE syntropy::
  DESTINATION ${syntropy_package_dir}
  COMPONENT library)

configure_package_config_file(
  ${PROJECT_SOURCE_DIR}/tools/cmake/syntropy-config.cmake.in
  ${PROJECT_BINARY_DIR}/syntropy-config.cmake INSTALL_DESTINATION ${syntropy_package_dir})
write_basic_package_version_file(${PROJECT_BINARY_DIR}/syntropy-config-version.cmake
                                 COMPATIBILITY SameMajorVersion)
install(
  FILES ${PROJECT_BINARY_DIR}/syntropy-config.cmake
        ${PROJECT_BINARY_DIR}/syntropy-config-version.cmake
        ${PROJECT_SOURCE_DIR}/tools/cmake/SyntropyFindParts.cmake
  DESTINATION ${syntropy_package_dir}
  COMPONENT library)

if(PROJECT_IS_TOP_LEVEL AND SYNTROPY_BUILD_PROGRAMS)
  include(SyntropyPackages)
endif()
