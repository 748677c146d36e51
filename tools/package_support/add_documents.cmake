# CPack runs this when it has staged the components, before it packs them.
foreach(component IN LISTS CPACK_COMPONENTS_ALL)
  string(TOUPPER ${component} upper)
  execute_process(
    COMMAND python3 -B -m package_support.documents "${CPACK_TEMPORARY_DIRECTORY}/${component}/usr"
            "${CPACK_DEBIAN_${upper}_PACKAGE_NAME}"
            "${CPACK_PACKAGE_VERSION}-${CPACK_DEBIAN_PACKAGE_RELEASE}" "${CPACK_PACKAGE_CONTACT}"
    WORKING_DIRECTORY "${CMAKE_CURRENT_LIST_DIR}/.." COMMAND_ERROR_IS_FATAL ANY)
endforeach()
