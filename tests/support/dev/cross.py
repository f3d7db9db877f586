"""The steps of `./dev cross`. Each takes the Debian packages of the libraries that Klamm needs.

sysroot  unpacks their ARM64 builds into build/peers/arm64, without changing the system's package manager
macos    writes build/macos/objects.ninja, which compiles the sources of that tree for macOS with zig
"""
import json
import os
import re
import shlex
import shutil
import subprocess
import sys

from klammtest.peers import fetch_once, install, run
from klammtest.run import ROOT

ZIG = "ziglang==0.15.2"  # has the headers of macOS, and libc++ 20: the first with stop_token and from_chars(double)
MACOS_FLAGS = "-target aarch64-macos -std=c++20 -O0 -g0 -fno-sanitize=undefined -Wall"


def output_of(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def sysroot(packages):
    packages = [*packages, f"libstdc++-{output_of('g++', '-dumpversion').strip()}-dev"]

    def fetch(root):
        state = root / "apt"
        for name in "lists", "archives":
            (state / name / "partial").mkdir(parents=True)
        options = [f"Dir::State={state}", f"Dir::Cache={state}", "Dir::State::status=/dev/null", "Debug::NoLocking=1"]
        options += ["APT::Architecture=arm64", "APT::Architectures=arm64"]
        apt = ["apt-get", "-qq", *(f"--option={option}" for option in options)]
        run(*apt, "update")
        run(*apt, "install", "--download-only", "--no-install-recommends", *packages)
        for package in state.glob("archives/*.deb"):
            run("dpkg-deb", "--extract", package, root)
        shutil.rmtree(state)
        for link in [path for path in root.rglob("*") if path.is_symlink() and path.readlink().is_absolute()]:
            target = root / link.readlink().relative_to("/")
            link.unlink()
            link.symlink_to(os.path.relpath(target, link.parent))
        for config in root.glob("usr/lib/*/cmake/*/*.cmake"):  # Snappy's has absolute paths
            config.write_text(config.read_text().replace('"/usr', '"${CMAKE_SYSROOT}/usr'))
        if not (root / "lib").exists():  # Debian 13
            (root / "lib").symlink_to("usr/lib")

    fetch_once("arm64", f"{' '.join(packages)} for ARM64", fetch)


def link_headers(packages, directory):
    """Links the headers of `packages` into `directory`. /usr/include itself would also offer the headers of Linux."""
    for path in output_of("dpkg-query", "--listfiles", *packages).splitlines():
        header = re.fullmatch(r"/usr/include/(?:\w+-linux-gnu/|mit-krb5/)?(.+)", path)
        if header and os.path.isfile(path) and not (link := directory / header[1]).is_symlink():
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(path)


def macos(packages):
    """CMake cannot configure for macOS without its libraries, so this takes the sources and definitions for Linux."""
    tree = ROOT / "build" / "macos"
    zig = next(install("zig", ZIG).parent.glob("lib/*/site-packages/ziglang/zig"))
    link_headers([*packages, "krb5-multidev", "comerr-dev", "libbrotli-dev"], tree / "include")
    lines = [
        "builddir = objects",
        "rule compile",
        f"  command = ZIG_GLOBAL_CACHE_DIR=cache ZIG_LOCAL_CACHE_DIR=cache {shlex.quote(str(zig))} c++ {MACOS_FLAGS}"
        " -isystem include $flags -MD -MF $out.d -c $in -o $out",
        "  description = $in",
        "  depfile = $out.d",
        "  deps = gcc",
    ]
    for entry in json.loads((tree / "compile_commands.json").read_text()):
        words, source = shlex.split(entry["command"]), os.path.relpath(entry["file"], tree)
        flags = [word for word in words if word.startswith(("-D", "-U", f"-I{ROOT}"))]
        if " -o bindings/python/" in entry["command"]:
            continue  # needs the headers of a Python for macOS
        target = f"objects/{words[words.index('-o') + 1]}"
        if target.endswith(".pch"):
            target, source = "common.pch", source.removesuffix(".cxx")
            flags += ["-w", "-fpch-instantiate-templates", "-Xclang", "-fno-pch-timestamp", "-x", "c++-header"]
        elif "-include-pch" in words:
            source += " | common.pch"
            flags += ["-include-pch", "common.pch"]
        lines += [f"build {target}: compile {source}", f"  flags = {shlex.join(flags)}"]
    (tree / "objects.ninja").write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    {"sysroot": sysroot, "macos": macos}[sys.argv[1]](sys.argv[2:])
