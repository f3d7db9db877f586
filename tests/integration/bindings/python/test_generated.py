"""Compares the generated ctypes layer with the C compiler's view of the headers."""

import ctypes
import re
import sys

import pytest
from klammtest.run import ROOT, run

from klamm import _c as c


def test_the_structs_have_the_layout_that_the_compiler_gives_them():
    lines = {
        f"klamm{re.sub('(?=[A-Z])', '_', name).lower()}_t.{field} {place.offset} {place.size}"
        for name, struct in vars(c).items()
        if isinstance(struct, type)
        for field, _ in getattr(struct, "_fields_", ())
        for place in [getattr(struct, field)]
    }
    # integration.bindings.c.abi compares this file with the compiler.
    recorded = (ROOT / "bindings" / "c" / "abi.txt").read_text()
    assert lines == set(map(" ".join, re.findall(r"field (\S+): .*, offset (\d+), size (\d+)", recorded)))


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
