"""The cases of ./dev bench."""
import dataclasses
import fnmatch

OURS, FRANZ, JAVA = "Klamm", "franz-go", "Java"
LIBRDKAFKA, LIBRDKAFKA_DEFAULTS = "librdkafka (matched)", "librdkafka (defaults)"  # the first has Klamm's guarantees
NATIVE_CLIENTS = (OURS, LIBRDKAFKA, LIBRDKAFKA_DEFAULTS)
CLIENTS = (*NATIVE_CLIENTS, FRANZ, JAVA)
MATCHED_CLIENTS = (OURS, LIBRDKAFKA, FRANZ, JAVA)  # for the cases that give all clients the same settings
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
    settings: tuple = ()  # further (key, value) pairs for every subject

    @property
    def is_everyday(self):
        return self.rate > 0 and self.broker in (ONE_BROKER, THREE_BROKERS)

    @property
    def is_latency(self):
        return self.rate > 0 and not self.is_everyday

    @property
    def is_throughput(self):
        return self.mode == "produce" or self.reads_backlog

    @property
    def reads_backlog(self):
        return self.mode in ("consume", "strings", "commit-all", "commit-record")


def over_link(mode, millis, partitions=1):
    name, title = f"{mode}/{millis}ms", f"{mode} 1,000 B, " + (f"{millis} ms round trip" if millis else "loopback")
    if partitions > 1:
        name, title = f"{name}/p{partitions}", f"{title}, {partitions} partitions"
    broker = WITH_DELAY if millis else BROKER
    return Case(name, title, mode, size=1000, keys=True, partitions=partitions, round_trip=millis, broker=broker)


def tuned(label, settings, subjects=(OURS,)):
    """Returns the cases of LONG_LINKS with further settings."""
    suffix = "".join(f", {key}={value}" for key, value in settings.items())
    changes = {"settings": tuple(settings.items()), "subjects": subjects}
    return [
        dataclasses.replace(case, name=f"tuned/{label}/{case.name}", title=case.title + suffix, **changes)
        for case in LONG_LINKS
    ]


def on_cluster(mode, title, size):
    title = f"{title}, 24 partitions on three brokers"
    return Case(f"cluster/{mode}", title, mode, NATIVE_CLIENTS, THREE_BROKERS, size, partitions=24, keys=True)


def pinned(mode, name, title, **changes):
    return Case(f"pinned/{mode}/{name}", f"{mode} {title}, pinned", mode, MATCHED_CLIENTS, pinned=True, **changes)


def latency(name, end, mode):
    title = f"send to {end} at {LATENCY_RATE:,} records/s"
    return Case(f"latency/{name}", title, mode, MATCHED_CLIENTS, rate=LATENCY_RATE)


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
    subjects = NATIVE_CLIENTS if rate == partitions == 1000 else (OURS,)
    return at_rate(rate, f"/p{partitions}", f", {partitions:,} partitions", partitions=partitions, subjects=subjects)


LARGE = with_keys(1000, 1)
PRODUCE = [LARGE, *(over_link("produce", millis) for millis in (2, 20))]
CONSUME = [over_link("consume", millis) for millis in (0, 2, 20)]
PRODUCE_12 = [over_link("produce", millis, 12) for millis in (2, 20, 100)]
CONSUME_12 = [over_link("consume", millis, 12) for millis in (2, 20, 100)]
LONG_LINKS = [PRODUCE[2], *PRODUCE_12[1:]]
TUNINGS = [
    tuned("requests", {"max.request.size": 8_388_608}),
    tuned("buffer", {"max.request.size": 8_388_608, "buffer.memory": 134_217_728}),
    tuned("acks1", {"acks": 1}, (OURS, LIBRDKAFKA_DEFAULTS)),
    tuned("batches", {"acks": 1, "batch.size": 1_000_000}),
]
CLUSTER = [
    on_cluster("produce", "produce 500 kB", 500_000),
    on_cluster("consume", "consume 500 kB", 500_000),
    on_cluster("commit-all", "call commitSync() after each record", 100),
    on_cluster("commit-record", "call commitSync(offset) after each record", 100),
]
PARTITIONS = [with_keys(100, partitions) for partitions in (1, 100, 1000, 10_000)]
LOOPBACK = [PARTITIONS[2], PARTITIONS[0], LARGE, with_keys(1000, 16, threads=4)]
ROWS = [*PRODUCE[1:], *CONSUME[1:], *LOOPBACK]  # the cases with a goal against librdkafka
TLS = moved(LARGE, "tls", WITH_TLS, "with TLS")
ON_KAFKA = [moved(case, "kafka", KAFKA, "on Apache Kafka") for case in LOOPBACK]
PINNED = [
    pinned("produce", "100B", "100 B"),
    pinned("produce", "1000B", "1,000 B", size=1000),
    pinned("produce", "lz4", "100 B with lz4", codec="lz4"),
    pinned("consume", "100B", "100 B"),
]
LATENCY = [latency("ack", "acknowledgement", "latency"), latency("end-to-end", "poll", "end-to-end")]
START = Case("broker/start", "start of one node", "start", subjects=(BROKER, KAFKA))
IDLE = Case("broker/idle-partitions", "one replicated write", "idle-partitions", subjects=(BROKER,))

RATES = [at_rate(rate) for rate in (100, 1000, 10_000)]
ON_ONE_BROKER = at_rate(1000, "/one-broker", ", one broker", broker=ONE_BROKER, subjects=(OURS, JAVA))
NO_LINGER = [at_rate(rate, "/linger0", ", linger.ms=0", lingers=False) for rate in (1000, 10_000)]
MANY_PARTITIONS = [with_partitions(rate, partitions) for partitions in (1000, 10_000) for rate in (1000, 10_000)]
EVERYDAY = [*RATES, ON_ONE_BROKER, *NO_LINGER, *MANY_PARTITIONS]
STRINGS = Case("everyday/strings", "read zstd JSON into strings", "strings", size=1000, partitions=24, codec="zstd")

FULL_SPEED = [*ROWS, *PRODUCE, *CONSUME, *PRODUCE_12, *CONSUME_12, *sum(TUNINGS, []), *CLUSTER, TLS, *PINNED]
ALL = list(dict.fromkeys([*EVERYDAY, STRINGS, START, *FULL_SPEED, *LATENCY, IDLE, *ON_KAFKA, *PARTITIONS]))
QUICK = [RATES[1], STRINGS, PRODUCE[1], CONSUME_12[0], *CLUSTER, PARTITIONS[1], TLS, ON_KAFKA[3], PINNED[2]]
QUICK += [LATENCY[1], START, IDLE]

# By case name: why a peer wins. The page adds the sentence for as long as a peer wins that case.
IN_FLIGHT = "Like Java, Klamm has [at most five requests of 1 MiB in flight](../guide/producer.md#long-links)."
REASONS = {
    **{case.name: IN_FLIGHT for case in LONG_LINKS},
    **{case.name: "Without idempotence, batches do not grow beyond 16 KiB." for case in TUNINGS[2]},
    CLUSTER[1].name: "librdkafka reads on one thread for each broker, and Klamm on one for all.",
    CLUSTER[2].name: "As in Java, Klamm commits all 24 positions. librdkafka commits only the one that has changed.",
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
