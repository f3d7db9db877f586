#!/usr/bin/env python3
"""Builds the client with another toolchain, with warnings as errors, and tests it against a broker over TLS.

usage: ./dev stress package.toolchains.gcc11|musl, which calls run.py gcc11|musl BROKER

gcc11  GCC 11, glibc 2.28 and OpenSSL 4
musl   Clang 18, libc++ 18, musl and OpenSSL 3.0, linked statically

The tools come from packaging/conda/NAME.txt. Neither build has an optional library.
"""

import os
import pathlib
import shlex
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def run(*command, **options):
    return subprocess.run(command, check=True, **options)


def build(source, tree, *options):
    run("cmake", "-S", source, "-B", tree, "-G", "Ninja", "--log-level=NOTICE", *options)
    run("cmake", "--build", tree, "--", "-k", "0")


def gcc11(environment, tree):
    """Returns the compiler, the prefixes of the libraries, and more options for CMake."""
    return environment / "bin" / "g++", [environment], []


def musl(environment, tree):
    """Like gcc11(). It builds the libraries, because conda-forge has none for musl."""
    os.environ["ZIG_GLOBAL_CACHE_DIR"] = str(tree / "zig")
    os.environ["ZIG_LOCAL_CACHE_DIR"] = str(tree / "zig")
    zig, target = shlex.quote(str(environment / "bin" / "zig")), f"{os.uname().machine}-linux-musl"
    cc, cxx, prefix = tree / "cc", tree / "c++", tree / "prefix"
    options = "-O0 -g0 -fno-sanitize=undefined"
    if target.startswith("x86_64"):  # unlike Clang, zig denies these to functions that ask for SSE 4.2 or AVX-512
        options += " -Xclang -target-feature -Xclang +crc32 -Xclang -target-feature -Xclang +evex512"
    for script in cc, cxx:
        script.write_text(f'#!/bin/sh\nexec {zig} {script.name} -target {target} "$@" {options}\n')
        script.chmod(0o755)
    build(
        ROOT / "packaging" / "third_party",
        tree / "third_party",
        "-DLIBRARIES=googletest;lz4;openssl;snappy;zlib;zstd",
        f"-DCMAKE_INSTALL_PREFIX={prefix}",
        f"-DCMAKE_C_COMPILER={cc}",
        f"-DCMAKE_CXX_COMPILER={cxx}",
    )
    libgcc = next(environment.glob("lib/gcc/*/*/libgcc.a"))
    return cxx, [prefix, environment], [f"-DCMAKE_CXX_STANDARD_LIBRARIES={libgcc}"]


def test(tree, broker):
    pem = run(tree / "certificate", stdout=subprocess.PIPE, text=True).stdout
    (tree / "server.pem").write_text(pem)
    (tree / "ca.pem").write_text(pem[pem.index("-----BEGIN CERTIFICATE") :])
    command = [broker, "--override=listeners=SSL://127.0.0.1:0", "--override=ssl.keystore.location=server.pem"]
    with open(tree / "broker.log", "w") as log:
        process = subprocess.Popen(command, cwd=tree, stdout=subprocess.PIPE, stderr=log, text=True)
    try:
        if not (ready := process.stdout.readline()).startswith("ready "):
            sys.exit(f"the broker did not start; see {log.name}")
        (tree / "client.properties").write_text(
            f"bootstrap.servers=localhost:{ready.split(':')[-1]}security.protocol=SSL\nssl.truststore.location=ca.pem\n"
        )
        run(tree / "tests", "--gtest_brief=1", cwd=tree, env={**os.environ, "KLAMM_ABORT_ON_BUG": "1"})
    finally:
        process.terminate()
        process.wait()


def main(name, broker):
    environment, tree = ROOT / "build" / "env" / name, ROOT / "build" / name
    run(ROOT / "packaging" / "conda" / "create", name)
    tree.mkdir(exist_ok=True)
    os.environ["PATH"] = f"{environment / 'bin'}:{os.environ['PATH']}"
    cxx, prefixes, options = TOOLCHAINS[name](environment, tree)
    os.environ.update(PKG_CONFIG_PATH="", PKG_CONFIG_LIBDIR=str(prefixes[0] / "lib" / "pkgconfig"))
    build(
        HERE,
        tree / "client",
        f"-DCMAKE_CXX_COMPILER={cxx}",
        f"-DCMAKE_PREFIX_PATH={';'.join(map(str, prefixes))}",
        "-DCMAKE_IGNORE_PREFIX_PATH=/usr;/usr/local;/",
        *("-DKLAMM_WERROR=ON", "-DKLAMM_WITH_RE2=OFF", "-DKLAMM_WITH_LIBDEFLATE=OFF"),
        *options,
    )
    test(tree / "client", os.path.abspath(broker))


TOOLCHAINS = {"gcc11": gcc11, "musl": musl}

if __name__ == "__main__":
    if sys.argv[-1] in ("-h", "--help"):
        print(__doc__)
        sys.exit()
    if len(sys.argv) != 3 or sys.argv[1] not in TOOLCHAINS:
        sys.exit(__doc__)
    try:
        main(*sys.argv[1:])
    except subprocess.CalledProcessError as failure:
        sys.exit(f"{failure.cmd[0]} failed")
