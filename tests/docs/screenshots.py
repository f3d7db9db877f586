#!/usr/bin/env python3
"""Takes the screenshots of the README and the guide, in about 90 s. usage: screenshots.py FOLDER DEMO_COMMAND..."""

import pathlib
import subprocess
import sys

from klammtest.ui import chromium


def tour(page, link, folder):
    def shoot(name, theme):
        page.emulate_media(color_scheme=theme)
        page.mouse.move(0, 0)
        page.wait_for_timeout(1500)
        page.screenshot(path=folder / f"{name}.png", animations="disabled")
        print(folder / f"{name}.png", flush=True)

    def follow(*names):
        for name in names:
            page.get_by_role("link", name=name, exact=True).first.click()

    page.goto(link)
    follow("orders")
    page.wait_for_timeout(25_000)
    leader = page.locator(".replica.leader span").first.inner_text().lower()
    page.get_by_label(f"Cut {leader}").click()
    page.wait_for_timeout(25_000)
    shoot("failover", "light")
    page.get_by_label(f"Heal {leader}").click()
    follow("Cluster")
    page.wait_for_timeout(30_000)
    shoot("cluster", "dark")
    page.set_viewport_size({"width": 1440, "height": 760})
    follow("Groups", "shipping")
    shoot("groups", "light")
    follow("Records", "orders")
    page.locator(".records tbody tr").nth(3).click()
    shoot("records", "dark")


if __name__ == "__main__":
    with subprocess.Popen(sys.argv[2:], stdout=subprocess.PIPE, text=True) as demo, chromium() as browser:
        try:
            link = next(line.split()[-1] for line in demo.stdout if "#token=" in line)
            page = browser.new_page(viewport={"width": 1440, "height": 910}, device_scale_factor=1.5)
            tour(page, link, pathlib.Path(sys.argv[1]))
        finally:
            demo.terminate()
