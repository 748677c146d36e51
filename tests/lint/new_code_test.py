"""Shows that the checks of new code bite, and that they leave the release alone."""

import json
import os
import shutil
import tempfile
import unittest

import new_code
import tidy

GOOD = "#include <cstdint>\n\nint twice(int number) { return 2 * number; }\n"
LONG = "int f(long a) {\n  return a   +  1;\n}\n"
COPIES = """#include <string>
namespace {
bool empty(std::string text) { return text.size() == 0; }
}
bool %s(const char* text) { return empty(text); }
"""
# As CMake writes them for GCC with precompiled headers: clang can't read those.
COMMAND = ("/usr/bin/c++ -DTWO=2 -I{top} -isystem {top}/lib -O2 -fpch-preprocess -std=c++23 -Werror"
           " -Winvalid-pch -include {top}/build/cmake_pch.hxx -o a.cc.o -c {top}/storage/a.cc")


class Files(unittest.TestCase):
    def test_what_the_release_had_is_left_alone(self):
        files = {"storage/old.cc": "", "storage/new.h": "", "tests/new.py": "", "docs/a.md": "",
                 "tools/new": "#!/usr/bin/env python3\n", "tools/shell": "#!/usr/bin/env bash\n"}
        self.assertEqual(new_code.new_files(files, {"storage/old.cc"}),
                         (["storage/new.h"], ["tests/new.py", "tools/new"]))

    def test_the_release_is_known(self):
        self.assertIn("storage/base/status.h", new_code.released())
        self.assertNotIn("tests/lint/new_code.py", new_code.released())


class Tree(unittest.TestCase):
    """A tree with our settings."""

    def setUp(self):
        self.top = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.top)
        for name in (".clang-format", ".clang-tidy", ".flake8", ".mypy.ini"):
            shutil.copy(os.path.join(new_code.TOP, name), self.top)
        self.write("build/compile_commands.json",
                   json.dumps([{"file": "a.cc", "command": COMMAND.format(top=self.top)}]))

    def write(self, path, text):
        os.makedirs(os.path.dirname(os.path.join(self.top, path)), exist_ok=True)
        with open(os.path.join(self.top, path), "w", encoding="utf-8") as file:
            file.write(text)

    def check(self, name, files):
        """What the check says of the files, all of them new."""
        for path, text in files.items():
            self.write(path, text)
        cpp, python = new_code.new_files(files, ())
        try:
            return new_code.CHECKS[name](cpp, python, self.top, self.top + "/build")
        except SystemExit:
            self.skipTest(f"no tool for {name}")

    def test_format(self):
        said = self.check("format", {"storage/a.cc": GOOD, "tests/b.cc": LONG})
        self.assertIn("clang-format -i tests/b.cc", said)
        self.assertEqual(self.check("format", {"storage/a.cc": GOOD}), "")

    def test_python(self):
        said = self.check("python", {"tests/a.py": "import os\n", "tests/b.py": "A = 1\n"})
        self.assertIn("tests/a.py:1:1: F401", said)
        self.assertNotIn("b.py", said)

    def test_types_are_asked_of_tools_and_not_of_tests(self):
        untyped = "def twice(number):\n    return 2 * number\n"
        typed = "def twice(number: int) -> int:\n    return 2 * number\n"
        self.assertIn("tools/a.py:1", self.check("types", {"tools/a.py": untyped}))
        self.assertIn("return", self.check("types", {"tools/a.py": typed.replace("2", "'2'")}))
        self.assertEqual(self.check("types", {"tools/a.py": typed, "tests/a.py": untyped}), "")

    def test_tidy(self):
        said = self.check("tidy", {"storage/a.cc": GOOD, "storage/b.cc": COPIES % "b",
                                   "tests/c.cc": COPIES % "c"})
        self.assertIn("storage/b.cc:3", said)
        self.assertIn("performance-unnecessary-value-param", said)
        self.assertNotIn("c.cc", said)

    def test_the_analyzer_follows_the_paths_of_each_file_in_a_lump(self):
        null = "int read(bool any) {\n  const int* none = nullptr;\n  return any ? *none : 0;\n}\n"
        files = {"storage/a.cc": GOOD, "storage/b.cc": null}
        self.assertEqual(self.check("tidy", files), "")  # the analyzer must not take that for clean
        self.assertRegex(self.check("analyzer", files), r"storage/b.cc:3.*NullDereference")

    def test_tidy_looks_into_new_headers_and_not_into_old_ones(self):
        self.write("storage/old.h", "#pragma once\n" + COPIES % "old")
        new = {"storage/a.cc": '#include "storage/old.h"\n', "storage/b.h": "#pragma once\n"}
        self.assertEqual(self.check("tidy", new), "")
        new["storage/b.h"] += "#define TWICE(a) 2 * a\n"
        self.assertIn("storage/b.h:2", self.check("tidy", new))

    def test_tidy_remembers_what_was_clean_until_a_header_changes(self):
        self.write("storage/old.h", "#pragma once\nusing Number = int;\n")
        new = {"storage/a.cc": '#include "storage/old.h"\nNumber number() { return 1; }\n'}
        self.assertEqual(self.check("tidy", new), "")
        tool = shutil.which("false")  # would be a complaint
        self.assertEqual(tidy.check(tool, list(new), self.top, self.top + "/build"), "")
        self.write("storage/old.h", "#pragma once\nstruct Number {};\n")
        self.assertIn("storage/a.cc:2", self.check("tidy", new))


class Lumps(unittest.TestCase):
    def test_files_that_define_the_same_name_are_apart(self):
        texts = {"a.cc": "namespace {\nconstexpr int kMost = 1;\n}\n",
                 "b.cc": "const A kMost[] = {\n",
                 "c.cc": "void C::go() {\n}\n", "d.cc": "void D::go() {\n}\n"}
        self.assertEqual(tidy.lumps(texts), [["a.cc", "c.cc", "d.cc"], ["b.cc"]])
        self.assertEqual(len(tidy.lumps(texts, size=1)), 4)

    def test_a_clash_makes_no_further_lump_if_a_full_one_agrees(self):
        texts = {"a.cc": "", "b.cc": "", "c.cc": "int go() {\n", "d.cc": "int go() {\n"}
        self.assertEqual(tidy.lumps(texts, size=2), [["a.cc", "b.cc", "d.cc"], ["c.cc"]])

    def test_equal_aliases_and_destructors_are_no_clash(self):
        texts = {"a.cc": "using A = B::C;\nclass File {\n", "c.cc": "using A = int;\n",
                 "b.cc": "using A = B::C;\nPool::File::~File() {\n"}
        self.assertEqual(tidy.lumps(texts), [["a.cc", "b.cc"], ["c.cc"]])

    def test_a_type_is_known_by_its_name_and_not_by_its_base(self):
        texts = {"a.cc": "enum class A : uint8_t {\nclass B final : public Base {\n",
                 "b.cc": "enum class C : uint8_t {\nclass D final : public Base {\n",
                 "c.cc": "struct B {\n"}
        self.assertEqual(tidy.lumps(texts), [["a.cc", "b.cc"], ["c.cc"]])

    def test_a_constant_of_a_file_is_apart_from_one_of_a_header(self):
        texts = {"a.cc": '#include "a.h"\n', "a.h": "inline constexpr int kStep = 1;\n",
                 "b.cc": "namespace {\nconstexpr int kStep = 2;\n}\n"}
        with tempfile.TemporaryDirectory() as top:
            for path, text in texts.items():
                with open(os.path.join(top, path), "w", encoding="utf-8") as file:
                    file.write(text)
            definitions = {path: tidy.definitions_seen(path, top) for path in texts}
        self.assertEqual(tidy.lumps(texts, definitions=definitions), [["a.cc", "a.h"], ["b.cc"]])

    def test_all_cores_get_as_many_lumps(self):
        self.assertEqual(tidy.lump_size(4 * tidy.LUMP, cores=2), tidy.LUMP)
        self.assertEqual(tidy.lump_size(5 * 6 * 40, cores=2), 200)
        self.assertEqual(tidy.lump_size(3, cores=2), tidy.MIN_LUMP)


if __name__ == "__main__":
    unittest.main()
