#!/usr/bin/env python3
"""Uses Klamm as a new user does: outside the tree, with nothing but what `cmake --install` put under PREFIX.

usage: installed.py CHECK --prefix PREFIX --tree TREE [--define VAR=VALUE ...] [--cxx COMPILER] [--debug]
"""

import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from klammtest.run import PEERS

import installed_tools
from commands import Failure, expect, expect_hardened, run

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]


class Installation:
    def __init__(self, options):
        self.prefix = options.prefix.resolve()
        self.tree = options.tree.resolve()
        self.defines = options.define
        self.cxx = options.cxx
        self.debug = options.debug
        self.libraries = next(iter(self.prefix.glob("lib/**/libklamm.so"))).parent
        self.environment = {"LD_LIBRARY_PATH": str(self.libraries)}

    def program(self, name):
        return self.prefix / "bin" / name

    def libraries_path(self):
        return {**os.environ, **self.environment}

    @contextlib.contextmanager
    def broker(self):
        """Starts the installed broker and yields its address."""
        process = subprocess.Popen(
            [self.program("klamm-broker"), "--port", "0"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
        )
        try:
            line = process.stdout.readline()
            expect(line.startswith("ready "), f"klamm-broker printed {line!r}")
            yield line.split()[1]
        finally:
            process.terminate()
            process.wait(30)

    def configure(self, source, build, *words):
        run(
            "cmake",
            "-G",
            "Ninja",
            "-S",
            source,
            "-B",
            build,
            f"-DCMAKE_PREFIX_PATH={self.prefix}",
            "-DCMAKE_BUILD_TYPE=Debug",
            "-DCMAKE_CXX_FLAGS_DEBUG=-O0",
            f"-DCMAKE_CXX_COMPILER={self.cxx}",
            *[f"-D{define}" for define in self.defines],
            *words,
        )


def downstream(installed, work, standard, *words):
    """Tests the external project: a client of the installed broker, and a GoogleTest with an embedded broker."""
    source = work / "source"
    shutil.copytree(HERE / "downstream", source)
    installed.configure(source, work / "build", f"-DCMAKE_CXX_STANDARD={standard}", *words)
    run("cmake", "--build", work / "build")
    run("ctest", "--test-dir", work / "build", "--output-on-failure", "--no-tests=error")
    with installed.broker() as address:
        run(work / "build" / "client", address)
    return work / "build"


def needed(program):
    return set(re.findall(r"NEEDED.*\[(.*)\]", run("readelf", "-d", program)))


def check_find_package(installed, work):
    build = downstream(installed, work, 20)
    soname = "libklamm.so." + re.search(r"\d+\.\d+", run(installed.program("klamm"), "--version"))[0]
    expect(soname in needed(build / "client"), f"the client does not use {soname}")
    for library in ("libklamm.so", "libklamm_serdes.so"):
        libraries = " ".join(needed(installed.libraries / library))
        expect(not re.search("protobuf|curl", libraries), f"{library} needs {libraries}")
    missing = work / "missing"
    missing.mkdir()
    (missing / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(p LANGUAGES CXX)\n"
        "find_package(klamm QUIET COMPONENTS streams)\nif(klamm_FOUND)\nmessage(FATAL_ERROR found)\nendif()\n"
        "if(NOT klamm_NOT_FOUND_MESSAGE MATCHES \"'streams'.*: client\")\n"
        'message(FATAL_ERROR "${klamm_NOT_FOUND_MESSAGE}")\nendif()\n'
        "find_package(klamm REQUIRED)\n"
    )
    installed.configure(missing, missing / "build")


def check_find_package_static(installed, work):
    build = downstream(installed, work, 23, "-Dklamm_USE_STATIC_LIBS=ON", "-DCMAKE_CXX_EXTENSIONS=OFF")
    libraries = needed(build / "client") | needed(build / "embedded") | needed(build / "schemas")
    expect(not any("klamm" in name for name in libraries), "a static program needs a shared library of ours")


def check_pkg_config(installed, work):
    environment = {**installed.libraries_path(), "PKG_CONFIG_PATH": str(installed.libraries / "pkgconfig")}
    linker = [
        word
        for define in installed.defines
        if define.startswith("CMAKE_EXE_LINKER_FLAGS=")
        for word in define.split("=", 1)[1].split()
    ]

    def built(source, standard, kind, *modules):
        flags = run("pkg-config", "--cflags", *kind, *modules, env=environment).split()
        libraries = run("pkg-config", "--libs", *kind, *modules, env=environment).split()
        program = work / f"program-{standard}"
        run(
            installed.cxx,
            f"-std={standard}",
            "-fvisibility=hidden",
            *flags,
            HERE / "downstream" / source,
            *linker,
            *libraries,
            "-o",
            program,
        )
        expect(
            any("klamm" in name for name in needed(program)) == (not kind),
            f"pkg-config {kind} leads to {needed(program)}",
        )
        return program

    for standard, kind in (("c++23", []), ("c++26", ["--static"])):
        with installed.broker() as address:
            run(built("client.cc", standard, kind, "klamm"), address, env=environment)
    run(built("embedded_test.cc", "c++23", ["--static"], "klamm_broker", "gtest_main"))
    run(built("schemas_test.cc", "c++23", ["--static"], "klamm_registry", "klamm_broker", "gtest_main"))
    version = run("pkg-config", "--modversion", "klamm_broker", env=environment).strip()
    expect(version in run(installed.program("klamm"), "--version"), "klamm.pc and klamm --version differ")


def check_c(installed, work):
    """Links the example in klamm.h to each kind of library, with pkg-config and in a C-only CMake project."""
    environment = {**installed.libraries_path(), "PKG_CONFIG_PATH": str(installed.libraries / "pkgconfig")}
    with installed.broker() as address:
        example = run(
            sys.executable,
            "-B",
            HERE.parent / "integration" / "bindings" / "c" / "header_example.py",
            installed.prefix / "include" / "klamm.h",
        )
        (work / "main.c").write_text(example.replace("localhost:9092", address))
        (work / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 4.4)\nproject(p LANGUAGES C)\n"
            "find_package(klamm REQUIRED COMPONENTS c)\n"
            "add_executable(main main.c)\ntarget_link_libraries(main klamm::c)\n"
        )
        strict = "-std=c99", "-Wall", "-Wextra", "-pedantic", "-Werror"
        for kind, expected in (([], {(installed.libraries / "libklamm-c.so").readlink().name}), (["--static"], set())):
            flags = run("pkg-config", "--cflags", "--libs", *kind, "klamm-c", env=environment).split()
            run("cc", *strict, work / "main.c", *flags, "-o", work / "program")
            run(work / "program", env=environment)
            without_pkg_config = "-DPKG_CONFIG_EXECUTABLE=false"  # some libraries are then plain files
            installed.configure(work, work / "build", f"-Dklamm_USE_STATIC_LIBS={bool(kind)}", without_pkg_config)
            run("cmake", "--build", work / "build")
            run(work / "build" / "main")
            for program in work / "program", work / "build" / "main":
                ours = {name for name in needed(program) if "klamm" in name}
                expect(ours == expected, f"{program.name} {kind} needs {ours}")
            for link in " ".join(flags), run("ninja", "-C", work / "build", "-t", "commands"):
                expect(("-z,nodelete" in link) == bool(kind), f"a plug-in with the archives must stay loaded: {link}")


# The folders that belong to the compiler, the C library and the kernel. GCC can be installed anywhere.
SYSTEM = re.compile(
    r"(.*/lib/gcc|/usr/lib|/usr/include/(linux|asm-generic|\w+-linux-gnu)|.*/include/c\+\+)/|/usr/include/[^/]+$"
)


def expect_one_error_before_cxx23(installed, source):
    """Checks that an older standard gives one clear error, plus only the failed include that stops the compiler."""
    output = subprocess.run(
        [installed.cxx, "-std=c++20", f"-I{installed.prefix}/include", "-fsyntax-only", source],
        stderr=subprocess.PIPE,
        text=True,
    ).stderr
    errors = re.findall(r"error: (.*)", output)
    expect(
        len(errors) == 2 and "Klamm needs C++23" in errors[0] and "stopped-by-the-error-above" in errors[1],
        f"{source.name} with C++20:\n{output[:2000]}",
    )


def check_headers(installed, work):
    """The headers compile as C++23, and only adapters need more than the standard library. CI compiles each alone."""
    headers = sorted((installed.prefix / "include" / "klamm").rglob("*.h"))
    expect(len(headers) > 20, f"only {len(headers)} headers are installed")

    sources = []
    for header in headers:
        source = work / (header.relative_to(installed.prefix).as_posix().replace("/", "_") + ".cc")
        source.write_text(f"#include <{header.relative_to(installed.prefix / 'include')}>\n")
        sources.append(source)
        if "detail" not in header.parts:
            expect_one_error_before_cxx23(installed, source)
    together = work / "all_headers.cc"
    adapters = [source for source in sources if re.search("asio|json|protobuf|opentelemetry|otel_", source.name)]
    together.write_text("".join(source.read_text() for source in sources if source not in adapters))

    def compiled(source):
        run(
            installed.cxx,
            "-std=c++23",
            "-Wall",
            "-Wextra",
            "-Wpedantic",
            "-Werror",
            "-Wno-missing-field-initializers",
            "-MD",
            "-MF",
            f"{source}.d",
            f"-I{installed.prefix}/include",
            f"-isystem{PEERS}/otel-cpp/include",
            "-fsyntax-only",
            source,
        )
        if source in adapters:
            return
        for path in pathlib.Path(f"{source}.d").read_text().replace("\\\n", " ").split()[1:]:
            path = os.path.normpath(path)
            own = path.startswith(str(installed.prefix)) or path.startswith(str(work))
            expect(own or SYSTEM.match(path), f"{source.name} includes {path}, which is not in the standard library")

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(compiled, sources if os.environ.get("CI") else [together, *adapters]))


def symbols(library, *flags):
    """Returns (kind, demangled name) of each symbol."""
    for line in run("nm", "-C", *flags, library).splitlines():
        match = re.match(r"[0-9a-f ]{16,}\s?([A-Za-z]) (.*)", line)
        if match:
            yield match.group(1), match.group(2)


# The global names of the libraries that are compiled in and renamed (klamm_layer.cmake).
HEADER_ONLY = re.compile(r"(?<![\w:])(asio::|asio_|boost::)")


# Classes and functions at namespace scope, which clang-format starts in the first column.
CLASS = re.compile(r"^(?:class|struct) (?:\S+ )*?(\w+)(?: final)? [:{]", re.M)
FUNCTION = re.compile(r"^(?![#/ ]|using|inline|template)[^(\n]* (\w+|operator\W+?)\([^{;]*;", re.M)
# A function that is neither inline nor exported, and the name of that function or of its class.
HIDDEN = re.compile(r"FUNC +GLOBAL +HIDDEN +\d+ (klamm::(?:detail::)?(operator\W+?|\w+)(?:::~?\w+)?[(\[].*)")


def expect_public_functions_exported(headers, archives):
    classes = set(CLASS.findall(headers))
    public = {*classes, *FUNCTION.findall(headers)}
    hidden = HIDDEN.findall(run("readelf", "-sWC", *archives))
    expect(hidden and {"Admin", "throwError"} <= public, "the patterns no longer fit the headers or readelf's output")
    # An internal namespace may have the name of a public function.
    missing = [symbol for symbol, name in hidden if name in (classes if f"{name}::" in symbol else public)]
    expect(not missing, "these need KLAMM_EXPORT:\n" + "\n".join(missing))


def check_symbols(installed, work):
    """The shared libraries export only what public headers declare, and the static ones rename what they embed."""
    headers = "\n".join(
        path.read_text() for path in (installed.prefix / "include" / "klamm").rglob("*") if path.is_file()
    )
    for library, at_least in (
        (installed.libraries / "libklamm.so", 60),
        (installed.libraries / "libklamm_broker.so", 8),
        (installed.libraries / "libklamm_serdes.so", 40),
        (installed.libraries / "libklamm_registry.so", 3),
    ):
        if not library.exists():
            continue
        expect(
            "NODELETE" in run("readelf", "-d", library),
            f"{library.name} may be unloaded during one of its name lookups",
        )
        names = [name for kind, name in symbols(library, "-D", "--defined-only") if kind != "A"]
        expect(len(names) >= at_least, f"{library.name} exports only {len(names)} symbols")
        for name in names:
            bare = re.sub(r"^(typeinfo name for|typeinfo for|vtable for|VTT for|guard variable for) ", "", name)
            path = re.match(r"klamm::((?:\w+::)*~?\w+)", bare)
            expect(path, f"{library.name} exports {name}")
            for word in path.group(1).split("::"):
                expect(
                    re.search(rf"\b{re.escape(word.lstrip('~'))}\b", headers),
                    f"{library.name} exports {name}, but no public header has {word}",
                )
        print(f"{library.name}: {len(names)} symbols, each of a public header")
    expect_public_functions_exported(headers, installed.libraries.glob("libklamm*.a"))
    for archive in installed.libraries.glob("libklamm*.a"):
        for _, name in symbols(archive, "-g", "--defined-only"):
            expect(not HEADER_ONLY.search(name), f"{archive.name} defines {name}, and so may a program that links it")


# Demangled symbols that a library must not use if it never prints or exits. std::terminate is not listed: inline
# standard library functions such as ~thread refer to it. check_structure.py checks that our sources do not call it.
LOUD = re.compile(
    r"^(std::(cout|cerr|clog|wcout|wcerr|wclog)|stdout|stderr|printf|vprintf|puts|putchar|putchar_unlocked|perror|"
    r"__printf_chk|__vprintf_chk|abort|exit|_exit|_Exit|quick_exit|raise|kill|__assert_fail|"
    r"std::ios_base::Init::Init\(\)|signal|sigaction|setlocale|setenv|putenv)$"
)
# In a debug build, the headers of Asio, nlohmann JSON and the standard library contain assertions.
ONLY_IN_DEBUG = ("abort", "__assert_fail")
# A failed check is logged to standard error. It aborts only if KLAMM_ABORT_ON_BUG is set.
# libprotobuf includes <iostream> too.
IOSTREAM = "std::ios_base::Init::Init()"
ALLOWED = {
    "check": ("abort", "stderr"),
    "klamm_formats_.*|protobuf_.*": (IOSTREAM,),
}


def check_quiet(installed, work):
    """No library object prints, aborts, exits or changes process-wide state."""
    count = 0
    for library in sorted(installed.libraries.glob("libklamm*.a")):
        member = ""
        for line in run("nm", "-C", "-u", library).splitlines():
            if line.endswith(":"):
                member = line[:-1]
                count += 1
            match = re.match(r"\s+[Uw] (.*)", line)
            if match and any(match[1] in ALLOWED[name] for name in ALLOWED if re.match(rf"({name})\.c", member)):
                continue
            if match and LOUD.match(match.group(1)) and not (installed.debug and match.group(1) in ONLY_IN_DEBUG):
                raise Failure(f"{library.name}: {member} refers to {match.group(1)}")
    expect(count > 30, f"nm listed only {count} objects")  # an object may hold many sources
    print(f"{count} objects, none refers to standard output, abort, exit and the like")


def check_size(installed, work):
    """An optimized installation takes at most 150 MB."""
    megabytes = sum(path.lstat().st_size for path in installed.prefix.rglob("*")) / 1e6
    print(f"the installation takes {megabytes:.0f} MB")
    expect(installed.debug or megabytes <= 150, "the limit is 150 MB")


def check_hardened(installed, work):
    """The programs and shared libraries of an optimized build are hardened."""
    if installed.debug:
        print("this build is not optimized")
        sys.exit(77)
    for path in installed.program("klamm"), installed.program("klamm-broker"), *installed.libraries.glob("*.so"):
        expect_hardened(path)


def check_examples(installed, work):
    """Builds each example separately against the installed package."""

    def built(folder):
        shutil.copytree(folder, work / folder.name)
        installed.configure(work / folder.name, work / folder.name / "build")
        run("cmake", "--build", work / folder.name / "build")

    examples = [
        path.parent
        for path in sorted((ROOT / "examples").glob("*/CMakeLists.txt"))
        if "find_package(klamm" in path.read_text()
    ]
    expect(len(examples) >= 7, f"only {len(examples)} examples use the installed package")
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(built, examples))
    run("ctest", "--test-dir", work / "embedded-test" / "build", "--output-on-failure", "--no-tests=error")
    print(", ".join(path.name for path in examples))


def expect_only_public_flags(build):
    """Checks that the parent project's sources get Klamm's public headers, and no other directory or definition."""
    public = {f"-I{ROOT}/{part}/include" for part in ("libclient", "broker-ref", "tools/explore")}
    entries = json.loads((build / "compile_commands.json").read_text())
    commands = [entry["command"] for entry in entries if "/downstream/" in entry["file"]]
    expect(commands, "the parent project compiles nothing")
    for command in commands:
        flags = {word for word in command.split() if re.match("-(I|isystem|D(?!NDEBUG|GTEST_))", word)}
        expect(flags <= public, f"the parent project is compiled with {flags - public}")


def inside(installed, work, *words):
    """Checks that a parent project builds only the library and installs none of it. Returns its build directory."""
    installed.configure(
        HERE / "inside",
        work / "build",
        f"-DKLAMM_SOURCE={ROOT}",
        f"-DDOWNSTREAM={HERE / 'downstream'}",
        "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON",
        *words,
    )
    targets = run("ninja", "-C", work / "build", "-t", "targets", "all")
    unasked = ["klamm_tools", "klamm-broker", "klamm_serdes", "unit_", "libklamm.so", "libklamm-c", "simple-producer"]
    if "-DKLAMM_BUILD_BROKER=ON" not in words:
        unasked.append("klamm_handlers")
    for word in unasked:
        expect(word not in targets, f"a project with Klamm inside would build {word}")
    script = "\n".join(path.read_text() for path in (work / "build").rglob("cmake_install.cmake"))
    expect("klamm.pc" not in script, "a project with Klamm inside would install Klamm's files")
    expect_only_public_flags(work / "build")
    commands = (work / "build" / "compile_commands.json").read_text()
    expect(f"-I{HERE / 'inside'} " not in commands, "the parent's headers would hide Klamm's own of the same name")
    run("ninja", "-C", work / "build", "-j", os.cpu_count(), "client", slow_after=900)
    with installed.broker() as address:
        run(work / "build" / "client", address)
    return work / "build"


def inside_with_broker(installed, work, *words):
    """Like inside(). To save minutes, it reuses the main build's objects."""
    launcher = f"{sys.executable};-ISB;{HERE / 'reuse_objects.py'};{installed.tree}"
    cache = (installed.tree / "CMakeCache.txt").read_text()
    return inside(
        installed,
        work,
        "-DKLAMM_BUILD_BROKER=ON",
        *(f"-D{entry}" for entry in re.findall(r"^CMAKE_BUILD_TYPE:.*", cache, re.M)),
        f"-DCMAKE_CXX_COMPILER_LAUNCHER={launcher}",
        *words,
    )


def check_add_subdirectory(installed, work):
    """Links the client and the broker into a parent project."""
    build = inside_with_broker(installed, work)
    run("ninja", "-C", build, "embedded")
    run(build / "embedded")


USER_OF_SHOP = """cmake_minimum_required(VERSION 4.4)
project(user CXX)
find_package(shop REQUIRED)
add_executable(user empty.cc)
target_link_libraries(user PRIVATE shop)
"""


def check_exported(installed, work):
    """A parent project installs a library that links Klamm, static and then shared. A third project uses that."""
    build = inside_with_broker(installed, work, "-DFETCH=ON")
    for is_shared in False, True:
        prefix, user = work / f"prefix-{is_shared}", work / f"user-{is_shared}"
        run("cmake", build, "-DKLAMM_INSTALL=ON", f"-DBUILD_SHARED_LIBS={is_shared}", "-DCMAKE_INSTALL_LIBDIR=lib")
        run("ninja", "-C", build)
        run(build / "embedded")
        run("cmake", "--install", build, "--prefix", prefix)
        kinds = {path.suffix for path in prefix.glob("lib/libklamm*") if path.suffix in (".a", ".so")}
        expect(kinds == {".so" if is_shared else ".a"}, f"BUILD_SHARED_LIBS={is_shared} installs {kinds}")
        loads_klamm = any("klamm" in name for name in needed(build / "client"))
        expect(loads_klamm == is_shared, f"with BUILD_SHARED_LIBS={is_shared}, the program links the other kind")

        user.mkdir()
        (user / "CMakeLists.txt").write_text(USER_OF_SHOP)
        (user / "empty.cc").write_text("#include <klamm/producer.h>\n")
        installed.configure(user, user / "build", f"-DCMAKE_PREFIX_PATH={prefix}")
        run("cmake", "--build", user / "build")
        with installed.broker() as address:
            run(user / "build" / "user", address, env={**os.environ, "LD_LIBRARY_PATH": str(prefix / "lib")})


# What libklamm.so may load: OpenSSL, the four codecs, and the runtime.
MINIMAL = re.compile(r"lib(ssl|crypto|z|zstd|lz4|snappy|stdc\+\+|gcc_s|c|m|dl|pthread)\.so|ld-linux")


def check_fetch_content(installed, work):
    """Compiles the client with Clang inside a parent project, with downloaded headers and no RE2 or libdeflate."""
    home = installed.tree / "package" / "fetch_content"  # ccache needs the same path in every run
    shutil.rmtree(home, ignore_errors=True)
    os.environ["https_proxy"] = "http://127.0.0.1:1"  # the local archives must do
    installed.cxx = "clang++-22"
    installed.defines = [define for define in installed.defines if "LAUNCHER" in define]
    build = inside(
        installed,
        home,
        f"--toolchain={ROOT}/packaging/dev/clang.cmake",
        *("-DFETCH=ON", "-DKLAMM_WERROR=ON", "-DKLAMM_WITH_RE2=OFF", "-DKLAMM_WITH_LIBDEFLATE=OFF"),
        *("-DKLAMM_DOWNLOAD_HEADERS=ON", f"-DKLAMM_ARCHIVE_DIR={ROOT}/build/peers/headers"),
        *(f"-DKLAMM_{name}_INCLUDE_DIR={work}" for name in ("ASIO", "JSON")),  # hides the system's
    )
    expect(not any("klamm" in name for name in needed(build / "client")), "the client needs a shared library of ours")
    run("ninja", "-C", build, "minimal")
    with installed.broker() as address:
        run(build / "minimal", address)

    run("cmake", build, "-DKLAMM_INSTALL=ON", "-DKLAMM_LIBRARIES=static;shared", "-DCMAKE_INSTALL_LIBDIR=lib")
    run("ninja", "-C", build, slow_after=900)
    run("cmake", "--install", build, "--prefix", work)
    others = [name for name in needed(work / "lib" / "libklamm.so") if not MINIMAL.match(name)]
    expect(not others, f"libklamm.so needs {others}")
    only_ours = {**os.environ, "PKG_CONFIG_PATH": "", "PKG_CONFIG_LIBDIR": str(work / "lib" / "pkgconfig")}
    flags = run("pkg-config", "--cflags", "--libs", "klamm", env=only_ours).split()
    for name in ("client", "minimal"):
        (program,) = (build / "CMakeFiles" / f"{name}.dir").rglob("*.o")
        run("g++", program, *flags, f"-Wl,-rpath,{work}/lib", "-o", work / name)
        with installed.broker() as address:
            run(work / name, address)
    shutil.rmtree(home)


def check_absolute_folders(installed, work):
    """Absolute install directories outside the prefix are used unchanged."""
    installed.configure(
        ROOT,
        work / "build",
        "-DCMAKE_INSTALL_PREFIX=/opt/klamm",
        "-DCMAKE_INSTALL_LIBDIR=/lib64/klamm",
        "-DCMAKE_INSTALL_INCLUDEDIR=headers",
        "-DKLAMM_BUILD_TESTS=OFF",
        "-DKLAMM_BUILD_EXAMPLES=OFF",
        "-DKLAMM_BUILD_TOOLS=OFF",
    )
    for name in ("packaging/klamm.pc", "packaging/klamm_broker.pc", "packaging/klamm-c.pc"):
        for variable, folder in (
            ("prefix", "/opt/klamm"),
            ("libdir", "/lib64/klamm"),
            ("includedir", "/opt/klamm/headers"),
        ):
            actual = run(
                "pkg-config",
                f"--variable={variable}",
                work / "build" / name,
                env={**os.environ, "PKG_CONFIG_PATH": str(work / "build" / "packaging")},
            ).strip()
            expect(actual == folder, f"{name} has {variable}={actual}, not {folder}")


def main():
    functions = {**globals(), **vars(installed_tools)}
    checks = {
        name.removeprefix("check_"): function for name, function in functions.items() if name.startswith("check_")
    }
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("check", choices=checks)
    parser.add_argument("--prefix", type=pathlib.Path, required=True)
    parser.add_argument("--tree", type=pathlib.Path, required=True, help="what was built and installed from there")
    parser.add_argument("--define", action="append", default=[], help="for CMake")
    parser.add_argument("--cxx", default="c++")
    parser.add_argument("--debug", action="store_true", help="what is installed was built without NDEBUG")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="klamm-package-") as folder:
        try:
            checks[options.check](Installation(options), pathlib.Path(folder))
        except Failure as failure:
            sys.exit(f"{options.check}: {failure}")


if __name__ == "__main__":
    main()
