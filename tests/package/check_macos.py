"""Installs what toolchains/macos.sh has linked, inspects the files, and links other programs with the libraries.

usage: check_macos.py TREE
"""

import pathlib
import re
import shutil
import sys

from klammtest.run import ROOT, run

ADD_ONS = "libklamm_serdes", "libklamm_broker", "libklamm_registry"
SHARED = "__ZN5klamm10throwErrorENS_5ErrorE"  # klamm_broker.map says why that library exports it too
SYSTEM = {"/usr/lib/libSystem.B.dylib", "/usr/lib/libc++.1.dylib"}
LINKED = re.compile(r"@rpath/lib(ssl|crypto|z|zstd|lz4|deflate|klamm-c)\.[\d.]+dylib")


def output_of(*command):
    return run(*command, timeout=900).stdout.decode()


def exports(library):
    """Returns {mangled name: True if it is weak}."""
    lines = output_of("llvm-objdump", "--macho", "--exports-trie", library)
    return {name: "weak_def" in flags for name, flags in re.findall(r"^0x\w+ +(\S+)(.*)", lines, re.M)}


def file_problems(file):
    headers = output_of("llvm-otool", "-hlv", file)
    for expected in "ARM64", "TWOLEVEL", "minos 26.0", "LC_CODE_SIGNATURE":
        if expected not in headers:
            yield f"lacks {expected}"
    for library in re.findall(r"LC_LOAD_DYLIB\n.*\n +name (\S+)", headers):
        if library not in SYSTEM and not LINKED.fullmatch(library):
            yield f"needs {library}"
    if file.suffix == ".dylib":
        if not re.search(rf"LC_ID_DYLIB\n.*\n +name @rpath/{file.stem}(\.\d+){{1,2}}\.dylib", headers):
            yield "has the wrong install name"
        if "MH_HAS_TLV_DESCRIPTORS" not in headers:
            yield "has no thread-local variable, so it can be unloaded"
    for name in re.findall(r"(\S+) \(dynamically looked up\)", output_of("llvm-nm", "-mu", file)):
        if file.suffix != ".so" or not re.match("__?Py", name):
            yield f"leaves {name} undefined"


def export_problems(libraries):
    headers = "".join(path.read_text() for path in ROOT.glob("bindings/c/include/*.h"))
    declared = re.findall(r"^KLAMM_API [^(]*?(\w+)\(", headers, re.M)
    for name in set(exports(libraries / "libklamm-c.dylib")) ^ {f"_{name}" for name in declared}:
        yield f"libklamm-c and its headers differ in {name}"
    owners = {}
    for library in "libklamm", *ADD_ONS:
        for name, is_weak in exports(libraries / f"{library}.dylib").items():
            if not re.match("__Z[A-Z]+5klamm", name):
                yield f"{library} exports {name}"
            elif not is_weak and name != SHARED and owners.setdefault(name, library) != library:
                yield f"{library} and {owners[name]} both export {name}"


def link_downstream(tree):
    """Links with each kind of library. The toolchain file knows the prefix."""
    project = ["-S", ROOT / "tests" / "package" / "downstream", "-B", tree / "downstream", "-G", "Ninja"]
    project += ["--toolchain", ROOT / "packaging" / "cross" / "macos.cmake"]
    for static in "OFF", "ON":
        output_of("cmake", *project, f"-Dklamm_USE_STATIC_LIBS={static}")
        output_of("ninja", "-C", tree / "downstream")
        if ("@rpath/libklamm." in output_of("llvm-otool", "-L", tree / "downstream" / "client")) != (static == "OFF"):
            sys.exit(f"klamm_USE_STATIC_LIBS={static} chose the other kind of library")


def main(tree):
    prefix = tree / "installed"
    shutil.rmtree(prefix, ignore_errors=True)
    output_of("cmake", "--install", tree, "--prefix", prefix, "--strip")
    files = [prefix / "bin" / name for name in ("klamm", "klamm-broker")]
    files += [prefix / "lib" / f"{name}.dylib" for name in ("libklamm", "libklamm-c", *ADD_ONS)]
    files += [tree / "python" / "klamm" / "_native.abi3.so", tree / "bin" / "klamm-demo"]
    problems = [f"{file.name} {problem}" for file in files for problem in file_problems(file)]
    problems += export_problems(prefix / "lib")
    if problems:
        sys.exit("\n".join(problems))
    link_downstream(tree)
    print(f"{len(files)} programs and libraries are linked for macOS 26 on ARM64; none was run")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]).resolve())
