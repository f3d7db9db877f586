#!/usr/bin/env python3
"""Checks the structure of the source tree:
- Includes are complete and point only to lower layers, and layering.txt permits nothing that is unused.
- Functions stay short, and every header has an include guard.
- Only drivers use clocks, randomness and sockets.
- Only the platform layer uses what Linux has and macOS lacks.
- Unit tests are named after their sources, and other tests include nothing from tests/unit.
- No test is named after a number.

usage: check_structure.py [SOURCE_ROOT]
"""

import pathlib
import re
import sys

import standard_headers

ROOT = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else __file__).resolve()
ROOT = ROOT if ROOT.is_dir() else ROOT.parents[2]
HERE = ROOT / "tests" / "lint"
MAX_FUNCTION = 60
# The only public headers that include another library. They are optional, and use the application's version of it.
ADAPTERS = [
    f"libclient/include/klamm/{name}.h"
    for name in ("detail/asio_operations", "detail/json_checks", "detail/otel_spans", "json_codec", "serdes/protobuf")
]

INCLUDE = re.compile(r'^ *#include *[<"]([^>"]+)[>"]', re.M)
PLATFORM = "libclient/src/base/platform/"
# `./dev stress package.toolchains.macos` finds the names that this list lacks.
LINUX_ONLY = re.compile(
    r"\b(eventfd|timerfd_\w+|signalfd|epoll_\w+|inotify_\w+|pidfd_\w+|memfd_create|sendfile|copy_file_range|ppoll|"
    r"(posix_)?fallocate|posix_fadvise|f(data)?sync|syncfs|sync_file_range|renameat2|pipe2|accept4|dup3|closefrom|"
    r"close_range|prctl|syscall|gettid|getauxval|getrandom|secure_getenv|execvpe|sigtimedwait|sigwaitinfo|mremap|"
    r"sched_[gs]etaffinity|pthread_\w+_np|dlopen)\(|"
    r"\b(SOCK_(CLOEXEC|NONBLOCK)|MSG_MORE|POLLRDHUP|TCP_(INFO|CONGESTION|CORK|QUICKACK)|O_(DIRECT|PATH|TMPFILE)|"
    r"CLOCK_(\w+_COARSE|BOOTTIME)|st_[amc]tim|environ|__linux__|__APPLE__)\b|"
    r'"/(proc|sys|dev/shm)\b|<linux/|<sys/(\w+fd|epoll|inotify|sendfile|prctl|auxv|syscall)\.h>'
)

# Seams: only these files may make these calls. All other code receives time, randomness and the disk as arguments.
SEAMS = [
    (
        r"\b(steady_clock|system_clock)::now\(|\bclock_gettime\(|\bgettimeofday\(",
        ["libclient/src/base/clock.cc", "tools/", "examples/", "libclient/src/net/"],
    ),
    (r"\brandom_device\b|\bmt19937|\brand\(\)", ["libclient/src/base/random.cc", "examples/"]),
    (r"(?<!\w)::(socket|sendmsg|recvmsg|accept4?|epoll_\w+)\(", ["libclient/src/net/", PLATFORM]),
    (
        r"((?<!\w)::connect|\bplatform::(openSocket|acceptSocket|sendSlices|sendFile))\(",
        ["libclient/src/net/", "broker-ref/src/http_server/"],
    ),
    (
        r"\bstd::(abort|exit|terminate)\(|\bassert\(",
        ["tools/", "examples/", "broker-ref/src/program/main.cc", "libclient/src/base/check.cc"],
    ),
    (r"\bstd::(cout|cerr|clog)\b|\b(printf|puts|perror)\(", ["tools/", "examples/", "broker-ref/src/program/main.cc"]),
]


def exceptions():
    """Named exceptions to the limit for a function, each with its reason: PATH:FUNCTION reason."""
    found = {}
    for line in (HERE / "structure_exceptions.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            name, reason = line.split(maxsplit=1)
            found[name] = reason
    return found


def read_table():
    layers, only = {}, []
    for line in (HERE / "layering.txt").read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        left, right = (side.split() for side in line.split("->"))
        if left[0] == "only":
            only.append((left[1], right))
        else:
            layers[left[0]] = (left[1], set(right) | {left[0]})
    return layers, only


def sources():
    for folder in ("libclient", "broker-ref", "tools", "bindings", "examples"):
        for path in sorted((ROOT / folder).rglob("*")):
            if path.suffix in (".h", ".cc", ".def"):
                yield path.relative_to(ROOT).as_posix(), path.read_text()


def layer_of(path, layers):
    fits = [name for name, (folder, _) in layers.items() if path.startswith(folder + "/")]
    return max(fits, key=lambda name: len(layers[name][0]), default=None)


def included_layer(header, layers):
    if header.startswith("klamm/broker/"):
        return "broker_public"
    if header.startswith("klamm/"):
        return "public"
    first = header.split("/")[0]
    return first if first in layers else None


def check_includes(path, text, layers, only):
    layer = layer_of(path, layers)
    for number, line in enumerate(text.splitlines(), 1):
        match = INCLUDE.match(line)
        if not match:
            continue
        header = match[1]
        target = included_layer(header, layers)
        if path in ADAPTERS and target is None:
            continue
        if layer and target and target not in layers[layer][1]:
            yield f"{path}:{number}: layer {layer} must not include {header} of layer {target}"
        for pattern, folders in only:
            if (
                target is None
                and header.startswith(pattern)
                and not any(path.startswith(folder + "/") for folder in folders)
            ):
                yield f"{path}:{number}: {header} is for {', '.join(folders)} only"
        if layer == "public" and target is None and ("/" in header or header.endswith(".h")):
            yield f"{path}:{number}: a public header includes the standard library only, not {header}"


def check_seams(path, text):
    for pattern, allowed in SEAMS:
        if any(path.startswith(prefix) for prefix in allowed):
            continue
        for number, line in enumerate(text.splitlines(), 1):
            code = line.split("//")[0]
            if re.search(pattern, code):
                yield f"{path}:{number}: bypasses a seam (time, randomness, sockets, process): {code.strip()}"


def check_platform(path, text):
    if path.startswith(PLATFORM):
        return
    for number, line in enumerate(text.splitlines(), 1):
        if match := LINUX_ONLY.search(line.split("//")[0]):
            yield f"{path}:{number}: {match[0].rstrip('(')} is not portable; use or extend {PLATFORM}"


FUNCTION = re.compile(
    r"^(\s*)(?!namespace\b)(?!(?:class|struct)\b)(?!.*\b(?:if|for|while|switch|namespace|class|struct|enum|catch|do|"
    r"else)\b\s*[({:])(\S.*\)[^;{}=]*)\{$"
)


def opening(lines, number):
    """Finds the statement that opens a block on this line. Returns its first line number and its joined text."""
    first, text = number, lines[number]
    while first > 0 and text.count(")") > text.count("("):
        first -= 1
        text = lines[first] + " " + text.lstrip()
    return first, text


def check_function_lengths(path, text, allowed):
    lines = text.splitlines()
    for number, line in enumerate(lines):
        if not line.endswith("{") or line.lstrip().startswith(("//", "* ")):
            continue
        first, signature = opening(lines, number)
        match = FUNCTION.match(signature)
        if not match:
            continue
        closing = re.compile(
            r" {0,%d}\}" % len(match[1])
        )  # a constructor's initializers are indented more than its closing brace
        end = next((n for n in range(number + 1, len(lines)) if closing.match(lines[n])), number)
        # If comments and blank lines counted, the limit would reward leaving them out.
        length = sum(1 for line in lines[first : end + 1] if line.strip() and not line.lstrip().startswith("//"))
        if length > MAX_FUNCTION:
            name = re.search(r"([\w:~]+)\s*\(", match[2])
            name = name[1] if name else match[2].strip()
            if f"{path}:{name}" not in allowed:
                yield f"{path}:{first + 1}: {name} has {length} lines of code; the limit is {MAX_FUNCTION}"


def check_unit_tests(layers):
    """A test file is SOURCE_test.cc or SOURCE_ASPECT_test.cc, where SOURCE is a file or subfolder of its layer."""
    for tests in sorted((ROOT / "tests" / "unit").iterdir()):
        folders = [layers[tests.name][0]] if tests.name in layers else []
        prefixes = tuple(
            re.sub(r"^\d+_", "", path.stem) + "_" for folder in folders for path in (ROOT / folder).rglob("*")
        )
        for test in sorted(tests.rglob("*_test.cc")):
            if not test.name.startswith(prefixes):
                yield (
                    f"{test.relative_to(ROOT)}: matches no source in {folders}; "
                    "name it SOURCE_test.cc or SOURCE_ASPECT_test.cc"
                )


def check_test_includes():
    for path in sorted([*(ROOT / "tests").rglob("*.h"), *(ROOT / "tests").rglob("*.cc")]):
        if not path.is_relative_to(ROOT / "tests" / "unit"):
            for header in re.findall(r'^#include "((?:\.\./)*unit/.+)"', path.read_text(), re.M):
                yield f"{path.relative_to(ROOT)}: includes {header}; move shared helpers to tests/support"


def check_test_names():
    """A test is named for a behaviour. A number from some list of traps or issues tells a reader nothing."""
    for path in sorted(path for path in (ROOT / "tests").rglob("*") if path.suffix in (".cc", ".h", ".c", ".py")):
        for name in re.findall(r"(?:\b|_)(?:[Tt]rap|Issue)_?\d+\w*", path.read_text()):
            yield f"{path.relative_to(ROOT)}: {name.lstrip('_')} is a number; name the test for its behaviour"


def check_unused_permissions(layers):
    used = {(name, name) for name in layers}
    for path, text in sources():
        used |= {(layer_of(path, layers), included_layer(header, layers)) for header in INCLUDE.findall(text)}
    for name, (_, permitted) in layers.items():
        for target in sorted(target for target in permitted if (name, target) not in used):
            yield f"layering.txt: layer {name} includes nothing of {target}; delete that permission"


def check_conformance_tests():
    """Each handler NN_name.cc has tests in tests/conformance/api/NN_name_test.cc, and each such file has a handler."""
    folder = ROOT / "tests" / "conformance" / "api"
    wanted = {
        folder / f"{handler.stem}_test.cc" for handler in (ROOT / "broker-ref" / "src" / "handlers").glob("[0-9]*.cc")
    }
    for test in sorted(wanted | set(folder.glob("*_test.cc"))):
        if test not in wanted:
            yield f"{test.relative_to(ROOT)}: matches no handler"
        elif not test.exists() or not re.search(r"^TEST(_F)?\(", test.read_text(), re.M):
            yield f"{test.relative_to(ROOT)}: missing or without tests; every handler needs conformance tests"


def main():
    layers, only = read_table()
    allowed = exceptions()
    problems = [
        f"layering.txt: layer {name} has no folder {folder}"
        for name, (folder, _) in layers.items()
        if not (ROOT / folder).is_dir()
    ]
    problems += check_unit_tests(layers)
    problems += check_unused_permissions(layers)
    problems += check_test_includes()
    problems += check_test_names()
    problems += check_conformance_tests()
    files = 0
    for path, text in sources():
        files += 1
        problems += check_includes(path, text, layers, only)
        problems += check_seams(path, text)
        problems += check_platform(path, text)
        problems += check_function_lengths(path, text, allowed)
        problems += [f"{path}: uses {use} without <{header}>" for header, use in standard_headers.missing(ROOT / path)]
        guard = (
            re.search(r"^#ifndef (KLAMM\w*_H)\n#define \1$", text, re.M)
            if path.startswith("bindings/c/include/")
            else "#pragma once" in text
        )
        if path.endswith(".h") and not guard:
            problems.append(f"{path}: has no guard")
    print("\n".join(problems))
    print(f"structure: {files} files, {len(problems)} problems")
    sys.exit(1 if problems else 0)


if __name__ == "__main__":
    main()
