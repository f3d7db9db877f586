#!/usr/bin/env python3
"""Builds the documentation site from the tree under test, and uses it in Chromium."""

import functools
import http.server
import pathlib
import re
import tempfile
import threading
import unittest

from klammtest import peers
from klammtest.run import BIN, ROOT, run
from klammtest.ui import chromium

GENERATOR = ROOT / "docs" / "site"
SITE = BIN.parent / "site"
FIRST_RESULTS = {
    "linger.ms": "config/producer.html#linger-ms",
    "commitSync": "cpp/consumer.html#",
    "klamm_producer_send": "c/klamm.html#",
    "TLS": "guide/tls.html",
    "hold_responses": "python/klamm.testing.html#",
    "tail": "commands/tail.html",
    "klamm-broker": "commands/klamm-broker.html",
    "queue.buffering.max.ms": "guide/from-librdkafka.html",
    "manual commit": "guide/consumer.html",
    "testcontainers": "guide/pytest.html",
    "rd_kafka_produce": "guide/from-librdkafka.html",
}
# Comments of each kind, and declarations that come from tables.
TEXTS = {
    "cpp/producer": ["Queues a record", "These calls need transactional.id"],
    "cpp/consumer": ["See the overload above"],
    "cpp/admin": ["createTopics"],
    "cpp/broker/embedded": ["bootstrapServers"],
    "cpp/error": ["TopicAlreadyExists", "the topic already exists"],
    "cpp/exceptions": ["TopicExistsException"],
    "cpp/config_keys": ["lingerMs", "linger.ms"],
    "cpp/asio": ["asyncSend", "asyncPoll"],
    "cpp/opentelemetry": ["sendSpans", "traced"],
    "c/klamm": ["OWNERSHIP", "Queues a record"],
    "c/klamm_errors": ["the topic already exists"],
    "python/klamm": ["Queues a record"],
    "python/klamm.testing": ["Cluster.bootstrap_servers"],
    "python/klamm.pytest_plugin": ["--klamm-replay", "nodes=1"],
}


def reference(name):
    return (SITE / "docs" / "reference" / f"{name}.html").read_text()


class BrokenPages(unittest.TestCase):
    def build(self, pages):
        script = (
            "import build, pathlib, sys; root = pathlib.Path(sys.argv[1]).resolve();"
            "sys.exit(build.render(build.gather(root), root / 'work', root / 'site'))"
        )
        with tempfile.TemporaryDirectory() as root:
            pathlib.Path(root, "docs", "guide").mkdir(parents=True)
            for name, text in {"docs/guide/README.md": "## Here", "main.cc": "", **pages}.items():
                pathlib.Path(root, name).write_text(f"# Title\n\n{text}\n")
            return run(peers.sphinx(), "-Bc", script, root, cwd=GENERATOR, check=False)

    def test_working_links_pass(self):
        done = self.build({"README.md": "[a](docs/guide/README.md#here) [b](#title) [c](main.cc) [d](docs/guide)"})
        self.assertEqual((done.returncode, done.stderr), (0, b""))

    def test_a_broken_link_anchor_or_image_or_an_unlisted_guide_fails(self):
        links = "[a](no-page.md) [b](docs/guide/README.md#no-anchor) [c](#no-heading) [d](no-file.cc) ![e](no-plot.png)"
        done = self.build({"README.md": links, "docs/guide/unlisted.md": ""})
        self.assertEqual(done.returncode, 1)
        for name in ("no-page", "no-anchor", "no-heading", "no-file", "no-plot", "unlisted"):
            self.assertIn(name, done.stderr.decode())


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


class Site(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        run(peers.sphinx(), "-B", GENERATOR / "build.py", BIN.parent, SITE, timeout=1200)

    def test_the_references_show_comments_and_no_private_members(self):
        for name, texts in TEXTS.items():
            self.assertEqual([text for text in texts if text not in reference(name)], [], name)
        self.assertFalse("Private " in reference("cpp/producer"))

    def test_every_public_class_and_c_function_has_an_entry(self):
        for header in [*ROOT.glob("libclient/include/klamm/*.h"), *ROOT.glob("bindings/c/include/*.h")]:
            text = re.sub(r"namespace (klamm::)?detail \{.*?// namespace", "", header.read_text(), flags=re.S)
            names = re.findall(r"^(?:class|struct) (?:KLAMM_EXPORT )?(\w+) .*\{", text, re.M)
            names += re.findall(r"^KLAMM_API [^(]*?(\w+)\(", text, re.M)
            page = reference(f"{'cpp' if header.parent.name == 'klamm' else 'c'}/{header.stem}")
            entries = re.findall(r'descname">(?:<[^>]*>)*(\w+)', page)
            self.assertEqual(set(names) - set(entries), set(), header.name)

    def test_every_exported_python_name_has_an_entry(self):
        pages = "".join(page.read_text() for page in SITE.glob("docs/reference/python/*.html"))
        unlinked = re.findall(r'(?<!">)<code class="xref py py-obj[^>]*><span class="pre">(\w+)', pages)
        self.assertEqual(unlinked, ["Peer"])  # a type alias, which the signatures spell out

    def test_nothing_is_loaded_from_another_host(self):
        for page in SITE.rglob("*.html"):
            self.assertEqual(re.findall(r'(?: src|<link [^>]*href)="(?:\w+:)?//[^"]*', page.read_text()), [], page)

    def test_the_search_puts_the_right_page_first_under_a_sub_path(self):
        handler = functools.partial(QuietHandler, directory=SITE.parent)
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        page = self.enterContext(chromium()).new_page()
        page.set_default_timeout(120_000)
        for query, expected in FIRST_RESULTS.items():
            page.goto(f"http://127.0.0.1:{server.server_port}/site/search.html?q={query}")
            self.assertIn(expected, page.locator("ul.search a").first.get_attribute("href"))


if __name__ == "__main__":
    unittest.main()
