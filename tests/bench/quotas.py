#!/usr/bin/env python3
"""Measures how closely a byte rate quota holds, with Klamm's producer and consumer at their default settings.

Each client first uses up its burst, which is ten seconds of its quota. Then its values are counted for --seconds. Fails
if a rate is more than 10 % off. The machine need not be idle.
"""
import subprocess
import sys
import time

from klammtest.broker import KlammBroker
from klammtest.run import BIN, running, wait_until
from klammtest.wire import check

from program import Parser
from report import table

TOPIC, RECORD_SIZE = "quotas", 1000
PRODUCER_RATE, CONSUMER_RATE = 5e6, 4e6  # the consumer must not run out of records
BURST_SECONDS, TOLERANCE = 10, 0.1


def running_tool(broker, tool, *args, output=subprocess.DEVNULL):
    command = [BIN / "klamm", tool, "--bootstrap-server", broker.bootstrap, "--topic", TOPIC, *args]
    return running(*command, stdout=output)


def sustained_rate(total_bytes, quota, seconds):
    wait_until(lambda: total_bytes() > (BURST_SECONDS + 1) * quota, "the burst is used up")
    before, begin = total_bytes(), time.monotonic()
    time.sleep(seconds)
    return (total_bytes() - before) / (time.monotonic() - begin)


def measure(broker, wire, seconds):
    """Yields (key, quota, measured rate)."""
    check(wire.set_quota("user", None, "producer_byte_rate", PRODUCER_RATE), "AlterClientQuotas")
    load = ("--num-records", "1000000000", "--throughput", "-1", "--record-size", str(RECORD_SIZE))
    with running_tool(broker, "producer-perf-test", *load):
        rate = sustained_rate(lambda: wire.end_offsets(TOPIC, 1) * RECORD_SIZE, PRODUCER_RATE, seconds)
    yield "producer_byte_rate", PRODUCER_RATE, rate

    check(wire.set_quota("user", None, "consumer_byte_rate", CONSUMER_RATE), "AlterClientQuotas")
    values = broker.home / "values"
    with values.open("wb") as output, running_tool(broker, "console-consumer", "--from-beginning", output=output):
        rate = sustained_rate(lambda: values.stat().st_size, CONSUMER_RATE, seconds)
    yield "consumer_byte_rate", CONSUMER_RATE, rate


def main():
    parser = Parser("quotas", __doc__, example="--seconds 30")
    parser.add_number("--seconds", 10, "measured time", float)
    options = parser.start()
    with KlammBroker() as broker, broker.start().connect() as wire:
        wire.create_topics([TOPIC])
        results = list(measure(broker, wire, options.seconds))
    rows = ([key, f"{quota / 1e6:.2f}", f"{rate / 1e6:.2f}", f"{rate / quota:.3f}"] for key, quota, rate in results)
    print(table(["key", "quota (MB/s)", "measured (MB/s)", "ratio"], rows))
    if any(abs(rate / quota - 1) > TOLERANCE for _, quota, rate in results):
        sys.exit(f"bench: a rate is more than {TOLERANCE:.0%} off its quota")


if __name__ == "__main__":
    main()
