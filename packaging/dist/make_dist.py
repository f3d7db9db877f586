#!/usr/bin/env python3
"""Packs a finished build into a Python wheel and an archive that carry their shared libraries.

usage: make_dist.py BUILD_TREE OUTPUT_FOLDER    (./dev release dist runs it)

Both have the programs in bin and the libraries in lib. The archive is a whole installation, without static libraries.
Only the tree of the preset portable gives files to hand out. Other trees serve to test this script.
"""

import contextlib
import json
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile

import bundled
from scikit_build_core.build import prepare_metadata_for_build_wheel
from bundled import CONDA, ROOT

TOOLS = pathlib.Path(sys.executable).parent
PROGRAMS = ["bin/klamm", "bin/klamm-broker"]
EXTENSION = "_native.abi3.so"
GENERATED = ["_c.py", "_constants.py"]
SBOM = "klamm.cdx.json"
NOT_BUNDLED = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+|klamm.*))\.so")


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(f"{' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def cached(tree, name):
    """Returns a variable of the tree's CMake cache."""
    return re.search(rf"^{name}:\w+=(.*)", (tree / "CMakeCache.txt").read_text(), re.M)[1]


def libraries_of(files):
    """Returns {soname: path} for the libraries that `files` load."""
    return {name: pathlib.Path(path) for name, path in re.findall(r"(\S+) => (/.*) \(0x", run("ldd", *files))}


def binaries_in(top):
    return [path for path in (*top.glob("bin/*"), *top.glob("lib/*.so*")) if path.is_file() and not path.is_symlink()]


def install(tree, top):
    """Installs the shared libraries, which need no other packages, and the rest."""
    run(cached(tree, "CMAKE_COMMAND"), "--install", tree, "--strip", "--prefix", top)
    for path in [*top.glob("lib/*.a"), *top.glob("lib/cmake/klamm/*-static*")]:
        path.unlink()
    shutil.rmtree(top / "lib" / "klamm-static", ignore_errors=True)
    for path in top.glob("lib/pkgconfig/*.pc"):
        path.write_text(re.sub(r"^(#|\w+\.private:).*\n", "", path.read_text(), flags=re.M))
    (top / "bin" / "kafka").symlink_to("../libexec/klamm/kafka")


def private_name(soname):
    """The loader keeps one library per name, and the rest of the process may need another version."""
    return re.sub("^lib", "libklamm-", soname)


def private_symbols(tree, libraries):
    """Returns patchelf's list of new names for the C symbols of the libraries.

    A process may load other versions, such as the system's OpenSSL for libcurl. With equal names, each user would get
    some functions from one version and the rest from the other.
    """
    symbols = run(cached(tree, "CMAKE_NM"), "--dynamic", "--defined-only", *libraries)
    names = set(re.findall(r"^\w+ [^A] (?!_Z|_init$|_fini$)(\w+)", symbols, re.M))
    return "".join(f"{name} klamm_bundled_{name}\n" for name in sorted(names))


def replace_conda_prefix(library):
    """Replaces the environment's path, which conda writes into OpenSSL, with /usr/lib.

    OpenSSL then looks for settings and certificates in /usr/lib/ssl, as on Debian. Other systems lack that folder, and
    Klamm then tries their usual files (net/tls/context.cc).
    """
    prefix = bytes(CONDA)

    def shorten(string):
        return string[0].replace(prefix, b"/usr/lib").ljust(len(string[0]), b"\0")

    library.write_bytes(re.sub(re.escape(prefix) + b"[^\0]*", shorten, library.read_bytes()))


def bundle(tree, top, extension):
    """Adds the libraries that the binaries load, under private names, and makes every file find them in lib."""
    built = [*(tree / name for name in PROGRAMS), *tree.glob("lib/*.so")]
    libraries = {name: path for name, path in libraries_of(built).items() if not NOT_BUNDLED.match(name)}
    copies = {top / "lib" / private_name(name): path for name, path in libraries.items()}
    for copy, source in {**copies, extension: tree / "python" / "klamm" / EXTENSION}.items():
        run(cached(tree, "CMAKE_STRIP"), "--strip-unneeded", "-o", copy, source)  # strip can damage a patched file
        copy.chmod(0o755)
    for copy in copies:
        replace_conda_prefix(copy)
        run(TOOLS / "patchelf", "--set-soname", copy.name, copy)
    symbols = top.parent / "symbols"
    symbols.write_text(private_symbols(tree, libraries.values()))
    renames = [word for name in libraries for word in ("--replace-needed", name, private_name(name))]
    for path in binaries_in(top):
        run(TOOLS / "patchelf", "--rename-dynamic-symbols", symbols, path)
        run(TOOLS / "patchelf", *renames, path)
        run(TOOLS / "patchelf", "--set-rpath", "$ORIGIN/../lib" if path.parent.name == "bin" else "$ORIGIN", path)
    run(TOOLS / "patchelf", "--set-rpath", "$ORIGIN/lib", extension)


def is_portable(tree):
    return pathlib.Path(cached(tree, "CMAKE_AR")).parent.resolve().is_relative_to(CONDA.resolve())


def add_licences_and_sbom(tree, info):
    libraries = list(bundled.web_libraries())
    if is_portable(tree):  # other trees use the system's libraries, for which there is no list
        libraries += bundled.native_libraries(tree)
    bundled.write_licences(libraries, info / "licenses")
    bundled.write_sbom(libraries, cached(tree, "CMAKE_PROJECT_VERSION"), info / "sboms" / SBOM)


def make_archive(top, info):
    shutil.copytree(info / "licenses", top / "licenses")
    shutil.copy(info / "sboms" / SBOM, top)
    named = top.rename(top.with_name(f"{info.stem}-linux-{platform.machine()}"))
    archive = top.with_name(f"{named.name}.tar.gz")
    run("tar", "--sort=name", "--owner=0", "--group=0", "--mode=a+rX", "-czf", archive, "-C", top.parent, named.name)
    return archive


def platform_tag(tree, wheel):
    """Returns the tag that auditwheel derives from the wheel's symbols."""
    output = run(TOOLS / "auditwheel", "show", "--json", wheel)
    audit = json.loads(output)
    if needed := re.fullmatch(r"manylinux_2_(\d+)_(.*)", audit["overall_tag"]):
        return f"manylinux_2_{max(int(needed[1]), 28)}_{needed[2]}"  # nothing older than glibc 2.28 is tested
    if is_portable(tree) or audit["external_libs"]:
        sys.exit(f"the wheel is not portable:\n{output}")
    return audit["overall_tag"]  # the libstdc++ of a system's compiler can be newer than any manylinux


def make_wheel(tree, top, package, info):
    work, files = top.parent, [*(top / name for name in PROGRAMS), top / "lib" / (top / "lib/libklamm-c.so").readlink()]
    files += [top / "lib" / name for name in libraries_of(files) if name.startswith("libklamm-")]
    for path in files:
        (package / path.parent.name).mkdir(exist_ok=True)
        shutil.copy(path, package / path.parent.name)
    sources = ROOT / "bindings" / "python" / "klamm"
    shutil.copytree(sources, package, ignore=shutil.ignore_patterns("__pycache__", ".*"), dirs_exist_ok=True)
    run(TOOLS / "wheel", "pack", "--dest-dir", work, info.parent)
    (wheel,) = work.glob("*.whl")
    tag = platform_tag(tree, wheel)
    run(TOOLS / "abi3audit", "--strict", "--assume-minimum-abi3", "3.15", package / EXTENSION)
    return work / run(TOOLS / "wheel", "tags", "--platform-tag", tag, wheel).strip()


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    tree, output = (pathlib.Path(word).resolve() for word in sys.argv[1:])
    output.mkdir(parents=True, exist_ok=True)
    for old in [*output.glob("klamm-*.whl"), *output.glob("klamm-*.tar.gz")]:
        old.unlink()
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(ROOT):
        top, package = pathlib.Path(folder, "top"), pathlib.Path(folder, "wheel", "klamm")
        package.mkdir(parents=True)
        install(tree, top)
        bundle(tree, top, package / EXTENSION)
        for name in GENERATED:
            shutil.copy(tree / "python" / "klamm" / name, package)
        with contextlib.redirect_stdout(None):
            info = package.parent / prepare_metadata_for_build_wheel(str(package.parent))
        add_licences_and_sbom(tree, info)
        for made in (make_wheel(tree, top, package, info), make_archive(top, info)):
            print(f"{made.stat().st_size / 1e6:5.1f} MB  {pathlib.Path(sys.argv[2]) / made.name}")
            shutil.move(made, output)


if __name__ == "__main__":
    main()
