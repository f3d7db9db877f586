"""Compares the generated ctypes layer with the C compiler's view of the headers."""

import ctypes
import re
import sys

import pytest
from klammtest.run import ROOT, run

from klamm import _c as c


def test_the_structs_have_the_layout_that_the_compiler_gives_them(tmp_path):
    lines = ["#include <klamm.h>", "#include <stddef.h>"]
    for name, struct in vars(c).items():
        for field, _ in getattr(struct, "_fields_", ()) if isinstance(struct, type) else ():
            kind, place = f"klamm{re.sub('(?=[A-Z])', '_', name).lower()}_t", getattr(struct, field)
            lines.append(f"static_assert(offsetof({kind}, {field}) == {place.offset});")
            lines.append(f"static_assert(sizeof((({kind}*)0)->{field}) == {place.size});")
            lines.append(f"static_assert(sizeof({kind}) == {ctypes.sizeof(struct)});")
    assert len(lines) > 100
    (tmp_path / "layout.c").write_text("\n".join(lines))
    run("cc", "-std=c23", "-fsyntax-only", "-I", ROOT / "bindings" / "c" / "include", tmp_path / "layout.c")


def test_a_wrong_call_never_reaches_the_library():
    pytest.raises(TypeError, c.consumer_close, None, 0, 0)
    pytest.raises(ctypes.ArgumentError, c.consumer_current_lag, None, b"t", 0, ctypes.c_int32())
    pytest.raises(AttributeError, c.NewTopic, partition=1)


@pytest.mark.parametrize(
    "declaration",
    [
        "#define KLAMM_ODD 1",
        "#if ODD\nenum { KLAMM_A = 1 };\n#endif",
        "enum { KLAMM_A = 1, KLAMM_ODD };",
        "typedef struct klamm_a { int32_t ODD[2]; } klamm_a_t;",
        "typedef struct klamm_a { int32_t ODD : 2; } klamm_a_t;",
        "KLAMM_API void klamm_a(ODD* a);",
    ],
)
def test_the_generator_names_what_it_cannot_translate(declaration, tmp_path):
    (tmp_path / "a.h").write_text(declaration)
    done = run(sys.executable, ROOT / "bindings" / "python" / "generate.py", tmp_path, tmp_path / "a.h", check=False)
    assert done.returncode == 1 and re.search(b"cannot translate.*ODD", done.stderr)
