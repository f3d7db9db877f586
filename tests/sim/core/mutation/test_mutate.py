#!/usr/bin/env python3
"""Checks that a mutant survives comments and reformatting, but not a change to the code."""

import pathlib
import tempfile
import unittest

import mutate

OLD = '  if (late) return fail(1\'000, "too late");  // give up'
NEW = "  mutated();  // no longer gives up"


class Replace(unittest.TestCase):
    def test_ignores_comments_and_layout(self):
        for code in (
            'if (late) return fail(1\'000, "too late");',
            'if(late)  // it\'s "late"\n  return fail(\n    1\'000, /* ms */ "too late" ) ;',
            'if (late) return fail(1\'000, "too "\n                           "late");',
        ):
            self.assertEqual(mutate.replace(f"{{ {code} }}  // end", OLD, NEW), "{ mutated(); }  // end")

    def test_does_not_match_comments_strings_or_parts_of_names(self):
        code = '// f();\n/* f(); */ g(\'"\', "f();", R"(" f();)"); off(); g("//"); f();'
        self.assertEqual(mutate.replace(code, "f();", "h();"), code.removesuffix("f();") + "h();")

    def test_needs_exactly_one_match(self):
        for code, count in ((OLD.replace("too late", "too  late"), 0), (OLD + "\n" + OLD, 2)):
            with self.assertRaisesRegex(mutate.Mismatch, f"occurs {count} times"):
                mutate.replace(code, OLD, NEW)

    def test_rejects_a_comment_as_the_code_to_replace(self):
        with self.assertRaisesRegex(mutate.Mismatch, "only comments"):
            mutate.replace(OLD, "// give up", NEW)

    def test_check_names_the_mutant_and_its_source(self):
        with tempfile.TemporaryDirectory() as name:
            directory = pathlib.Path(name)
            (directory / "late.mutant").write_text(f"# Too late.\nfile sender.cc\n-{OLD}\n+{NEW}\n")
            (directory / "sender.cc").write_text("if (early) return;\n")
            with self.assertRaisesRegex(SystemExit, r"late\.mutant does not apply to .*sender\.cc"):
                mutate.main(["--check", name, name])


if __name__ == "__main__":
    unittest.main()
