#!/usr/bin/env python3
"""Compares what the C library exports with its headers, and their error codes with C++'s:  check_exports.py LIBRARY"""

import re
import sys

from klammtest.run import ROOT, run

HEADERS = "".join(path.read_text() for path in (ROOT / "bindings" / "c" / "include").glob("*.h"))


def problems(library):
    dynamic = run("readelf", "-d", library).stdout.decode()
    if "NODELETE" not in dynamic:
        yield "dlclose() would unload the code of a name lookup that is still running"
    version = re.search(r"project\(klamm VERSION (\d+\.\d+)", (ROOT / "CMakeLists.txt").read_text())[1]
    if f"[libklamm-c.so.{version}]" not in dynamic:
        yield f"the soname must be libklamm-c.so.{version}"
    exported = run("nm", "-D", "--defined-only", "--format=just-symbols", library).stdout.decode().split()
    for name in sorted(set(exported) ^ set(re.findall(r"^KLAMM_API [^(]*?(\w+)\(", HEADERS, re.M))):
        yield f"{name} must be both declared in a header and exported"
    errors = (ROOT / "libclient" / "include" / "klamm" / "errors.def").read_text()
    for code, name in re.findall(r'^KLAMM_ERROR(?:_AGAIN)?\((-?\d+), \w+, "(\w+)"', errors, re.M):
        if not re.search(rf"\bKLAMM_{'OK' if name == 'NONE' else name} =\s+{code}\b", HEADERS):
            yield f"klamm_errors.h needs KLAMM_{name} = {code}, as in errors.def"


if __name__ == "__main__":
    sys.exit("\n".join(problems(sys.argv[1])) or None)
