"""A cluster with HTML in every field that a client can set, and a browser tab that notices if any of it runs."""

import contextlib
import json
import subprocess

from klammtest.run import BIN, run, running
from klammtest.ui import Console


def html(field):
    return f"\"'><img id=planted src=x onerror=alert(1)><script>alert(2)</script>&amp;#{field}%"


@contextlib.contextmanager
def hostile_cluster(nodes):
    """Yields the console. The topic "html" has two records, which the group html("group") has read."""
    settings = (f"broker.rack={html('rack')}", "offsets.topic.num.partitions=3", "replica.lag.time.max.ms=3000")
    with Console.with_cluster(nodes, *(f"--override={setting}" for setting in settings)) as console:
        console.create_topic("html")
        for value in (html("value") + "\x1b[2J\u202e", json.dumps({html("name"): html("string")})):
            console.post("send", topic="html", key=html("key"), value=value, headers=[[html("header"), html("text")]])
        read = [BIN / "klamm", "console-consumer", "-b", console.bootstrap, "--topic", "html", "--from-beginning"]
        read += ["--group", html("group"), "--command-property", f"client.id={html('client')}"]
        run(*read, "--max-messages", 1)
        with running(*read, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
            yield console


@contextlib.contextmanager
def watched_tab(browser, **options):
    """Yields a page. Fails after an alert, an exception, a violation of the security policy or a request elsewhere."""
    problems = []
    with contextlib.closing(browser.new_context(viewport={"width": 1440, "height": 900}, **options)) as context:
        page = context.new_page()
        page.set_default_timeout(60_000)
        page.on("dialog", lambda dialog: (problems.append(dialog.message), dialog.dismiss()))
        page.on("pageerror", lambda error: problems.append(error.stack))
        page.on("request", lambda request: "//127.0.0.1:" in request.url or problems.append(request.url))
        page.on(
            "console", lambda line: line.type != "error" or "Failed to load" in line.text or problems.append(line.text)
        )
        try:
            yield page
        finally:
            assert not problems, problems
