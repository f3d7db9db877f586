"""Generates the reference pages from the headers, the Python package, the programs' help and docs/config."""

import itertools
import os
import pathlib
import re
import subprocess
import sys
import textwrap
from xml.etree import ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEADERS = {
    path: str(path.relative_to(ROOT / part / "include"))
    for part in ("libclient", "broker-ref", "tools/explore", "tools/registry", "bindings/c")
    for path in sorted((ROOT / part / "include").rglob("*.h"))
    if path.parent.name != "detail"
}
# Sphinx reports any other page that the sidebar lacks. With the references in the sidebar, a build takes twice as long.
ORPHAN = "---\norphan: true\n---\n"
# The parts of a header that Breathe shows, in this order.
SECTIONS = (
    "briefdescription detaileddescription public-type public-attrib public-static-attrib public-static-func "
    "public-func enum typedef func user-defined innerclass var define innernamespace"
)


def output_of(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


def rst(text):
    return f"\n```{{eval-rst}}\n{text}\n```\n"


def subpage(reference, title, text):
    return f"{ORPHAN}# {title}\n\nPart of the [](/docs/reference/{reference}.md).\n\n{text}"


def introduction(header):
    """Returns the comment at the top of a header as Markdown."""
    comment = re.match(r"(?:#pragma once\n)?(/\*(?s:.*?)\*/|(?://.*\n)*)", header.read_text())[1]
    text = re.sub(r"^(//+|/\*| \*) ?", "", comment.removesuffix("*/"), flags=re.M)
    text = re.sub(r"^    .*|`.*?`|([<*])", lambda match: "\\" * bool(match[1]) + match[0], text, flags=re.M)
    return re.sub(r"(?<=\n\n)    .*(\n+    .*)*", lambda code: f"```cpp\n{textwrap.dedent(code[0])}\n```", text)


def header_page(header):
    name = HEADERS[header].removesuffix(".h") + ".md"
    return name.replace("klamm/", "cpp/") if "/" in name else f"c/{name}"


def describe_overloads(xml):
    """A comment in a header also covers the overloads below it. On a page, they would seem to share the next one."""
    tree = ElementTree.parse(xml)
    for above, member in itertools.pairwise(tree.iterfind(".//memberdef[@kind='function']")):
        is_overload = above.findtext("name") == member.findtext("name") and "&&)" not in member.findtext("argsstring")
        if is_overload and member.find("*/para") is None:
            ElementTree.SubElement(member.find("briefdescription"), "para").text = "See the overload above."
    tree.write(xml)


def add_headers(files, work):
    inputs = " ".join(str(path.relative_to(ROOT)) for path in HEADERS)
    settings = f'@INCLUDE = docs/site/Doxyfile\nINPUT = {inputs}\nOUTPUT_DIRECTORY = "{work}"\n'
    settings += f'INPUT_FILTER = "{os.path.relpath(sys.executable, ROOT)} -BS docs/site/doxygen_filter.py"\n'
    output_of("doxygen", "-", input=settings, cwd=ROOT)
    for xml in pathlib.Path(work).glob("xml/*.xml"):  # Breathe needs function pointers as Doxygen 1.9 writes them
        xml.write_text(re.sub(r"\(\*\)(</type>\s*<definition>typedef .*\s*<argsstring>)", r"(*\1)", xml.read_text()))
        describe_overloads(xml)
    for language in ("cpp", "c"):
        text = "\n## Headers\n\n| header | contents |\n|---|---|\n"
        for path, name in HEADERS.items():
            if (page := header_page(path)).startswith(f"{language}/"):
                title, about = name.removeprefix("klamm/"), introduction(path)
                members = rst(f".. highlight:: cpp\n.. doxygenfile:: {path.name}\n   :sections: {SECTIONS}")
                files[f"docs/reference/{page}"] = subpage(language, name, f"{about}\n{members}")
                summary = re.split(r"(?<!e\.g)\.\s|:\n\n", about)[0].replace("\n", " ")
                text += f"| [{title}]({page}) | {summary} |\n"
        files[f"docs/reference/{language}.md"] += text


def pytest_plugin(tree):
    """Returns what pytest itself says about the plugin's fixture, marker and options."""
    text = ""
    for title, option, pattern in (
        ("The fixture", "--fixtures", r"^kafka .*\n((?:    .*\n)+)"),
        ("The marker", "--markers", r"^(@pytest.mark.kafka.*\n)"),
        ("Options", "--help", r"^klamm:\n((?:  .*\n)+)"),
    ):
        plugins = ("-p", "klamm.pytest_plugin", "-p", "no:cacheprovider")
        printed = output_of(sys.executable, "-Bm", "pytest", *plugins, option, ".", cwd=tree / "python")
        found = textwrap.dedent(re.search(pattern, printed, re.M)[1]).replace("): ", ")\n    ")
        text += f"\n## {title}\n\n```text\n{found}```\n"
    return f"pytest finds the fixture `kafka` by itself. See [the guide](/docs/guide/pytest.md).\n{text}"


def python_module(name, path):
    exported = re.findall(r'"([A-Za-z]\w*)"', path.read_text().partition("__all__ = [")[2].partition("]")[0])
    contents = ", ".join(f"{{py:obj}}`~{name}.{member}`" for member in exported)
    bases = ":show-inheritance:" if name == "klamm.errors" else ":inherited-members: tuple,dict,int,str,BaseException"
    return contents + rst(f".. automodule:: {name}\n   :members:\n   :undoc-members:\n   {bases}")


def add_python(files, tree):
    index = "docs/reference/python.md"
    for path in (tree / "python").glob("klamm/**/*.py"):
        name = ".".join(path.relative_to(tree / "python").with_suffix("").parts).removesuffix(".__init__")
        if "._" in name:
            continue
        if f"`{name}`" not in files[index]:
            sys.exit(f"{index} does not list the module {name}")
        text = pytest_plugin(tree) if name == "klamm.pytest_plugin" else python_module(name, path)
        files[f"docs/reference/python/{name}.md"] = subpage("python", name, text)
        files[index] = files[index].replace(f"`{name}`", f"[{name}](python/{name}.md)")


def add_commands(files, tree):
    def row(command, summary):
        program, *words = command.split()
        page = "-".join(words) or program
        printed = output_of(tree / "bin" / program, *words, "--help")
        files[f"docs/reference/commands/{page}.md"] = subpage("commands", command, f"```text\n{printed}```\n")
        return f"| [{command}](commands/{page}.md) | {summary} |\n"

    table = "\n## {}\n\n| command | purpose |\n|---|---|\n"
    text = table.format("The broker") + row("klamm-broker", "run one node")
    for title, lines in re.findall(r"^(\S.*):\n((?:  .*\n)+)", output_of(tree / "bin/klamm", "help", "--all"), re.M):
        if commands := re.findall(r"^  (?!klamm )(\S.*?)  +(.*)", lines, re.M):
            text += table.format(title) + "".join(row(f"klamm {name}", summary) for name, summary in commands)
    files["docs/reference/commands.md"] += text


def add_settings(files):
    """Turns each row of docs/config into a section, which has an address, fits a phone and is found by its key."""

    def sections(table):
        columns, _, *rows = (re.split(r" *(?<!\\)\| *", line)[1:-1] for line in table[0].splitlines())
        level, text = "###" if "\n## " in table.string[: table.start()] else "##", ""
        for key, *cells, meaning in rows:
            facts = " · ".join(f"**{column}:** {cell}" for column, cell in zip(columns[1:], cells) if cell)
            text += f"{level} {key}\n\n{meaning}\n\n{facts}\n\n"
        return text

    for name in files:
        if name.startswith("docs/config/") and "README" not in name:
            text = re.sub(r"^Generated from .*", "Part of the [](README.md).", files[name], flags=re.M)
            files[name] = ORPHAN + re.sub(r"^\| key \|.*\n(\|.*\n)+", sections, text, flags=re.M)
