#!/usr/bin/env python3
"""Tests the page runner: no block goes unchecked, and wrong output is detected."""

import unittest

import pages


def blocks(text):
    return pages.blocks_of("page.md", text)


class Parsing(unittest.TestCase):
    def rejected(self, text, why):
        with self.assertRaisesRegex(pages.PageError, why):
            blocks(text)

    def test_block_location_and_kind_are_parsed(self):
        program, test, fragment = blocks(
            "# A\n```cpp\nint main() {}\n```\n```cpp\nTEST(A, B) {}\n```\n```cpp consumer\nuse(consumer);\n```\n"
        )
        self.assertEqual(
            [program.place, program.kind, test.kind, fragment.kind, fragment.words],
            ["page.md:3", "program", "test", "fragment", ["consumer"]],
        )

    def test_a_python_block_with_a_test_runs_under_pytest(self):
        script, test = blocks("```python\nlatest_price()\n```\n```python\nimport a\ndef test_a(kafka): a.b()\n```\n")
        self.assertEqual([script.kind, test.kind], ["python", "pytest"])

    def test_text_block_is_the_expected_output_of_the_previous_block(self):
        [block] = blocks("```sh\necho a\n```\nprints\n```text\na\n```\n")
        self.assertEqual(block.output, "a\n")
        self.rejected("```text\na\n```\n", "page.md:2: a text block must follow")

    def test_blocks_that_would_not_be_run_are_rejected(self):
        self.rejected("```java\nx\n```\n", "page.md:2: 'java' is not run; give a reason")
        self.rejected("```\nx\n```\n", "'' is not run")
        self.rejected("```cpp conumser\nx\n```\n", "cpp does not know the word conumser")
        self.rejected("a\n\n    indented\n", "page.md:3: an indented block is not run")
        self.rejected(" ```cpp\nx\n ```\n", "must begin in the first column")
        self.rejected("```cpp\nx\n", "page.md:1: the block has no end")
        self.rejected("```sh not run:\nx\n```\n", "does not know the word")

    def test_not_run_and_compiled_only_markers_are_parsed(self):
        java, cpp = blocks("```java not run: for comparison\nx\n```\n```cpp compiled only: needs a cluster\nx\n```\n")
        self.assertEqual([java.excuse, java.language, cpp.excuse], ["not run", "java", "compiled only"])

    def test_output_is_compared(self):
        for expected, printed, same in (
            ("a\n", "a\n", True),
            ("a\n", "b\n", False),
            ("a\n", "a\nb\n", False),
            ("a...c\n", "abbc\n", True),
            ("a...c\n", "a\nc\n", False),
            ("a\n...\nd\n", "a\nb\nc\nd\n", True),
            ("a\n...\nd\n", "a\nd\n", True),
            ("...\nd\n", "a\nb\n", False),
            ("a.b\n", "axb\n", False),
            ("a\n", "", False),
            ("", "", True),
            ("", "a\n", False),
            ("\na\n", "\na\n", True),
        ):
            with self.subTest(expected=expected, printed=printed):
                self.assertEqual(pages.matches(expected, printed), same)

    def test_every_page_parses_without_errors(self):
        self.assertIn("README.md", pages.pages())
        for page in pages.pages():
            pages.blocks_of(page)

    def test_a_page_shows_the_sources_of_its_example(self):
        for page, example, names in (
            ("docs/tutorial.md", "order-service", ("billing.h", "main.cc")),
            ("docs/guide/librdkafka-tests.md", "librdkafka-test", ("shop.h", "shop_test.cc")),
        ):
            shown = {block.words[0]: block.code for block in pages.blocks_of(page) if block.kind == "source"}
            for name in names:
                self.assertEqual(shown[name], (pages.ROOT / "examples" / example / name).read_text())


if __name__ == "__main__":
    unittest.main()
