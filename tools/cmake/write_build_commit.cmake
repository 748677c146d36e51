# cmake -DSOURCE=<folder> -DOUTPUT=<file> -P write_build_commit.cmake
#
# Writes the source that defines kBuildCommit (server/services/version.h), if the commit has changed.
set(commit "")
if(EXISTS ${SOURCE}/.git)
  execute_process(
    COMMAND git describe --always --abbrev=8 --dirty --exclude=*
    WORKING_DIRECTORY ${SOURCE}
    OUTPUT_VARIABLE commit
    OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(NOT commit MATCHES "^[0-9a-f]+(-dirty)?$")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT ${OUTPUT} CONTENT
     "namespace syntropy {\nextern const char* const kBuildCommit = \"${commit}\";\n}\n")
