"""Prepares the libraries of the cross builds, without changing the system's package manager.

usage: prepare.py arm64 PACKAGES...  unpack the ARM64 builds of these Debian packages into build/peers/arm64
       prepare.py macos              assemble an SDK in build/peers/macos-sdk, and build what conda-forge lacks
"""

import json
import os
import re
import shutil
import subprocess
import sys
import zlib

from klammtest.peers import fetch_once, run
from klammtest.run import PEERS, ROOT

ENVIRONMENTS = ROOT / "build" / "env"
MACOS_TOOLS = ENVIRONMENTS / "macos-tools"
MACOS_TOOLCHAIN = ROOT / "packaging" / "cross" / "macos.cmake"
HEADER_PACKAGES = "asio", "cli11", "libboost-headers", "nlohmann_json", "xxhash"


def output_of(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def unpack_arm64(packages):
    def fetch(root):
        state = root / "apt"
        for name in "lists", "archives":
            (state / name / "partial").mkdir(parents=True)
        options = [f"Dir::State={state}", f"Dir::Cache={state}", "Dir::State::status=/dev/null", "Debug::NoLocking=1"]
        options += ["APT::Architecture=arm64", "APT::Architectures=arm64"]
        options = [f"--option={option}" for option in options]
        apt = ["apt-get", "-qq", *options]
        run(*apt, "update")
        run(*apt, "install", "--download-only", "--no-install-recommends", *packages, "libc6-dev")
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


def link(path, target):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.symlink_to(target)


def add_system(sdk):
    """Adds the C library of macOS. zig has its headers and the list of its symbols."""
    zig = MACOS_TOOLS / "lib" / "zig" / "libc"
    link(sdk / "usr" / "include", zig / "include" / "any-macos-any")
    for name in "System", "c", "dl", "m", "pthread":
        link(sdk / "usr" / "lib" / f"lib{name}.tbd", zig / "darwin" / "libSystem.tbd")
    settings = {"CanonicalName": "macosx26.0", "Version": "26.0", "MaximumDeploymentTarget": "26.0.99"}
    (sdk / "SDKSettings.json").write_text(json.dumps(settings))


def add_libcxx(sdk):
    """Adds libc++, and makes its headers refuse what macOS 26 lacks, as Apple's do."""
    library = sdk / "usr" / "lib" / "libc++.dylib"
    shutil.copy(ENVIRONMENTS / "macos" / "lib" / "libc++.dylib", library)
    run("llvm-install-name-tool", "-id", "/usr/lib/libc++.1.dylib", library)
    config = (MACOS_TOOLS / "include" / "c++" / "v1" / "__config_site").read_text()
    config, count = re.subn("(?<=_LIBCPP_HAS_VENDOR_AVAILABILITY_ANNOTATIONS )0", "1", config)
    if count != 1:
        sys.exit("dev: cannot turn on the availability markup of this libc++")
    (sdk / "libcxx-config").mkdir()
    (sdk / "libcxx-config" / "__config_site").write_text(config)


def add_header_libraries(sdk):
    """Links only these packages' headers, because their directory also has headers for Linux."""
    for package in HEADER_PACKAGES:
        record = json.loads(next(MACOS_TOOLS.glob(f"conda-meta/{package}-[0-9]*.json")).read_text())
        for name in {file.split("/")[1] for file in record["files"] if file.startswith("include/")}:
            link(sdk / "opt" / "include" / name, MACOS_TOOLS / "include" / name)


def prepare_macos():
    def assemble(sdk):
        for add in add_system, add_libcxx, add_header_libraries:
            add(sdk)

    lists = b"".join((ENVIRONMENTS / name / "list.txt").read_bytes() for name in ("macos-tools", "macos"))
    fetch_once("macos-sdk", f"the SDK of macOS 26 ({zlib.crc32(lists):08x})", assemble)
    prefix = PEERS / "macos-libraries"
    options = ["-DCMAKE_BUILD_TYPE=None", "-DCMAKE_CXX_COMPILER_LAUNCHER=ccache"]
    options += ["--toolchain", MACOS_TOOLCHAIN, "--install-prefix", prefix]
    output_of("cmake", "-S", ROOT / "packaging" / "third_party", "-B", prefix / "build", "-G", "Ninja", *options)
    run("ninja", "-C", prefix / "build", "--quiet")


if __name__ == "__main__":
    if sys.argv[1:2] == ["arm64"]:
        unpack_arm64(sys.argv[2:])
    elif sys.argv[1:] == ["macos"]:
        prepare_macos()
    else:
        sys.exit(__doc__)
