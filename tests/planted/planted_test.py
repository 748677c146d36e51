"""Every planted fault applies to one place and asks tests that exist; and how the tool reads its
list, plants, and hears what a test program says. Compiles nothing."""

import fnmatch
import glob
import os
import re
import sys
import unittest

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(TOP, "tools"))

from planted import programs, report, workshop  # noqa: E402
from planted.faults import FaultError, plant, read_faults, read_list, read_sources  # noqa: E402

TEST_CASE = re.compile(r"\b(?:TYPED_)?TEST(?:_F|_P)?\(\s*(\w+),\s*(\w+)\)")
PROGRAM = re.compile(r"syntropy_(?:test|executable)\(\s*(\w+)")
ENTRY = """
# A comment.
== It forgets
Breaks: nothing is forgotten.
In: a.cc
  void f() {
-   keep(x,
-        y);
+   drop(x);
Ask: a_tests Keeps.* Holds.It
"""
SOURCE = "void g() {\n  keep(x, y);\n}\nvoid f() {\n    keep(x, y);\n}\n"


def texts(pattern):
    for path in glob.glob(os.path.join(TOP, "tests", "**", pattern), recursive=True):
        with open(path, encoding="utf-8") as file:
            yield file.read()


class TheList(unittest.TestCase):
    def test_every_fault_applies_to_one_place(self):
        wrong = []
        for fault in read_faults(TOP):
            try:
                plant(fault, read_sources(fault, TOP))
            except FaultError as error:
                wrong.append(str(error))
        self.assertEqual(wrong, [], "\n".join(["", *wrong]))

    def test_titles_differ(self):
        titles = [fault.title for fault in read_faults(TOP)]
        self.assertEqual(sorted(titles), sorted(set(titles)))

    def test_the_tests_that_are_asked_exist(self):
        cases = {".".join(found) for text in texts("*.cc") for found in TEST_CASE.findall(text)}
        known = {name for text in texts("CMakeLists.txt") for name in PROGRAM.findall(text)}
        for fault in read_faults(TOP):
            for program, patterns in fault.tests.items():
                self.assertIn(program, known, fault.origin)
                for pattern in patterns:
                    suite, _, case = pattern.partition(".")
                    case = case.split("/")[0] or "*"  # without what instantiates them
                    plain = f"{suite.split('/')[-1]}.{case}"
                    self.assertTrue(fnmatch.filter(cases, plain),
                                    f"{fault.origin}: no test is called {pattern}")


class Reading(unittest.TestCase):
    def fault(self, text=ENTRY):
        return read_list("area", "area.txt", text)[0]

    def test_an_entry_has_all_its_fields(self):
        fault = self.fault()
        self.assertEqual((fault.area, fault.origin, fault.title, fault.promise, fault.tests),
                         ("area", "area.txt:3", "It forgets", "nothing is forgotten.",
                          {"a_tests": ["Keeps.*", "Holds.It"]}))

    def test_what_is_missing_is_told(self):
        for line in ("Breaks: nothing is forgotten.", "In: a.cc", "Ask: a_tests Keeps.* Holds.It"):
            with self.subTest(line=line), self.assertRaisesRegex(FaultError, "area.txt:3"):
                self.fault(ENTRY.replace(line + "\n", ""))

    def test_words_select_by_any_field(self):
        fault = self.fault()
        self.assertTrue(fault.matches(["FORGETS", "a.cc", "area", "nothing"]))
        self.assertFalse(fault.matches(["forgets", "elsewhere"]))


class Planting(unittest.TestCase):
    def planted(self, code, source):
        entry = f"== t\nBreaks: p\nIn: a.cc\n{code}\nAsk: a_tests\n"
        return plant(read_list("area", "area.txt", entry)[0], {"a.cc": source})["a.cc"]

    def test_code_is_found_by_its_words_and_context(self):
        fault = read_list("area", "area.txt", ENTRY)[0]
        changed = plant(fault, {"a.cc": SOURCE})["a.cc"]
        self.assertEqual("".join(changed.split()), "voidg(){keep(x,y);}voidf(){drop(x);}")

    def test_code_between_two_others_stays(self):
        changed = self.planted("-one();\n ...\n two();\n+one();", "one();\nother();\ntwo();\n")
        self.assertEqual(changed.split(), ["other();", "two();", "one();"])

    def test_names_are_whole(self):
        with self.assertRaisesRegex(FaultError, "not there any more"):
            self.planted("- sync()", "async();\n")

    def test_code_that_is_there_twice_needs_context(self):
        with self.assertRaisesRegex(FaultError, "2 times: add a line of context"):
            self.planted("- keep(x, y);", SOURCE)

    def test_half_a_comment_is_an_error(self):
        with self.assertRaisesRegex(FaultError, "within a comment"):
            self.planted("- f();\n // Only", "f();\n// Only now.\n")

    def test_a_change_of_nothing_is_an_error(self):
        with self.assertRaisesRegex(FaultError, "changes nothing"):
            self.planted("- g()\n+g()", "g()")


class Building(unittest.TestCase):
    def test_an_option_goes_with_its_value(self):
        command = ["c++", "-include", "a.h", "-O2", "-o", "a.o"]
        self.assertEqual(workshop.without_option(command, "-include"), ["c++", "-O2", "-o", "a.o"])

    def test_each_object_has_its_own_files(self):
        listing = ("a.o: #deps 2, deps mtime 1 (VALID)\n    /t/a.cc\n    /t/a.h\n\n"
                   "b.o: #deps 1, deps mtime 1 (VALID)\n    /t/b.cc\n\n")
        self.assertEqual(workshop.parse_dependencies(listing),
                         {"a.o": {"/t/a.cc", "/t/a.h"}, "b.o": {"/t/b.cc"}})


class Hearing(unittest.TestCase):
    def test_tests_are_listed_without_disabled_ones(self):
        listing = ("Running main()\nA.\n  One\n  DISABLED_Two\nAll/B.  # TypeParam = int\n"
                   "  Each/0  # GetParam() = 4\n")
        self.assertEqual(programs.parse_tests(listing), ["A.One", "All/B.Each/0"])

    def test_a_pattern_must_match(self):
        self.assertEqual(programs.select(["A.One", "B.Two"], ["B.*"]), ["B.Two"])
        self.assertEqual(programs.select(["A.One", "B.Two"], []), ["A.One", "B.Two"])
        with self.assertRaisesRegex(programs.TestError, "no test matches C"):
            programs.select(["A.One"], ["A.*", "C.*"])

    def test_who_ran_last_has_crashed(self):
        output = ("[ RUN      ] A.One\n[       OK ] A.One (3 ms)\n[ RUN      ] A.Two\n"
                  "Assertion failed\n")
        self.assertEqual(programs.culprit(output), "A.Two")
        self.assertEqual(programs.culprit(output + "[  FAILED  ] A.Two (0 ms)\n"), "")

    def test_the_table_counts(self):
        fault = read_list("area", "area.txt", ENTRY)[0]
        found = report.Result(fault, programs.Finding("A.One", "fails"))
        missed, wrong = report.Result(fault), report.Result(fault, error="it doesn't compile")
        self.assertIn("1 of 2 faults found (50 %), 1 not, 0 explained, 0 errors",
                      report.table([found, missed]))
        self.assertEqual([report.status(results) for results in
                          ([found], [found, missed], [found, missed, wrong])], [0, 1, 2])


if __name__ == "__main__":
    unittest.main()
