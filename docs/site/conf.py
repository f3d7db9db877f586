"""Sphinx's settings. build.py runs Sphinx on the pages that it has gathered."""

import pathlib
import re

from sphinx.search.en import SearchEnglish

PARAMETER = re.compile(r"^([a-z_]+(, [a-z_]+)*): ", re.M)

project = "Klamm"
release = re.search(r"project\(klamm VERSION (\S+)", pathlib.Path("../../CMakeLists.txt").read_text())[1]
root_doc = "README"
extensions = ["myst_parser", "breathe", "sphinx.ext.autodoc"]

myst_heading_anchors = 6  # GitHub's anchors
smartquotes = False  # they would turn --help into a dash
highlight_language = "none"
default_role = "literal"
suppress_warnings = [
    "duplicate_declaration.cpp",  # each header opens the namespace again
    "ref.python",  # the built-in `type` in a signature looks like several attributes of that name
]
maximum_signature_line_length = 90
toc_object_entries_show_parents = "hide"

breathe_default_project = "klamm"
breathe_show_include = False
breathe_show_enumvalue_initializer = True

autodoc_member_order = "bysource"
autodoc_mock_imports = ["fastavro", "klamm.serdes._avro_logical", "google", "jsonschema_rs"]
autoclass_content = "both"
python_use_unqualified_type_names = True

html_theme = "furo"
html_title = f"Klamm {release}"
html_static_path = ["static"]
html_css_files = ["klamm.css"]
html_search_scorer = str(pathlib.Path("scorer.js").resolve())
html_copy_source = html_show_copyright = html_use_index = html_domain_indices = False


def to_rst(app, kind, name, member, options, lines):
    """Our docstrings indent their examples, and describe a parameter as `name: text`."""
    if kind == "module":  # Sphinx has removed the indentation if only an example follows the first line
        lines[:] = member.__doc__.split("\n") + [""]
    text = re.sub(r"^(\S.*\n\n)(?=    )", r"\1.. code-block:: python\n\n", "\n".join(lines), flags=re.M)
    paragraphs = text.split("\n\n")
    for at, paragraph in enumerate(paragraphs):
        if PARAMETER.match(paragraph):
            paragraphs[at] = re.sub(r"\n(?!- |$) *", " ", PARAMETER.sub(r"- ``\1``: ", paragraph))
    lines[:] = "\n\n".join(paragraphs).split("\n")


class SearchWithKeys(SearchEnglish):
    """Takes a key such as linger.ms for one word. Otherwise it would match every page that has "ms"."""

    js_splitter_code = r"var splitQuery = (query) => query.match(/\w+(\.\w+)*/g) ?? [];"

    def split(self, text):
        return super().split(text) + re.findall(r"\b\w+(?:\.\w+)+", text)


def setup(app):
    app.add_search_language(SearchWithKeys)
    app.connect("autodoc-process-docstring", to_rst)
