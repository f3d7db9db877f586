#!/usr/bin/env python3
"""Checks that the demo with --ui keeps three nodes under load, and that it stops on a signal."""

import json
import subprocess

from klammtest.run import BIN, ROOT, wait_until
from klammtest.web import read_url


def is_busy(link):
    url, token = link.split("/#token=")
    page = json.loads(read_url(f"{url}/api/cluster", Authorization=f"Bearer {token}"))
    return [node["state"] for node in page["nodes"]] == 3 * ["up"] and any(
        topic["name"] == "payments" and topic["rate"] for topic in page["content"]["topics"]["rows"]
    )


cluster = [BIN / "klamm", "cluster", "run", "--ui-port=0", "--fault-port=0", "--"]
with subprocess.Popen(
    [*cluster, BIN / "klamm-demo", "--ui", ROOT / "LICENSE"], stdout=subprocess.PIPE, text=True
) as demo:
    try:
        link = next(line.split()[-1] for line in demo.stdout if "#token=" in line)
        wait_until(lambda: is_busy(link), "payments on three nodes")
    finally:
        demo.terminate()
    assert demo.wait(30) == 0
