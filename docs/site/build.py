"""Builds the documentation site. A warning, such as a broken link, anchor or image, is an error.

usage: build.py BUILD_TREE OUTPUT_FOLDER
"""

import gc
import os
import pathlib
import re
import shutil
import sys
import tempfile

import pygments.lexers
import sphinx.cmd.build

import references
from references import ORPHAN, ROOT

INDEX = "docs/guide/README.md"
CODE_OR_LINK = re.compile(r"^```.*?^```|`[^`\n]*`|\]\(([^)#:\s]+)(?=[)#])", re.M | re.S)


def toctree(entries, *options):
    return "\n".join(["\n```{toctree}", ":hidden:", *options, *entries, "```\n"])


def navigation(index):
    """Returns the sidebar: a group for each heading of the index, with the link that starts each list item."""
    text = toctree([f"All pages </{INDEX}>"])
    for caption, body in re.findall(r"^## ([^\n]+)(.*?)(?=^## |\Z)", index, re.M | re.S):
        if links := re.findall(r"^- \[(.*?)\]\((.*?)\)", body, re.M):
            entries = [f"{title} <{os.path.normpath(f'/{INDEX}/../{link}')}>" for title, link in links]
            text += toctree(entries, f":caption: {caption}")
    return text


def page_of(path):
    """Returns the page that shows a file or folder."""
    if path.is_dir():
        return path / "README.md"
    return path if path.suffix in (".md", ".png", ".svg") else path.with_name(f"{path.name}.md")


def markdown_of(path, name):
    """Returns a page as it is, the listing of a folder, or a source file as a code block."""
    if page_of(path).exists():
        return ("" if name.startswith("docs/") else ORPHAN) + page_of(path).read_text()
    head = f"---\norphan: true\nno-search: true\n---\n# `{name}`\n\n"
    if path.is_dir():
        return head + "".join(f"- [`{file.name}`]({file.name})\n" for file in sorted(path.glob("[!._]*")))
    lexer = pygments.lexers.find_lexer_class_for_filename(re.sub(r"\.(h|def)$", ".cc", path.name))
    return f"{head}~~~~{lexer.aliases[0] if lexer else 'text'}\n{path.read_text().rstrip()}\n~~~~\n"


def gather(root):
    """Returns the README, the pages in docs, and all that they link to, by file name."""
    files, queue = {}, [root / "README.md", *root.glob("docs/**/*.md")]

    def follow(match):
        if not match[1] or not (target := (page.parent / match[1]).resolve()).exists():
            return match[0]  # Sphinx reports a broken link
        if target in references.HEADERS:
            return f"](/docs/reference/{references.header_page(target)}"
        queue.append(target)
        return "](" + os.path.relpath(page_of(target), page.parent)

    for path in queue:
        page = page_of(path)
        if (name := str(page.relative_to(root))) in files:
            continue
        if page.suffix != ".md":
            files[name] = path.read_bytes()
            continue
        text = markdown_of(path, str(path.relative_to(root)))
        files[name] = CODE_OR_LINK.sub(follow, text) if path == page or path.is_dir() else text
    files["README.md"] += navigation(files[INDEX])
    return files


def render(files, work, output):
    """Runs Sphinx, and returns its exit code."""
    for name, content in files.items():
        (work / name).parent.mkdir(parents=True, exist_ok=True)
        (work / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    options = ["--quiet", "--fail-on-warning", f"--conf-dir={ROOT}/docs/site", f"--doctree-dir={work}/doctrees"]
    return sphinx.cmd.build.main([*options, f"-Dbreathe_projects.klamm={work}/xml", str(work), str(output)])


def main(tree, output):
    if (output / "searchindex.js").exists():
        shutil.rmtree(output)
    gc.set_threshold(200_000)  # Sphinx keeps millions of objects alive
    sys.path.insert(0, str(tree / "python"))
    with tempfile.TemporaryDirectory() as work:
        files = gather(ROOT)
        files["docs/bench/README.md"] += toctree(sorted(path.stem for path in ROOT.glob("docs/bench/[a-z]*.md")))
        references.add_headers(files, work)
        references.add_python(files, tree)
        references.add_commands(files, tree)
        references.add_settings(files)
        if render(files, pathlib.Path(work), output):
            sys.exit(f"the site has errors; a page that is in no toctree needs a line in {INDEX}")
    shutil.copy(output / "README.html", output / "index.html")
    print(f"the site is {output}/index.html")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*(pathlib.Path(word).resolve() for word in sys.argv[1:]))
