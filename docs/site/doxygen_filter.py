#!/usr/bin/env python3
"""Prepares a header for Doxygen: removes unknown attributes and expands errors.def and config.def into documented
declarations.

usage: doxygen_filter.py HEADER
"""

import pathlib
import re
import sys

# The expansion of one row, keyed by the end of the macro that the header defines for its #include. Fields follow the
# .def file.
FORMS = {
    "error.h": lambda row: f"  {row[1]} = {row[0]},  ///< {row[2]}: {row[5]}",
    "exceptions.h": lambda row: (
        None
        if row[3] == "KafkaException"
        else f"/// {row[2]}: {row[5]}\n"
        f"class {row[3]} : public {'RetriableException' if row[4] == 'true' else 'KafkaException'} {{}};"
    ),
    "config_keys.h": lambda row: (
        f"/// {row[2]}: {row[8]}\n" f'inline constexpr ConfigKey<{row[4]}> {row[1]}{{"{row[2]}"}};'
    ),
}
FIRST_ONLY = {"exceptions.h", "config_keys.h"}  # a _AGAIN row declares nothing there


def rows(table, with_again):
    """Returns the arguments of each row, with strings unquoted."""
    for match in re.finditer(r"^KLAMM_(?:ERROR|CONFIG)(_AGAIN)?\((.*?)\)$", table, re.M | re.S):
        if match.group(1) and not with_again:
            continue
        fields, depth, field, quoted = [], 0, "", False
        for c in match.group(2):
            quoted ^= c == '"'
            depth += 0 if quoted else (c in "(<") - (c in ")>")
            if c == "," and depth == 0 and not quoted:
                fields.append(field.strip())
                field = ""
            elif c != '"':
                field += c
        yield [*fields, field.strip()]


def from_c(text):
    """Marks the comments of a C header as documentation, and its banners as groups. Drops the introduction."""
    text = re.sub(r"(?<=\S)( +)/\* ", r"\1/**< ", text.split("*/", 1)[1])
    text = text.replace("enum klamm_error_code ", "enum ")  # Sphinx would confuse it with the function
    text = re.sub(r".*\n(#define KLAMM_VERSION_.*\n)+", "", text)  # Sphinx refuses these beside version.h's
    first, *rest = re.split(r"/\* ---- (.*?) -+ \*/\n(?:\n/\*(.*)\*/\n\n)?", text)
    for title, note, body in zip(rest[::3], rest[1::3], rest[2::3]):
        first += f"/** @name {title}\n{note or ''} */\n///@{{\n{body}\n///@}}\n"
    return first.replace("/* ", "/** ")


def with_notes(text):
    """Adds a note on several members of a class to the documentation of the first."""

    def documented(note):
        lines = re.sub(r".*// ----.*\n", "", note[1]).replace("//   ", "//     ")
        return "\n\n" + lines.replace("  //", "  ///") + "  ///\n"

    return re.sub(r"\n\n((?:  //(?!/).*\n)+)\n(?=  ///)", documented, text)


def main():
    path = pathlib.Path(sys.argv[1])
    text = re.sub(r"(?<!define )KLAMM_(EXPORT|API) |\[\[gnu::.*?\]\] (inline )?", "", path.read_text())
    text = from_c(text) if text.startswith("/*") else with_notes(text)
    if path.name in FORMS:

        def expanded(match):
            table = (path.parent / match.group(1)).read_text()
            lines = [FORMS[path.name](row) for row in rows(table, path.name not in FIRST_ONLY)]
            return "\n".join(line for line in lines if line) + "\n"

        text = re.sub(
            r"#define KLAMM_(?:ERROR|CONFIG)\(.*?#include <klamm/(\w+\.def)>\n", expanded, text, count=1, flags=re.S
        )
    sys.stdout.write(text)


if __name__ == "__main__":
    main()
