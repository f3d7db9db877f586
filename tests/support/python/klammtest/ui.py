"""Starts the web console, calls its API, and opens it in Chromium."""

import contextlib
import json
import shutil
import subprocess
import sys
import urllib.parse

from . import peers
from .run import BIN, run, stop_cleanly, wait_until
from .web import http_request


class Console:
    """A klamm process that serves the console. `ready` is the JSON that it printed."""

    def __init__(self, *words):
        command = [BIN / "klamm", *map(str, words), "--json"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.ready = json.loads(self.process.stdout.readline())
        self.link = self.ready.get("ui") or self.ready["link"]
        self.url, _, self.token = self.link.partition("/#token=")
        self.port = urllib.parse.urlsplit(self.url).port
        self.bootstrap = self.ready.get("bootstrap")

    @classmethod
    def with_cluster(cls, nodes, *options):
        return cls("cluster", "start", "-n", nodes, "--ui-port", 0, "--fault-port", 0, "--stop-on-eof", *options)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        stop_cleanly(self.process, "the console")

    def request(self, path, body=None, **headers):
        """Returns the status and the text. A body makes it a POST. A header that is None is left out."""
        headers = {"Authorization": f"Bearer {self.token}"} | headers
        given = {name: value for name, value in headers.items() if value}
        return http_request(f"127.0.0.1:{self.port}", "GET" if body is None else "POST", path, body, given)[:2]

    def call(self, path, body=None):
        status, text = self.request("/api/" + path, body)
        assert status == 200, f"{path}: {status} {text}"
        return json.loads(text)

    def post(self, action, **fields):
        return self.call(action, json.dumps(fields))

    def await_page(self, name, condition=lambda content: True, **query):
        """Polls a page until its content meets the condition, and returns the whole response."""
        page = {}

        def is_met():
            page.update(self.call(f"{name}?{urllib.parse.urlencode(query)}"))
            with contextlib.suppress(KeyError):
                return not page["isPending"] and not page["error"] and condition(page["content"])

        wait_until(is_met, f"the page {name}", 60, lambda: json.dumps(page)[:3000])
        return page

    def create_topic(self, topic, partitions=1):
        self.post("create-topic", topic=topic, partitions=str(partitions))
        self.await_page("topic", lambda content: content["topic"]["records"] == "0", topic=topic)

    def send(self, topic, lines, *options):
        run(BIN / "klamm", "send", "-b", self.bootstrap, topic, *options, data=lines)


def commit_start(bootstrap: str, group: str, topic: str) -> None:
    """Commits the first offsets of TOPIC or TOPIC:PARTITION for a group."""
    reset = ["--reset-offsets", "--to-earliest", "--execute"]
    run(BIN / "klamm", "consumer-groups", "-b", bootstrap, "--group", group, "--topic", topic, *reset)


def playwright():
    """Returns Playwright's module."""
    sys.path.append(str(peers.playwright()))
    from playwright import sync_api

    return sync_api


@contextlib.contextmanager
def chromium():
    """Yields a headless browser in which evil.test is this machine, and no other name resolves."""
    flags = ["--host-resolver-rules=MAP evil.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server"]
    with playwright().sync_playwright() as driver:
        with contextlib.closing(
            driver.chromium.launch(executable_path=shutil.which("chromium"), args=flags)
        ) as browser:
            yield browser
