#!/usr/bin/env python3
"""Changes a copy of the C headers, and checks that check_abi.py notices."""

import pathlib
import re
import shutil
import tempfile
import unittest

import check_abi

# The expected message, a pattern in klamm.h, and its replacement.
BREAKS = [
    ("function klamm_records_rewind would break", r"KLAMM_API void klamm_records_rewind.*", ""),
    ("function klamm_error_code_name would break", r"(klamm_error_code_name\()int32_t", r"\1int64_t"),
    ("function klamm_config_set would break", r"name, const char\* value", "value, const char* name"),
    ("field klamm_delivery_t.offset would break", r"( +int64_t offset;.*\n)( +int64_t timestamp;.*\n)", r"\2\1"),
    ("field klamm_metric_t.value would break", "double value;", "int64_t value;"),
    ("constant KLAMM_LOG_ERROR would break", "KLAMM_LOG_ERROR = 3", "KLAMM_LOG_ERROR = 4"),
    ("callback klamm_log_fn would break", "int32_t level, ", ""),
    ("klamm_header_t cannot grow", "(?=} klamm_header_t)", "int64_t more; "),
    ("klamm_metric_t has padding", "(?=} klamm_metric_t)", "int32_t more; "),
]


class Changes(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(check_abi.HEADERS, self.folder, dirs_exist_ok=True)
        self.record = pathlib.Path(shutil.copy(check_abi.RECORD, self.folder))
        self.recorded = check_abi.facts_in(self.record.read_text())

    def facts_after(self, pattern, replacement):
        (self.folder / "klamm.h").write_text(re.sub(pattern, replacement, (check_abi.HEADERS / "klamm.h").read_text()))
        library = {name: value for name, value in self.recorded.items() if name.startswith(("soname", "symbol "))}
        return check_abi.declared(self.folder) | library

    def problems(self, facts, may_record=False):
        return "\n".join(check_abi.compare(facts, self.record, may_record))

    def test_a_break_fails_and_cannot_be_recorded(self):
        for message, *change in BREAKS:
            with self.subTest(message):
                facts = self.facts_after(*change)
                self.assertIn(message, self.problems(facts, may_record=True))
                self.assertIn(message, self.problems(facts))

    def test_an_addition_fails_until_it_is_recorded(self):
        facts = self.facts_after("(?=} klamm_metric_t)", "int64_t more; ")
        self.assertIn("klamm_metric_t.more is new", self.problems(facts))
        self.assertEqual(self.problems(facts, may_record=True) + self.problems(facts), "")

    def test_a_new_function_cannot_join_an_earlier_release(self):
        facts = self.recorded | {"function klamm_more": "(void) -> void", "symbol klamm_more": "KLAMM_0.1"}
        self.assertIn("belongs in the node", self.problems(facts, may_record=True))

    def test_only_a_new_soname_lets_a_break_be_recorded(self):
        facts = self.recorded | {"constant KLAMM_LOG_ERROR": "4", "soname": "libklamm-c.so.99"}
        self.assertIn("soname would break", self.problems(facts))
        self.assertEqual(self.problems(facts, may_record=True) + self.problems(facts), "")

    def test_an_edited_record_fails(self):
        self.record.write_text(self.record.read_text().replace("KLAMM_LOG_ERROR: 3", "KLAMM_LOG_ERROR: 4"))
        facts = self.recorded | {"constant KLAMM_LOG_ERROR": "4"}
        self.assertIn("edited by hand", self.problems(facts, may_record=True))


if __name__ == "__main__":
    unittest.main()
