"""Generates the package's view of the C library from its headers: generate.py FOLDER HEADER...

_constants.py has KLAMM_LEAVE_GROUP as LEAVE_GROUP. _c.py has those too, klamm_new_topic_t as NewTopic, and
klamm_admin_close() as admin_close(). This understands only the C that the headers use, and fails on anything else.
"""

import re
import sys
from pathlib import Path

NUMBERS = {f"{sign}int{bits}_t": f"c_{sign}int{bits}" for sign in ("", "u") for bits in (8, 16, 32, 64)}
NUMBERS |= {"size_t": "c_size_t", "double": "c_double"}
HARMLESS_DIRECTIVES = r"""(?mx)
    ^\#ifdef\ __cplusplus\n(extern\ "C"\ \{|\})\s*\#endif
  | ^\#if\ .*\n\#define\ KLAMM_API.*\n\#else\n\#define\ KLAMM_API\n\#endif
  | ^\#ifndef\ (\w+_H)\n\#define\ \2$
  | ^\#endif\s*\Z
  | ^\#define\ KLAMM_VERSION_\w+\ .*
  | ^\#include\ .*
"""
NOTICE = '"""Generated from the C headers by bindings/python/generate.py. Do not edit."""'
IMPORTS = f"""from collections.abc import Callable
from ctypes import POINTER, Structure, c_char_p, c_void_p, {", ".join(NUMBERS.values())}
from typing import Any
from ._constants import *
from ._ffi import Pointer, Sized, infallible, raising
"""


def parse(pattern, text):
    if match := re.fullmatch(pattern, text.strip()):
        return match.groups()
    sys.exit(f"generate.py cannot translate this part of the C headers: {text.strip()}")


def statements(header):
    """Returns the declarations, without comments, `const` and needless spaces."""
    text = re.sub(r"(?s)/\*.*?\*/|//[^\n]*|\bconst\b", " ", header)
    text = " ".join(re.sub(HARMLESS_DIRECTIVES, "", text).split())
    return [part.strip() for part in re.split(r";(?![^{]*})", re.sub(r" ?\* ?", "*", text)) if part.strip()]


def variable(text):
    """Returns the type and the name of a field or parameter."""
    kind, name = parse(r"(\w+ |\w+\*+)(\w+)", re.sub(r"\bstruct (\w+)", r"\1_t", text))
    return kind.strip(), name


def class_name(struct):
    return struct.removeprefix("klamm_").removesuffix("_t").title().replace("_", "")


class Headers:
    def __init__(self, paths):
        self.constants, self.structs, self.functions = {}, {}, {}
        self.types = NUMBERS | {"void": "None", "void*": "c_void_p", "char*": "c_char_p"}
        for path in paths:
            for statement in statements(Path(path).read_text(encoding="utf-8")):
                self.add(statement)

    def add(self, statement):
        if match := re.fullmatch(r"enum (?:\w+ )?\{(.*?),? ?\}", statement):
            self.constants.update(parse(r"KLAMM_(\w+) = (-?[1-9]\d*|0)", part) for part in match[1].split(","))
        elif match := re.fullmatch(r"typedef struct (\w+) \1_t", statement):
            self.types[f"{match[1]}_t*"] = "c_void_p"
        elif match := re.fullmatch(r"typedef [\w* ]+\(\*(\w+)\)\([^()]*\)", statement):
            self.types[match[1]] = "c_void_p"  # callbacks are written in C; see src/callbacks.c
        elif match := re.fullmatch(r"typedef struct (\w+) \{(.*); \} \1_t", statement):
            self.types[f"{match[1]}_t"] = class_name(match[1])
            self.structs[class_name(match[1])] = [variable(part) for part in match[2].split(";")]
        else:
            head, parameters = parse(r"KLAMM_API ([\w* ]+)\((.*)\)", statement)
            result, name = variable(head)
            self.functions[name] = result, [variable(part)[0] for part in parameters.split(",") if part != "void"]

    def ctype(self, kind):
        if kind in self.types:
            return self.types[kind]
        (target,) = parse(r"(.*)\*", kind)
        return f"POINTER({self.ctype(target)})"

    def function(self, name, result, parameters):
        if result == "int32_t" and parameters[-1:] == ["klamm_error_t**"]:
            result, parameters = "void", parameters[:-1]
            factory, kinds = "raising", parameters
        else:
            factory, kinds = "infallible", [result, *parameters]
        hints = ", ".join(annotation(kind, "Pointer") for kind in parameters)
        value = f"{factory}({', '.join([repr(name), *map(self.ctype, kinds)])})"
        return f"{name.removeprefix('klamm_')}: Callable[[{hints}], {annotation(result, 'Any')}] = {value}"

    def declarations(self):
        for name, fields in self.structs.items():  # all classes first, because a field may point to a later one
            yield f"class {name}({'Sized' if fields[0][1] == 'struct_size' else 'Structure'}):"
            yield "    __slots__ = ()"  # a misspelled field is an error
        for name, fields in self.structs.items():
            yield f"{name}._fields_ = ["
            yield from (f"    ({field!r}, {self.ctype(kind)})," for kind, field in fields)
            yield "]"
        for name, signature in self.functions.items():
            yield self.function(name, *signature)


def annotation(kind, pointer):
    return {"void": "None", "double": "float"}.get(kind, "int" if kind in NUMBERS else pointer)


def main(folder, *paths):
    headers = Headers(sorted(paths))
    modules = {
        "_constants.py": [f"{name} = {value}" for name, value in headers.constants.items()],
        "_c.py": [IMPORTS, *headers.declarations()],
    }
    for name, lines in modules.items():
        Path(folder, name).write_text("\n".join([NOTICE, *lines, ""]))


if __name__ == "__main__":
    main(*sys.argv[1:])
