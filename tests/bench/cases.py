"""The cases of ./dev bench."""
import dataclasses
import fnmatch

CLIENTS = OURS, LIBRDKAFKA, FRANZ, JAVA = "Klamm", "librdkafka", "franz-go", "Java"
BROKER, KAFKA = "klamm-broker", "Apache Kafka"
WITH_TLS, WITH_DELAY = "klamm-broker with TLS", "klamm-broker with a delay"
ONE_BROKER, THREE_BROKERS = "one klamm-broker with metrics", "three klamm-brokers with metrics"
OLD_BROKER = "older klamm-broker"  # takes part in START if --old is given
LATENCY_RATE = 10_000  # records per second


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    title: str
    mode: str  # a mode of the clients' programs, or a case of startup.py
    subjects: tuple = CLIENTS  # the programs to compare, Klamm's first
    broker: str = BROKER
    size: int = 100
    partitions: int = 1
    keys: bool = False
    threads: int = 1
    round_trip: int = 0  # milliseconds
    pinned: bool = False
    acks: str = "1"  # for pinned cases; "all" includes idempotence
    codec: str = "none"
    rate: int = 0  # records per second; 0 is full speed
    lingers: bool = True  # False sets linger.ms=0 in an everyday case

    @property
    def is_everyday(self):
        return self.broker in (ONE_BROKER, THREE_BROKERS)

    @property
    def is_latency(self):
        return self.rate > 0 and not self.is_everyday

    @property
    def is_throughput(self):
        return self.mode in ("produce", "consume", "strings")


def over_link(mode, millis):
    title = f"{mode} 1,000 B, " + (f"{millis} ms round trip" if millis else "loopback")
    broker = WITH_DELAY if millis else BROKER
    return Case(f"{mode}/{millis}ms", title, mode, size=1000, round_trip=millis, broker=broker)


def with_keys(size, partitions, threads=1):
    name = f"keys/{size}B/p{partitions}"
    title = f"produce {size:,} B with keys, {partitions:,} partition{'s' * (partitions > 1)}"
    if threads > 1:
        name, title = f"{name}/{threads}threads", f"{title}, {threads} threads"
    return Case(name, title, "produce", size=size, partitions=partitions, keys=True, threads=threads)


def moved(case, prefix, broker, where):
    return dataclasses.replace(case, name=f"{prefix}/{case.name}", title=f"{case.title}, {where}", broker=broker)


def at_rate(rate, suffix="", words="", **changes):
    case = Case(f"everyday/{rate}{suffix}", f"{rate:,} records/s{words}", "end-to-end", broker=THREE_BROKERS)
    return dataclasses.replace(case, **{"rate": rate, "keys": True, "partitions": 24} | changes)


def with_partitions(rate, partitions):
    subjects = (OURS, LIBRDKAFKA) if rate == partitions == 1000 else (OURS,)
    return at_rate(rate, f"/p{partitions}", f", {partitions:,} partitions", partitions=partitions, subjects=subjects)


PRODUCE = [over_link("produce", millis) for millis in (0, 2, 20)]
CONSUME = [over_link("consume", millis) for millis in (0, 2, 20)]
PARTITIONS = [with_keys(100, partitions) for partitions in (1, 100, 1000, 10_000)]
LARGE = with_keys(1000, 1)
LOOPBACK = [PARTITIONS[2], PARTITIONS[0], LARGE, with_keys(1000, 16, threads=4)]
ROWS = [*PRODUCE[1:], *CONSUME[1:], *LOOPBACK]  # the cases with a goal against librdkafka
TLS = moved(LARGE, "tls", WITH_TLS, "with TLS")
ON_KAFKA = [moved(case, "kafka", KAFKA, "on Apache Kafka") for case in LOOPBACK]
PINNED = [
    Case("pinned/produce/100B", "produce 100 B, pinned", "produce", pinned=True),
    Case("pinned/produce/1000B", "produce 1,000 B, pinned", "produce", pinned=True, size=1000),
    Case("pinned/produce/lz4", "produce 100 B with lz4, pinned", "produce", pinned=True, codec="lz4"),
    Case("pinned/consume/100B", "consume 100 B, pinned", "consume", pinned=True),
]
LATENCY = [
    Case("latency/ack", f"send to acknowledgement at {LATENCY_RATE:,} records/s", "latency", rate=LATENCY_RATE),
    Case("latency/end-to-end", f"send to poll at {LATENCY_RATE:,} records/s", "end-to-end", rate=LATENCY_RATE),
]
START = Case("broker/start", "start of one node", "start", subjects=(BROKER, KAFKA))
IDLE = Case("broker/idle-partitions", "one replicated write", "idle-partitions", subjects=(BROKER,))

RATES = [at_rate(rate) for rate in (100, 1000, 10_000)]
ON_ONE_BROKER = at_rate(1000, "/one-broker", ", one broker", broker=ONE_BROKER, subjects=(OURS, JAVA))
NO_LINGER = [at_rate(rate, "/linger0", ", linger.ms=0", lingers=False) for rate in (1000, 10_000)]
MANY_PARTITIONS = [with_partitions(rate, partitions) for partitions in (1000, 10_000) for rate in (1000, 10_000)]
EVERYDAY = [*RATES, ON_ONE_BROKER, *NO_LINGER, *MANY_PARTITIONS]
STRINGS = Case("everyday/strings", "read zstd JSON into strings", "strings", size=1000, partitions=24, codec="zstd")

FULL_SPEED = [*ROWS, *PRODUCE, *CONSUME, TLS, *PINNED]
ALL = list(dict.fromkeys([*EVERYDAY, STRINGS, START, *FULL_SPEED, *LATENCY, IDLE, *ON_KAFKA, *PARTITIONS]))
QUICK = [RATES[1], STRINGS, PRODUCE[1], CONSUME[1], PARTITIONS[1], TLS, ON_KAFKA[3], PINNED[2], LATENCY[1], START, IDLE]

# By case name: why a peer wins. The page adds the sentence for as long as a peer wins that case.
REASONS = {
    LATENCY[0].name: "One stall of the machine decides a sample's p99, so all clients vary widely.",
    NO_LINGER[1].name: "Its records wait longer, so more of them share a request.",
}


def chosen(patterns):
    """Returns the cases whose name matches a glob, or starts with a pattern and a slash."""

    def fits(case, pattern):
        return fnmatch.fnmatch(case.name, pattern) or case.name.startswith(pattern.rstrip("/") + "/")

    for pattern in patterns:
        if not any(fits(case, pattern) for case in ALL):
            raise SystemExit(f"bench: no case matches '{pattern}'; --list shows all")
    return [case for case in ALL if any(fits(case, pattern) for pattern in patterns)]
