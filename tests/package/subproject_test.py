"""Another project builds Syntropy along with itself: subproject_test.py <folder of this build>.

What its build would do is read from its commands. Only its own program is built, with the library
of this build, as another copy of that would take minutes.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.path.abspath(sys.argv.pop())
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(other LANGUAGES CXX)
set(CMAKE_BUILD_TYPE Debug)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
enable_testing()
%s
add_subdirectory(program)
"""
# In a folder of its own: there the library's parts must be known as well.
PROGRAM = """add_executable(other %s/docs/examples/embedded/main.cc)
target_link_libraries(other PRIVATE syntropy::syntropy)
"""
FETCHED = """include(FetchContent)
FetchContent_Declare(syntropy GIT_REPOSITORY "file://%s" GIT_TAG main)
FetchContent_MakeAvailable(syntropy)"""
ADDED = f"add_subdirectory({TOP} syntropy)"


class Subproject(unittest.TestCase):
    def run_in(self, folder, *command):
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout[-3000:] + done.stderr[-3000:])
        return done.stdout

    def configure(self, way):
        """The build folder of a project that has Syntropy by `way`."""
        folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, folder)
        os.mkdir(os.path.join(folder, "program"))
        for name, text in (("CMakeLists.txt", PROJECT % way),
                           ("program/CMakeLists.txt", PROGRAM % TOP)):
            with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
                file.write(text)
        self.run_in(folder, "cmake", "-G", "Ninja", "-B", "build")
        return os.path.join(folder, "build")

    def repository(self):
        """A git repository of the sources as they are now, whether they are committed or not."""
        folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, folder)
        self.run_in(folder, "git", "init", "--initial-branch=main")
        git = ("git", f"--git-dir={folder}/.git", f"--work-tree={TOP}", "-c", "user.name=test",
               "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false")
        self.run_in(TOP, *git, "add", "CMakeLists.txt", "storage", "merkle", "membership", "rpc",
                    "server", "tools", "docs")
        self.run_in(TOP, *git, "commit", "--message=sources")
        return folder

    def test_fetched_it_is_the_library_and_no_more(self):
        build = self.configure(FETCHED % self.repository())
        commands = self.run_in(build, "ninja", "-t", "commands").splitlines()
        self.assertTrue(any("storage/keyspace/keyspace.cc" in line for line in commands))
        self.assertFalse([line for line in commands if "-Werror" in line][:1])
        self.assertFalse([line for line in commands if "bin/syntropyd" in line][:1])
        self.assertIn("Total Tests: 0", self.run_in(build, "ctest", "-N"))
        self.run_in(build, "cmake", "--install", ".", "--prefix", "prefix")
        self.assertFalse(os.path.exists(os.path.join(build, "prefix")))

    def test_added_it_is_linked_and_works(self):
        build = self.configure(ADDED)
        commands = self.run_in(build, "ninja", "-t", "commands", "program/other").splitlines()
        compile_it, link_it = (line for line in commands if "program/CMakeFiles/other.dir" in line)
        library = next(word for word in link_it.split() if word.endswith("libsyntropy.a"))
        os.makedirs(os.path.dirname(os.path.join(build, library)), exist_ok=True)
        os.symlink(os.path.join(BUILD, "lib", "libsyntropy.a"), os.path.join(build, library))
        os.makedirs(os.path.join(build, "program", "CMakeFiles", "other.dir"), exist_ok=True)
        for command in (compile_it, link_it):
            self.run_in(build, "sh", "-c", command)
        self.assertIn("3 users", self.run_in(build, "program/other", os.path.join(build, "data")))


if __name__ == "__main__":
    unittest.main()
