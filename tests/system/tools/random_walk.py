#!/usr/bin/env python3
"""Clicks and types at random in the web console, also on its fault buttons, with HTML in every field.

Fails if a page throws, runs the HTML or shows a missing value, or if it does not recover with the cluster.
"""

import contextlib
import random
import re

from hostile_cluster import hostile_cluster, html, watched_tab
from klammtest import stress
from klammtest.ui import chromium, playwright

STEPS = 150
CONTROLS = ":is(a, button, input, select, textarea):visible:not(:disabled)"
TEXTS = ("", "0", "1", "-1", "9" * 20, "(", "ht", html("typed"))


def step(page, rng):
    dialog = page.locator("dialog[open]")
    controls = (dialog if dialog.count() else page.locator("main")).locator(CONTROLS).all()
    if not controls or rng.random() < 0.15:
        return page.keyboard.press(rng.choice(["1", "2", "3", "4", "j", "f", "Enter", "Escape"]))
    control = rng.choice(controls)
    kind = control.evaluate("(element) => element.type", timeout=1000)
    if kind == "select-one":
        control.select_option(index=rng.randrange(control.locator("option").count() or 1), timeout=1000)
    elif kind in ("text", "search", "textarea"):
        control.fill(rng.choice(TEXTS), timeout=1000)
    else:
        control.click(timeout=1000)


def walk(seed):
    print(f"seed {seed}: {STEPS} steps", flush=True)
    rng = random.Random(seed)
    with chromium() as browser, hostile_cluster(3) as console, watched_tab(browser) as page:
        page.goto(console.link)
        for _ in range(STEPS):
            with contextlib.suppress(playwright().Error):  # the page may change between the choice and the click
                step(page, rng)
            page.wait_for_timeout(rng.choice([0, 50, 400]))
            text = page.locator("body").inner_text()
            assert not re.search(r"undefined|NaN|\[object|HTTP 500", text), f"{page.url}\n{text}"
            assert page.locator("#planted").count() == 0, page.url
        console.post("fault", commands="heal\nstart 1\nstart 2\nstart 3")
        page.goto(console.link)
        for text in ("3 of 3", "All replicas are in sync"):
            page.get_by_text(text, exact=True).wait_for()


if __name__ == "__main__":
    options = stress.argument_parser("system.tools.random_walk", __doc__, runs=5, jobs=1, kafka=False).parse_args()
    stress.run_all(walk, stress.seeds(options), options.jobs)
    print(f"{options.runs} walks without a failure")
