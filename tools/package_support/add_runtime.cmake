# CPack runs this when it has staged the components. Debian 12's libstdc++ is older than the compiler's,
# so each package carries the compiler's, in a folder where no other program finds it.
foreach(component IN LISTS CPACK_COMPONENTS_ALL)
  string(TOUPPER ${component} upper)
  set(prefix "${CPACK_TEMPORARY_DIRECTORY}/${component}/usr")
  set(folder "${prefix}/lib/${CPACK_DEBIAN_${upper}_PACKAGE_NAME}")
  file(MAKE_DIRECTORY "${folder}")
  execute_process(COMMAND strip --strip-unneeded -o "${folder}/libstdc++.so.6"
                          "${CPACK_SYNTROPY_LIBSTDCXX}" COMMAND_ERROR_IS_FATAL ANY)
  file(CHMOD "${folder}/libstdc++.so.6" PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)

  file(GLOB_RECURSE users "${prefix}/bin/*" "${prefix}/lib/libsyntropy-c.so.*")
  foreach(user IN LISTS users)
    cmake_path(GET user PARENT_PATH home)
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY "${home}" OUTPUT_VARIABLE way)
    execute_process(COMMAND patchelf --set-rpath "$ORIGIN/${way}" "${user}"
                    COMMAND_ERROR_IS_FATAL ANY)
  endforeach()
endforeach()
