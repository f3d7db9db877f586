#!/usr/bin/env python3
"""Packs a finished build into a Python wheel and an archive that carry their shared libraries. Run it with ./dev dist.

usage: make_dist.py BUILD_TREE OUTPUT_FOLDER

Both have the programs in bin and the libraries in lib. The licences come from Debian's packages.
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

from scikit_build_core.build import prepare_metadata_for_build_wheel

ROOT = pathlib.Path(__file__).resolve().parents[2]
TOOLS = pathlib.Path(sys.executable).parent
PROGRAMS = ["bin/klamm", "bin/klamm-broker"]
EXTENSION = "_native.abi3.so"
ON_EVERY_SYSTEM = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+|z))\.so")  # by manylinux's rules


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(f"{' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def libraries_of(files):
    """Returns {soname: path} for the libraries to bundle."""
    found = dict(re.findall(r"(\S+) => (/.*) \(0x", run("ldd", *files)))
    return {name: pathlib.Path(path).resolve() for name, path in found.items() if not ON_EVERY_SYSTEM.match(name)}


def private_name(soname):
    """The loader keeps one library per name, and the rest of the process may need another version."""
    return re.sub("^lib(?!klamm)", "libklamm-", soname)


def private_symbols(libraries):
    """Returns patchelf's list of new names for the symbols of OpenSSL.

    The system's libcurl and cjose load the system's OpenSSL. With equal names, they would get the functions that ours
    has from ours, and newer ones from theirs.
    """
    symbols = run("nm", "--dynamic", "--defined-only", libraries["libssl.so.3"], libraries["libcrypto.so.3"])
    return "".join(f"{name} klamm_{name}\n" for name in re.findall(r"^\w+ [^A] (\w+)", symbols, re.M))


def copy_binaries(tree, package, work):
    """Copies the stripped binaries and their libraries into `package`. Returns the system's files among them."""
    files = {name: tree / name for name in PROGRAMS} | {EXTENSION: tree / "python" / "klamm" / EXTENSION}
    libraries = libraries_of(files.values())
    files |= {f"lib/{private_name(name)}": path for name, path in libraries.items()}
    files["lib/legacy.so"] = libraries["libcrypto.so.3"].parent / "ossl-modules" / "legacy.so"  # for old PKCS12 stores
    (work / "symbols").write_text(private_symbols(libraries))
    for name, source in files.items():
        copy = package / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        run("strip", "--strip-unneeded", "-o", copy, source)  # first, because strip can damage a patched file
        copy.chmod(0o755)
        needed = [one for one in run(TOOLS / "patchelf", "--print-needed", copy).split() if one in libraries]
        options = [word for one in needed for word in ("--replace-needed", one, private_name(one))]
        if name.startswith("lib/"):
            options += ["--set-soname", copy.name]
        if "libcrypto.so.3" in (source.name, *needed):
            run(TOOLS / "patchelf", "--rename-dynamic-symbols", work / "symbols", copy)
        run(TOOLS / "patchelf", *options, copy)
        rpath = {"bin": "$ORIGIN/../lib", "lib": "$ORIGIN"}.get(copy.parent.name, "$ORIGIN/lib")
        run(TOOLS / "patchelf", "--set-rpath", rpath, copy)
    return [path for path in files.values() if tree not in path.parents]


def write_licences(folder, libraries):
    """Adds the notices of the libraries, with their versions in the names, and the licences that they refer to."""
    shutil.copy(ROOT / "packaging" / "debian" / "copyright", folder / "klamm.copyright")
    owners = run("dpkg-query", "--search", *(f"*/{path.parent.name}/{path.name}" for path in libraries))
    packages = {line.split(": ")[0] for line in owners.splitlines()} | {"libxxhash-dev"}  # its header is compiled in
    for line in run("dpkg-query", "--show", "--showformat=${Package} ${Version}\n", *packages).splitlines():
        name, version = line.split()
        shutil.copy(f"/usr/share/doc/{name}/copyright", folder / f"{name}_{version.split(':')[-1]}.copyright")
    notices = "".join(path.read_text() for path in folder.glob("*.copyright"))
    for path in set(re.findall(r"/usr/share/common-licenses/[\w.-]*\w", notices)):
        shutil.copy(path, folder)


def make_archive(tree, package, info, work):
    top = work / f"{info.stem}-linux-{platform.machine()}"
    for folder in (package / "bin", package / "lib", info / "licenses"):
        shutil.copytree(folder, top / folder.name, ignore=shutil.ignore_patterns("libklamm-c.so*"))
    shutil.copytree(tree / "bin" / "kafka", top / "bin" / "kafka", symlinks=True)
    for link in (tree / "bin").glob("klamm-*"):
        if link.is_symlink():
            shutil.copy(link, top / "bin", follow_symlinks=False)
    archive = work / f"{top.name}.tar.gz"
    run("tar", "--sort=name", "--owner=0", "--group=0", "--mode=a+rX", "-czf", archive, "-C", work, top.name)
    return archive


def make_wheel(package, info, work):
    """Packs the wheel, and gives it the platform tag that auditwheel derives from its symbols."""
    sources = ROOT / "bindings" / "python" / "klamm"
    shutil.copytree(sources, package, ignore=shutil.ignore_patterns("__pycache__", ".*"), dirs_exist_ok=True)
    run(TOOLS / "wheel", "pack", "--dest-dir", work, info.parent)
    (wheel,) = work.glob("*.whl")
    audit = run(TOOLS / "auditwheel", "show", "--json", wheel)
    tag = json.loads(audit)["overall_tag"]
    if not tag.startswith("manylinux"):
        sys.exit(f"the wheel is not portable:\n{audit}")
    run(TOOLS / "abi3audit", "--strict", "--assume-minimum-abi3", "3.11", package / EXTENSION)
    return work / run(TOOLS / "wheel", "tags", "--platform-tag", tag, wheel).strip()


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    tree, output = (pathlib.Path(word).resolve() for word in sys.argv[1:])
    output.mkdir(parents=True, exist_ok=True)
    for old in [*output.glob("klamm-*.whl"), *output.glob("klamm-*.tar.gz")]:
        old.unlink()
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(ROOT):
        work = pathlib.Path(folder)
        package = work / "wheel" / "klamm"
        libraries = copy_binaries(tree, package, work)
        with contextlib.redirect_stdout(None):
            info = package.parent / prepare_metadata_for_build_wheel(str(package.parent))
        write_licences(info / "licenses", libraries)
        for made in (make_archive(tree, package, info, work), make_wheel(package, info, work)):
            print(f"{made.stat().st_size / 1e6:5.1f} MB  {pathlib.Path(sys.argv[2]) / made.name}")
            shutil.move(made, output)


if __name__ == "__main__":
    main()
