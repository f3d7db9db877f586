#!/usr/bin/env python3
"""Drives every page of the web console in headless Chromium, and attacks it from a second origin."""

import contextlib
import http.server
import json
import os
import pathlib
import re
import threading
import unittest
import urllib.parse

from hostile_cluster import hostile_cluster, html, watched_tab
from klammtest import harness
from klammtest.run import klamm, reserve_ports, wait_until
from klammtest.ui import Console, chromium, commit_start, playwright

ABOVE_DOUBLE = 2**53 + 1
FITS_ITS_CELL = "(name) => [name, name.closest('td')].every((box) => box.scrollWidth <= box.clientWidth)"


def setUpModule():
    global browser, expect
    harness.need("chromium")
    browser = unittest.case.enterModuleContext(chromium())
    expect = playwright().expect
    expect.set_options(timeout=60_000)


class BrowserTest(unittest.TestCase):
    def open(self, console, **options):
        self.console, self.page = console, self.enterContext(watched_tab(browser, **options))
        self.page.goto(console.link)

    def go(self, page, **query):
        self.page.goto(f"{self.console.url}/#/{page}?{urllib.parse.urlencode(query)}")

    def part(self, label):
        return self.page.get_by_label(label, exact=True)

    def press(self, name):
        self.page.get_by_role("button", name=name, exact=True).click()

    def see(self, *texts, within=None):
        for text in texts:
            expect(self.part(within) if within else self.page.locator("body")).to_contain_text(text)
        self.assertEqual(self.page.locator("#planted").count(), 0)

    def see_values(self, values):
        expect(self.page.locator(".records td:last-child")).to_have_text([str(value) for value in values])

    def submit(self, label, verb, **fields):
        self.press(label)
        for name, text in fields.items():
            self.page.locator(f"dialog[open] [name={name}]").fill(text)
        self.press(verb)

    def write_everything(self, name, **settings):
        """Uses each form once, on a new topic and group."""
        self.go("topic")
        self.submit("Create topic", "Create", topic=name, partitions="3", **settings)
        self.see(f"Created {name}")
        self.go("records", topic=name)
        for partition in "012":
            self.submit("Send a record", "Send", value="tea", partition=partition)
            self.see(f"Stored in partition {partition} of {name} at offset 0")
        self.see_values(3 * ["tea"])
        commit_start(self.live_bootstrap(), name, f"{name}:0")
        self.go("groups", group=name)
        self.see("1 record behind")
        self.submit("Reset offsets", "Reset")
        self.see(f"Reset the offsets of {name}", "3 records behind")
        self.submit("Delete group", "Delete")
        self.see(f"Deleted {name}", "Lag counts the records")
        self.go("topic", topic=name)
        self.submit("Delete topic", "Delete", name=name)
        self.see("Choose a topic")
        expect(self.page.get_by_title(name, exact=True)).to_have_count(0)

    def live_bootstrap(self):
        return ",".join(node["address"] for node in self.console.call("cluster")["nodes"] if node["state"] == "up")


class AnyCluster(BrowserTest):
    def test_each_form_writes(self):
        cluster = self.enterContext(contextlib.closing(harness.cluster()))
        self.open(self.enterContext(Console("ui", "-b", cluster.bootstrap, "--allow-writes")))
        self.write_everything(f"browser-{os.getpid()}")


class Pages(BrowserTest):
    @classmethod
    def setUpClass(cls):
        cls.console = cls.enterClassContext(hostile_cluster(1))

    def test_html_stays_text_on_every_page_even_without_the_policy(self):
        self.open(self.console, bypass_csp=True)
        self.see(html("rack"), "1 of 1")
        self.page.get_by_role("link", name="html").click()
        self.page.get_by_role("link", name=html("group")).click()
        self.see(html("client"), within="Members")
        self.see(html("client"), self.part("Members").locator("code").text_content(), within="Partitions")
        self.go("records", topic="html", text="<img")
        self.see(html("key"), html("value") + r"\u001b[2J\u202e")
        self.page.locator(".records tbody tr").first.click()
        self.see(html("header"), html("text"), within="Headers")
        self.see(html("name"), html("string"), within="Value")
        self.go("records", topic="html", mode="pattern", text="(" + html("pattern"))
        self.see(html("pattern"))
        for page, parameter in (("topic", "topic"), ("records", "topic"), ("groups", "group")):
            self.go(page, **{parameter: html(page)})
            self.see(html(page))

    def test_a_share_group_shows_its_start_offsets_and_is_reset(self):
        self.console.create_topic("jobs")
        self.console.send("jobs", b"a\nb\nc\n")
        harness.rewind_share_group(self.console.bootstrap, "workers", "jobs")
        self.open(self.console)
        self.go("groups", group="workers")
        self.see("share group", "3 records behind", "Start offset", "Shared by")
        self.press("Reset offsets")
        self.page.locator("select[name=to]").select_option("latest")
        self.press("Reset")
        self.see("0 records behind")

    def test_a_long_name_is_shown_whole_and_a_topic_has_readable_figures(self):
        name = "long." * 30 + "v2"
        self.console.create_topic(name)
        self.console.send(name, b"x" * 20_480)
        self.open(self.console)
        shown = self.page.get_by_title(name)
        for width in (1280, 390):
            self.page.set_viewport_size({"width": width, "height": 800})
            expect(shown).to_have_text(name)
            self.assertTrue(shown.evaluate(FITS_ITS_CELL), width)
        shown.click()
        self.see(name, "20 KiB on disk", "7 days", "unlimited")

    def test_paging_searching_and_following_miss_no_record(self):
        def send(start, end, partition=0):
            self.console.send("numbers", "".join(f"{n}\n" for n in range(start, end)).encode(), "-p", partition)

        self.console.create_topic("numbers")
        self.open(self.console)
        self.go("records", topic="numbers")
        self.see("No records here")
        self.press("Follow")
        send(0, 300)
        self.see_values(range(299, -1, -1))
        klamm("topics", "-b", self.console.bootstrap, "--alter", "--topic", "numbers", "--partitions", 2)
        send(300, 570, partition=1)
        self.see_values(range(569, 69, -1))
        self.press("Load more")
        self.see_values(range(569, 19, -1))
        self.page.get_by_role("searchbox").fill("^.55$")
        self.see("No record matches")
        self.part("Kind of search").select_option("pattern")
        self.see_values([555, 455, 355, 255, 155])
        self.part("Start").select_option("offset")
        self.part("Offset").fill("156")
        self.see_values([255, 555])

    def test_follow_goes_on_saying_that_it_has_skipped_records(self):
        self.console.create_topic("flood")
        self.open(self.console)
        self.go("records", topic="flood")
        self.see("No records here")
        self.console.send("flood", b"x\n" * 2000)
        self.press("Follow")
        self.see("Follow has skipped records")
        self.console.send("flood", b"last\n")
        self.see_values(["last", *"x" * 50])
        self.see("Follow has skipped records")

    def test_a_large_binary_value_appears_as_hex_and_downloads_whole(self):
        value = b"\x00\xff<b>" * 20_000
        self.console.create_topic("binary")
        self.console.send("binary", value)
        self.open(self.console)
        self.go("records", topic="binary")
        self.page.get_by_text("00 ff 3c 62 3e").click()
        with self.page.expect_download() as download:
            self.press("Download the value")
        self.assertEqual(download.value.path().read_bytes(), value)
        self.press("Text")
        self.see("\\u0000\ufffd<b>", within="Value")

    def test_the_keyboard_reaches_a_record_and_the_theme_is_kept(self):
        self.open(self.console)
        self.see("Brokers up")
        for keys, text in (
            ("3", "Choose a topic to read"),
            ("/ h t m Escape", "1 topic"),
            ("j Enter", "2 records"),
            ("j j Enter", "Partition 0, offset 0"),
            ("Escape t ?", "Switch the theme"),
        ):
            for key in keys.split():
                self.page.keyboard.press(key)
            self.see(text)
            if keys.startswith("/"):
                expect(self.page).to_have_url(re.compile("filter=htm"))
        self.page.reload()
        self.see("2 records")
        expect(self.page.locator("html")).to_have_css("color-scheme", "dark")

    def test_forms_write_and_show_the_brokers_errors(self):
        self.open(self.console)
        self.press("Create topic")
        for name, result in (("html", "already exists"), ("new", "Created new")):
            self.part("Name").fill(name)
            self.press("Create")
            self.see(result)
        self.go("records", topic="new")
        self.press("Send a record")
        self.part("Value").fill("tea")
        self.press("Send")
        self.see_values(["tea"])
        self.go("topic", topic="new")
        self.press("Delete topic")
        for name, result in (("old", "does not match"), ("new", "Deleted new")):
            self.part("Type the name to confirm").fill(name)
            self.press("Delete")
            self.see(result)

    def test_another_origin_gains_nothing_even_with_the_token(self):
        site = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler))
        threading.Thread(target=site.serve_forever, daemon=True).start()
        self.addCleanup(site.shutdown)
        console, faults = self.console, self.console.ready["faults"]
        page = self.enterContext(contextlib.closing(browser.new_page()))
        page.goto(console.link)
        expect(page.locator("body")).to_contain_text("Brokers up")
        self.assertNotIn(console.token, page.url)
        self.assertEqual(page.context.cookies(), [])
        fetch = "([url, options]) => fetch(url, options).then((response) => response.status, () => 'blocked')"
        token = {"headers": {"Authorization": f"Bearer {console.token}"}}
        kill = {"method": "POST", "body": '{"commands": "kill 1"}'}
        self.assertEqual(page.evaluate(fetch, ["/api/cluster", token]), 200)

        for host in ("evil.test", "127.0.0.1"):
            page.goto(f"http://{host}:{site.server_port}/")
            self.assertEqual(page.evaluate("localStorage.length"), 0)
            self.assertEqual(page.evaluate(fetch, [f"{console.url}/api/cluster", token]), "blocked")
            self.assertEqual(page.evaluate(fetch, [f"{console.url}/api/fault", token | kill]), "blocked")
            page.evaluate(fetch, [faults, {"method": "POST", "body": "kill 1", "mode": "no-cors"}])
            form = f'<form method=post enctype=text/plain action="{console.url}/api/fault">'
            form += """<button name='{"commands": "kill 1", "x": "' value='"}'>Win</button></form>"""
            page.set_content(f'{form}<iframe src="{console.link}"></iframe>')
            self.assertEqual(page.frames[1].locator("#app").count(), 0)
            with page.expect_navigation() as posted:
                page.get_by_text("Win").click()
            self.assertEqual(posted.value.status, 403)

        for url, path in ((console.url, "/api/cluster"), (faults, "/")):  # DNS rebinding
            self.assertEqual(page.goto(url.replace("127.0.0.1", "evil.test")).status, 403)
            self.assertEqual(page.evaluate(fetch, [path, token]), 403)
        self.assertEqual(console.call("cluster")["ownNodes"][0]["state"], "running")


class Schemas(BrowserTest):
    @classmethod
    def setUpClass(cls):
        cls.console = cls.enterClassContext(Console.with_cluster(1, "--registry-port", 0))
        fields = [{"name": "id", "type": "long"}, {"name": "text", "type": "string", "default": ""}]
        avro = json.dumps({"type": "record", "name": "Note", "doc": html("doc"), "fields": fields})
        proto = f'syntax = "proto3"; option java_package = {json.dumps(html("option"))};'
        proto += "message Empty {} message Note { int32 id = 1; }"
        note = json.dumps({"id": ABOVE_DOUBLE, "text": html("text")})
        for kind, schema, form, value in (("avro", avro, "prefix", note), ("protobuf", proto, "header", "{}")):
            options = ["--registry", cls.console.ready["registry"], "-X", f"value.schema.id.serializer={form}"]
            cls.console.create_topic(kind)
            cls.console.send(kind, schema.encode(), "--schema=/dev/stdin", "--schema-type", kind, *options, value)

    @classmethod
    def status(cls, registry):
        return klamm("status", "-b", cls.console.bootstrap, "--registry", registry, "--timeout", "30s").stdout.decode()

    def test_a_read_only_console_decodes_searches_and_keeps_html_as_text(self):
        viewer = Console("ui", "-b", self.console.bootstrap, "--registry", self.console.ready["registry"])
        self.open(self.enterContext(viewer), bypass_csp=True)
        self.go("records", topic="avro", text=ABOVE_DOUBLE)
        self.page.get_by_text("Avro · id 1").click()
        self.page.locator("summary").click()
        self.see(f'"id": {ABOVE_DOUBLE}', html("text"), html("doc"), within="Value")
        self.press("Hex")
        self.see("00 00 00 00 01 82 80", within="Value")
        self.go("topic", topic="avro")
        self.part("Schema").locator("summary").click()
        self.see("Avro v1", html("doc"))
        status = self.status(Schemas.console.ready["registry"])
        self.assertRegex(status, r"(?s)\navro [^\n]* Avro v1\n.*protobuf [^\n]* Protobuf v1\n")

    def test_the_form_encodes_with_the_latest_schema(self):
        self.open(self.console, bypass_csp=True)
        self.go("records", topic="protobuf")
        self.see_values(["{}"])  # it has no bytes
        self.see("… · Empty")
        self.press("Send a record")
        self.page.locator("summary").click()
        self.see("protobuf-value, version 1", html("option")[2:])
        self.part("Message of the value").fill("Note")
        for value, result in (({"id": html("id")}, "Cannot encode the value"), ({"id": 7}, "Stored in")):
            self.part("Value").fill(json.dumps(value))
            self.press("Send")
            self.see(result)
        self.see_values(['{"id":7}', "{}"])

    def test_the_form_validates_against_a_json_schema(self):
        options = ["--registry", self.console.ready["registry"], "--schema=/dev/stdin", "--schema-type=json"]
        self.console.create_topic("json")
        schema = json.dumps({"properties": {"pin": {"enum": [7, html("choice")]}}})
        self.console.send("json", schema.encode(), *options, "{}")
        self.open(self.console, bypass_csp=True)
        self.go("records", topic="json")
        self.page.route("**/latest-schemas", lambda route: route.fulfill(status=502, body="a failover"), times=1)
        self.press("Send a record")
        self.see("json-value, version 1")
        self.part("Value").fill('{"pin":"hunter2"}')
        self.press("Send")
        self.see("The record for json was not stored", "at $.pin: it violates enum", "<img id=planted")
        expect(self.page.locator("dialog .banner")).not_to_contain_text("hunter2")
        self.part("Value").fill('{"pin":7}')
        self.press("Send")
        self.see_values(['{"pin":7}', "{}"])

    def test_the_form_takes_amounts_and_dates_and_the_page_keeps_their_digits(self):
        total = {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}
        day = ["null", {"type": "int", "logicalType": "date"}]
        fields = [{"name": "total", "type": total}, {"name": "day", "type": day}]
        schema = json.dumps({"type": "record", "name": "Pay", "fields": fields}).encode()
        options = ["--registry", self.console.ready["registry"], "--schema=/dev/stdin", "--schema-type=avro"]
        self.console.create_topic("pay")
        self.console.send("pay", schema, *options, '{"total":1,"day":null}')
        self.open(self.console)
        self.go("records", topic="pay")
        self.press("Send a record")
        self.see("pay-value, version 1")
        for day, result in (("20260131", "a number has no unit"), ('"2026-01-31"', "Stored in")):
            self.part("Value").fill(f'{{"total":{ABOVE_DOUBLE}.01,"day":{day}}}')
            self.press("Send")
            self.see(result)
        self.see_values([f'{{"total":"{ABOVE_DOUBLE}.01","day":"2026-01-31"}}', '{"total":"1.00","day":null}'])

    def test_a_registry_that_is_down_is_named_and_fails_a_search(self):
        url = f"http://user:secret@127.0.0.1:{reserve_ports(1)[0]}"
        self.open(self.enterContext(Console("ui", "-b", self.console.bootstrap, "--registry", url, "--allow-writes")))
        self.go("records", topic="avro")
        self.see("Cannot use the schema registry", "/schemas/ids/1", "00 00 00 00 01")
        self.page.get_by_role("searchbox").fill(str(ABOVE_DOUBLE))
        self.see("The records could not be read", "REGISTRY_UNAVAILABLE")
        self.press("Send a record")
        self.see("Cannot look up the topic's schemas")
        expect(self.page.locator("form:invalid")).to_have_count(1)
        status = self.status(url)
        self.assertRegex(status, r"(?s)warning: cannot read the schemas.*\navro .*\dB  healthy")
        self.assertNotIn("secret", self.page.content() + status)


class Failures(BrowserTest):
    def test_buttons_show_a_replica_falling_behind_and_a_failover(self):
        self.open(self.enterContext(Console.with_cluster(3, "--override", "replica.lag.time.max.ms=3000")))
        self.console.create_topic("t")
        self.go("topic", topic="t")
        state = self.console.await_page("topic", topic="t")
        leader = state["content"]["partitions"]["rows"][0]["leader"]
        follower = min({1, 2, 3} - {leader, state["controller"]})
        replica = f"Replica on node {follower}"
        expect(self.page.locator(".replica .number")).to_have_text(3 * ["0"])
        self.press(f"Cut node {follower}")
        self.see("Cut off", f"kafka.cut({follower}, {leader})", within="Nodes")
        self.console.send("t", b"x\n" * 40, "-X", "acks=1")  # the cut node could not give out a producer id
        self.see("Out of sync", "40 behind", within=replica)
        expect(self.part(replica).locator(".bar")).to_have_css("width", "0px")
        self.press(f"Heal node {follower}")
        self.see(f"Node {follower} left the ISR", f"Node {follower} joined the ISR", within="Timeline")
        expect(self.part(replica).locator(".bar")).to_have_attribute("style", "width: 100%;")

        self.press(f"Pause node {leader}")
        self.see("last seen", within=f"Replica on node {leader}")
        self.press(f"Kill node {leader}")
        self.press("C++")
        self.see(f"cluster.kill({leader});", within="Nodes")
        self.see(f"kill {leader}", re.compile(r"(as|became) leader"), within="Timeline")
        self.see("B+ on disk")
        self.press(f"Start node {leader}")
        self.see(f"Node {leader} joined the ISR", within="Timeline")

    def test_writes_wait_for_a_failover_and_work_after_it(self):
        self.open(self.enterContext(Console.with_cluster(3, "--override", "offsets.topic.num.partitions=3")))
        self.console.create_topic("t")
        commit_start(self.console.bootstrap, "g", "t")
        for count, (fault, cure) in enumerate((("Cut", "Heal"), ("Pause", "Resume")), 1):
            self.go("cluster")
            self.see("3 of 3", "All replicas are in sync")
            leader = self.console.await_page("topic", topic="t")["content"]["partitions"]["rows"][0]["leader"]
            node = leader if fault == "Pause" else leader % 3 + 1
            self.press(f"{fault} node {node}")
            self.see("Paused" if fault == "Pause" else "Cut off", within="Nodes")
            self.go("records", topic="t")
            self.submit("Send a record", "Send", value=fault)
            self.see("Waiting for the cluster", within="Send a record")
            self.press("Close")
            self.press("Send a record")
            expect(self.part("Value")).to_have_value(fault)
            expect(self.page.get_by_role("button", name="Send", exact=True)).to_be_disabled()
            self.press("Close")
            self.go("cluster")
            self.see("The record for t is being stored", within="Notices")
            self.see(f"Stored in partition 0 of t at offset {count - 1}", within="Notices")
            self.see("2 of 3")
            self.write_everything(fault.lower(), replicas="2")
            self.go("cluster")
            self.press(f"{cure} node {node}")
        self.go("records", topic="t")
        self.see_values(["Pause", "Cut"])

    def test_a_write_without_a_confirmation_may_have_happened(self):
        cluster = self.enterContext(Console.with_cluster(1))
        cluster.create_topic("t")
        doubt = "The record for t may have been stored"
        with Console("ui", "-b", cluster.bootstrap, "--allow-writes", "-X", "delivery.timeout.ms=3000") as console:
            self.open(console)
            cluster.post("fault", commands="hold-responses Produce count=100")
            self.go("records", topic="t")
            self.submit("Send a record", "Send", value="tea")
            self.see(doubt, within="Send a record")
            self.press("Send")
            self.press("Close")
            self.see(doubt, within="Notices")
            self.press("Dismiss")
            expect(self.part("Notices")).to_be_empty()
            self.press("Send a record")
            expect(self.part("Value")).to_have_value("tea")
        self.press("Send")
        self.see(doubt, "The console is not responding", within="Send a record")

    def test_a_double_click_kills_once_and_no_node_is_up_after_the_end(self):
        with Console.with_cluster(3) as console:
            self.open(console)
            self.see("3 of 3")
            self.press("Kill node 3")
            self.page.get_by_role("button", name="Start node 3").wait_for()
            faults = []
            self.page.on("request", lambda request: "api/fault" in request.url and faults.append(request.post_data))
            self.page.mouse.down(click_count=2)
            self.page.mouse.up(click_count=2)
            self.see("2 of 3")
            self.assertEqual(faults, [])
        self.see("Cannot reach the console")
        expect(self.part("Nodes").locator(".badge")).to_have_text(3 * ["Unknown"])
        expect(self.page.locator(".node button:enabled")).to_have_count(0)

    def test_numbers_keep_all_64_bits(self):
        self.open(self.enterContext(Console.with_cluster(1)))
        self.see("No topics yet")
        self.console.create_topic("t")
        self.console.post("fault", commands="stop 1")
        self.see("Cannot read the cluster", "This page shows the state at")
        for file in pathlib.Path(self.console.ready["directory"]).glob("node-1/t-0/0000*"):
            file.rename(file.with_stem(f"{ABOVE_DOUBLE:020}"))
        self.press("Start node 1")
        wait_until(lambda: self.console.call("cluster")["ownNodes"][0]["state"] == "running", "the restart")
        self.console.send("t", b'{"id":%d,"price":1.10,"x":[1E400,{}]}\nnext\n' % ABOVE_DOUBLE)
        self.go("topic", topic="t")
        self.see(f"high watermark {ABOVE_DOUBLE + 2:,}")
        self.go("records", topic="t", start="offset", offset=ABOVE_DOUBLE)
        self.page.get_by_text(f"{ABOVE_DOUBLE:,}").click()
        indented = '{\n  "id": %d,\n  "price": 1.10,\n  "x": [\n    1E400,\n    {}\n  ]\n}' % ABOVE_DOUBLE
        self.assertEqual(self.part("Value").locator("pre").text_content(), indented)

    def test_it_says_why_there_is_nothing_to_show(self):
        with Console("ui", "-b", f"127.0.0.1:{reserve_ports(1)[0]}") as console:
            self.page = self.enterContext(watched_tab(browser))
            self.page.goto(console.url)
            self.see("This console needs its token")
            self.page.goto(console.link)
            self.see("Cannot read the cluster", "refused", "Read-only")
        self.see("Cannot reach the console")


if __name__ == "__main__":
    harness.main()
