"""Finds uses of the standard library whose header is not included, directly or through our headers.

Compilers miss these. Most builds use precompiled headers, and standard headers include each other differently in each
implementation.
"""

import functools
import re

# Header -> the uses that need it. klamm_precompiled_headers() in libclient/cmake/klamm_layer.cmake pulls in most of
# these.
USES = {
    "algorithm": r"std::(sort|stable_sort|find|find_if|any_of|all_of|none_of|min|max|clamp|copy|copy_n|fill|"
    r"fill_n|lower_bound|upper_bound|equal_range|count_if|transform|reverse|remove_if|rotate|"
    r"(min|max|minmax)_element|unique|binary_search|mismatch|search|partition)\(",
    "array": r"std::array\b",
    "atomic": r"std::atomic\b",
    "bit": r"std::(countl_zero|countr_zero|popcount|bit_width|bit_ceil|bit_cast|byteswap|endian)\b",
    "charconv": r"std::(to|from)_chars\b",
    "chrono": r"std::chrono\b",
    "condition_variable": r"std::condition_variable\b",
    "cstdint": r"std::u?int(8|16|32|64)_t\b",
    "cstring": r"std::(memcpy|memcmp|memset|memchr|memmove|strlen|strcmp)\b",
    "deque": r"std::deque\b",
    "expected": r"std::(un)?expected\b",
    "format": r"std::(format|format_string|make_format_args)\b",
    "functional": r"std::(function|hash|less|greater)\b",
    "limits": r"std::numeric_limits\b",
    "map": r"std::(multi)?map\b",
    "memory": r"std::(unique_ptr|shared_ptr|weak_ptr|make_unique|make_shared|enable_shared_from_this)\b",
    "mutex": r"std::(mutex|lock_guard|unique_lock|once_flag|call_once)\b",
    "numeric": r"std::(accumulate|iota|reduce)\b",
    "optional": r"std::(optional|nullopt)\b",
    "set": r"std::(multi)?set\b",
    "span": r"std::span\b",
    "stdexcept": r"std::(runtime_error|logic_error|out_of_range|invalid_argument)\b",
    "string": r"std::(string|to_string)\b",
    "string_view": r"std::string_view\b",
    "thread": r"std::(thread|this_thread)\b",
    "tuple": r"std::(tuple|tie|make_tuple|apply)\b",
    "unordered_map": r"std::unordered_map\b",
    "unordered_set": r"std::unordered_set\b",
    "utility": r"std::(pair|exchange|in_place\w*|index_sequence\w*)\b",
    "variant": r"std::(variant|visit|monostate|holds_alternative)\b",
    "vector": r"std::vector\b",
}
USES = {header: re.compile(pattern) for header, pattern in USES.items()}
FOLDERS = ["libclient/src", "libclient/include", "broker-ref/src", "broker-ref/include", "tools", "bindings/c/include"]
GENERATOR = "libclient/codegen/emit_structs.py"  # has the #include lines of every generated header
INCLUDE = re.compile(r'^\s*#include [<"]([^>"]+)[>"]', re.M)
NO_CODE = re.compile(r'//.*|"(?:\\.|[^"\\\n])*"')


@functools.cache
def included(path):
    """Returns the names in a file's #include lines, and the project files that they resolve to."""
    root = next(parent for parent in path.parents if (parent / GENERATOR).exists())
    names, files = [], []
    for header in INCLUDE.findall(path.read_text()):
        names.append(header)
        places = [
            path.parent / header,
            *(root / folder / header for folder in FOLDERS),
            *([root / GENERATOR] if header.startswith("protocol/") else []),
        ]
        files += [place for place in places if place.is_file()][:1]
    return names, files


def headers_of(path):
    """Returns the names of all headers that this file includes, transitively."""
    names, seen, todo = set(), {path}, [path]
    while todo:
        more, files = included(todo.pop())
        names.update(more)
        todo += set(files) - seen
        seen.update(files)
    return names


def missing(path):
    """Lists (header, use) for each missing include. A .def file counts as part of the files that include it."""
    if path.suffix == ".def":
        return
    code, names = NO_CODE.sub("", path.read_text()), headers_of(path)
    for header, pattern in USES.items():
        use = pattern.search(code)
        if use and header not in names:
            yield header, use[0].rstrip("(")
