# Writes page_files.cc, which holds the text files FILES (see page_files.h).
set(code "#include \"server/admin/dashboard/page_files.h\"\n\n")
string(APPEND code "std::string_view syntropy::page_file(std::string_view name) {\n")
foreach(path IN LISTS FILES)
  cmake_path(GET path FILENAME name)
  file(READ "${path}" text)
  string(APPEND code "  if (name == \"${name}\") return R\"page(${text})page\";\n")
endforeach()
file(WRITE page_files.cc "${code}  return {};\n}\n")
