#!/usr/bin/env python3
"""Gets Klamm into a new project with a package manager, using the files and commands of the installation guide.

usage: managers.py conan | vcpkg

The system's libraries stand in for the registry's. Klamm is really compiled, but to save time with Clang,
unoptimized and with precompiled headers. The project also turns on the serializers and Kerberos.
"""

import json
import os
import pathlib
import platform
import re
import sys
import tempfile

from klammtest import peers
from klammtest.run import ROOT

from commands import Failure, expect, run

sys.path.insert(0, str(ROOT / "tests" / "docs"))
import pages  # noqa: E402

GUIDE = pages.blocks_of("docs/guide/install.md")
SERDES_PROGRAM = """
#include <klamm/serdes/avro.h>
int main() { (void)klamm::AvroSchema::parse(R"("string")"); }
"""
SERDES_RULES = """
add_executable(schemas schemas.cc)
target_link_libraries(schemas PRIVATE klamm::serdes)
add_custom_command(TARGET schemas POST_BUILD COMMAND schemas)
"""

# The packages of Conan Center and vcpkg that Klamm needs. They are listed again here, so that a misspelt name fails.
CONAN_PACKAGES = """asio/1.36.0 boost/1.91.0 krb5/1.21.2 libcurl/8.21.0 libdeflate/1.25 lz4/1.10.0
    nlohmann_json/3.12.0 openssl/3.6.3 re2/20251105 snappy/1.2.1 xxhash/0.8.3 zlib/1.3.2 zstd/1.5.7"""
VCPKG_PORTS = "asio boost-beast curl krb5 libdeflate lz4 nlohmann-json openssl re2 snappy xxhash zlib zstd"

CONAN_PROFILE = """
include(detected)
[options]
klamm/*:serdes=True
klamm/*:kerberos=True
[conf]
tools.cmake.cmaketoolchain:extra_variables={"CMAKE_CXX_FLAGS_RELEASE": "-O0", "KLAMM_PRECOMPILE": "ON"}
[platform_tool_requires]
cmake/4.4.4
[platform_requires]
"""
VCPKG_TRIPLET = """
include("$ENV{VCPKG_ROOT}/triplets/x64-linux.cmake")
set(VCPKG_CMAKE_CONFIGURE_OPTIONS -DCMAKE_CXX_FLAGS_DEBUG=-O0 -DCMAKE_CXX_FLAGS_RELEASE=-O0
                                  -DKLAMM_PRECOMPILE=ON)
"""


def from_guide(language, text):
    """Returns the guide's only block in this language that contains the text."""
    (code,) = (block.code for block in GUIDE if block.language == language and text in block.code)
    return code


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def make_project(project):
    write(project / "shop.cc", from_guide("cpp", "Embedded::start"))
    write(project / "schemas.cc", SERDES_PROGRAM)
    write(project / "CMakeLists.txt", from_guide("cmake", "project(shop") + SERDES_RULES)
    (project / "third_party").mkdir()
    (project / "third_party" / "klamm").symlink_to(ROOT)


def prepare_conan(work, project):
    """Returns the guide's commands."""
    os.environ.update(PATH=f"{peers.conan()}:{os.environ['PATH']}", CONAN_HOME=str(work / "conan"))
    run("conan", "remote", "remove", "*")
    run("conan", "profile", "detect", "--name", "detected")
    write(work / "conan" / "profiles" / "default", CONAN_PROFILE + "\n".join(CONAN_PACKAGES.split()))

    write(project / "conanfile.txt", from_guide("ini", "[requires]"))
    return from_guide("sh", "conan install")


def prepare_vcpkg(work, project):
    """Returns the guide's commands."""
    if platform.machine() != "x86_64":
        print("vcpkg is fetched only for x86-64")
        sys.exit(77)
    for name in VCPKG_PORTS.split():
        write(work / "ports" / name / "vcpkg.json", json.dumps({"name": name, "version-string": "system"}))
        write(work / "ports" / name / "portfile.cmake", "set(VCPKG_POLICY_EMPTY_PACKAGE enabled)\n")
    write(work / "triplets" / "x64-linux.cmake", VCPKG_TRIPLET)
    os.environ.update(
        VCPKG_ROOT=str(peers.vcpkg()),
        VCPKG_OVERLAY_PORTS=str(work / "ports"),
        VCPKG_OVERLAY_TRIPLETS=str(work / "triplets"),
        VCPKG_FORCE_SYSTEM_BINARIES="1",
        VCPKG_BINARY_SOURCES="clear",
        VCPKG_DISABLE_METRICS="1",
    )

    manifest = json.loads(from_guide("json", "overlay-ports"))
    manifest["dependencies"][0]["features"] += ["serdes", "kerberos"]
    write(project / "vcpkg.json", json.dumps(manifest))
    return from_guide("sh", "vcpkg.cmake")


def check(prepare, work):
    project = work / "shop"
    libgcc = pathlib.Path(run("g++", "-print-libgcc-file-name").strip()).resolve()  # see packaging/dev/clang.cmake
    os.environ.update(CC="clang-22", CXX="clang++-22", CXXFLAGS=f"--gcc-install-dir={libgcc.parent}")
    make_project(project)
    commands = prepare(work, project)

    output = run("bash", "-ec", commands, cwd=project, slow_after=3600)
    expect(output.endswith("stored tea\n"), output)
    ours = re.sub(r"CMake Warning.*/vcpkg(_find_acquire_program)?\.cmake:", "", output)  # CMake 4 dislikes these two
    expect(not re.search(r"post-build check problem|WARN:|CMake Warning", ours), output)


def main(words):
    managers = {"conan": prepare_conan, "vcpkg": prepare_vcpkg}
    if len(words) != 1 or words[0] not in managers:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(prefix="klamm-package-") as folder:
        try:
            check(managers[words[0]], pathlib.Path(folder))
        except Failure as failure:
            sys.exit(f"{words[0]}: {failure}")


if __name__ == "__main__":
    main(sys.argv[1:])
