# What the Debian packages hold. `cmake --install` leaves the components `server` and `tools` out:
# they write to /etc and /lib, whatever the prefix is. tools/package runs CPack on them.

set(syntropy_support ${PROJECT_SOURCE_DIR}/tools/package_support)
set(syntropy_units ${PROJECT_BINARY_DIR}/package/systemd)

# All units are hardened alike.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${syntropy_support}/hardening.conf)
function(syntropy_unit file template description config_name folder_name)
  file(READ ${syntropy_support}/hardening.conf hardening)
  configure_file(${syntropy_support}/${template}.service.in ${syntropy_units}/${file} @ONLY)
  install(FILES ${syntropy_units}/${file} DESTINATION /lib/systemd/system
          COMPONENT server EXCLUDE_FROM_ALL)
endfunction()
syntropy_unit(syntropy.service syntropy "Syntropy key-value store" syntropy syntropy)
syntropy_unit(syntropy@.service syntropy "Syntropy key-value store (%i)" %i syntropy-%i)
syntropy_unit(syntropy-archive.service syntropy-archive "Syntropy archiver" "" syntropy-backups)

install(TARGETS syntropy RUNTIME DESTINATION bin COMPONENT tools EXCLUDE_FROM_ALL)
install(TARGETS syntropyd RUNTIME DESTINATION bin COMPONENT server EXCLUDE_FROM_ALL)
install(FILES ${syntropy_support}/syntropy.conf DESTINATION /etc/syntropy
        COMPONENT server EXCLUDE_FROM_ALL)
install(FILES ${syntropy_support}/logrotate.conf DESTINATION /etc/logrotate.d
        RENAME syntropy-server COMPONENT server EXCLUDE_FROM_ALL)

execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6
                OUTPUT_VARIABLE syntropy_libstdcxx OUTPUT_STRIP_TRAILING_WHITESPACE)
configure_file(${syntropy_support}/CPackConfig.cmake.in ${PROJECT_BINARY_DIR}/CPackConfig.cmake @ONLY)
