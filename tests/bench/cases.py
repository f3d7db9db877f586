"""The cases of ./dev bench."""

import dataclasses
import fnmatch

OURS, FRANZ, JAVA = "Klamm", "franz-go", "Java"
LIBRDKAFKA, LIBRDKAFKA_DEFAULTS = "librdkafka (matched)", "librdkafka (defaults)"  # the first has Klamm's guarantees
NATIVE_CLIENTS = (OURS, LIBRDKAFKA, LIBRDKAFKA_DEFAULTS)
CLIENTS = (*NATIVE_CLIENTS, FRANZ, JAVA)
WITHOUT_JAVA = (*NATIVE_CLIENTS, FRANZ)
MATCHED_CLIENTS = (OURS, LIBRDKAFKA, FRANZ, JAVA)  # for the cases that give all clients the same settings
BROKER, KAFKA = "klamm-broker", "Apache Kafka"
WITH_TLS, THREE_WITH_TLS = "klamm-broker with TLS", "three klamm-brokers with TLS"
STEADY_KAFKA = "Apache Kafka with a fixed heap"
FAR_BROKER, FAR_KAFKA = "klamm-broker on a long link", "Apache Kafka on a long link"
FAR_TUNED_KAFKA = "Apache Kafka on a long link, with socket buffers of -1"
KAFKAS = (STEADY_KAFKA, FAR_KAFKA, FAR_TUNED_KAFKA)
BARE_TCP = "one TCP connection"
ONE_BROKER, THREE_BROKERS = "one klamm-broker with metrics", "three klamm-brokers with metrics"
LATENCY_RATE = 10_000  # records per second


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    title: str
    mode: str  # a mode of the clients' programs, a case of startup.py, or "tcp"
    subjects: tuple = CLIENTS  # the programs to compare, Klamm's first
    broker: str = BROKER
    size: int = 100
    partitions: int = 1
    keys: bool = False
    threads: int = 1
    round_trip: int = 0  # milliseconds
    megabytes: int = 0  # that a sample moves on a long link
    is_transfer: bool = False  # the sample is timed as a whole, and ends only with its last record
    pinned: bool = False
    acks: str = "1"  # for pinned cases; "all" includes idempotence
    codec: str = "none"
    rate: int = 0  # records per second; 0 is full speed
    pace: int = 0  # records per second that a case of throughput does not exceed
    window: int = 1  # as a multiple of --seconds
    times_threads: bool = False
    topics: int = 1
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


def bare_tcp(millis, from_start=False):
    """With `from_start`, the connection is timed like a consumer, and otherwise like a producer."""
    mode = "tcp-from-start" if from_start else "tcp"
    case = Case(f"link/{mode}/{millis}ms", f"send bytes, {millis} ms round trip", mode, (BARE_TCP,), size=1000)
    return dataclasses.replace(case, round_trip=millis, megabytes=LINK_MEGABYTES[millis])


def tcp_reference(case):
    """Returns the case of one bare TCP connection that has the same link and clock."""
    return bare_tcp(case.round_trip, from_start=case.reads_backlog)


def over_link(load, millis, partitions, broker=FAR_BROKER):
    """`load` is "produce", "acks1" or "consume"."""
    mode, settings = ("produce", (("acks", 1),)) if load == "acks1" else (load, ())
    prefix, where = LINK_BROKERS[broker]
    title = f"{mode} 1,000 B, {millis} ms round trip" + f", {partitions} partitions" * (partitions > 1)
    title += ", acks=1" * bool(settings) + f", on {where}" * (broker != FAR_BROKER)
    has_all_peers = broker == FAR_BROKER and not settings
    subjects = WITHOUT_JAVA if has_all_peers else (OURS, LIBRDKAFKA_DEFAULTS)
    case = Case(f"{prefix}/{load}/{millis}ms/p{partitions}", title, mode, subjects, broker, 1000, partitions, keys=True)
    megabytes = SMALL_BUFFER_MEGABYTES[mode] if broker == FAR_KAFKA else LINK_MEGABYTES[millis]
    return dataclasses.replace(case, round_trip=millis, megabytes=megabytes, settings=settings)


def transfer(mode: str, millis: int) -> Case:
    megabytes = TRANSFER_MEGABYTES[mode][millis]
    title = f"{mode} {megabytes} MB, {millis} ms round trip, 12 partitions, on {LINK_BROKERS[FAR_KAFKA][1]}"
    case = Case(f"link/transfer/{mode}/{millis}ms", title, mode, (OURS, *TRANSFER_PEERS), FAR_KAFKA, 1000, 12, True)
    return dataclasses.replace(case, round_trip=millis, megabytes=megabytes, is_transfer=True)


def on_cluster(mode, title, size):
    title = f"{title}, 24 partitions on three brokers"
    subjects = NATIVE_CLIENTS if mode.startswith("commit") else WITHOUT_JAVA
    return Case(f"cluster/{mode}", title, mode, subjects, THREE_BROKERS, size, partitions=24, keys=True)


def on_cores(name: str, title: str, mode: str = "produce", **changes: object) -> Case:
    case = Case(f"cores/{name}", title, mode, WITHOUT_JAVA, THREE_BROKERS, 1000, partitions=24, keys=True)
    return dataclasses.replace(case, window=2, times_threads=True, **changes)


def with_workers(count: int) -> Case:
    title, settings = f"produce with zstd, {count} workers", (("klamm.compression.threads", count),)
    return on_cores(f"zstd/{count}workers", title, codec="zstd", subjects=(OURS,), settings=settings)


def at_pace(case: Case, name: str, pace: int) -> Case:
    title = f"{case.title}, at {pace:,} records/s"
    return dataclasses.replace(case, name=f"memory/{name}", title=title, subjects=WITHOUT_JAVA, pace=pace, window=3)


def first_sends(topics: int) -> Case:
    return Case(f"topics/{topics}", f"first sends to {topics:,} topics", "first-sends", WITHOUT_JAVA, topics=topics)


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


def moved(case, prefix, broker, where, window=1):
    name, title = f"{prefix}/{case.name}", f"{case.title}, {where}"
    return dataclasses.replace(case, name=name, title=title, broker=broker, window=window)


def at_rate(rate, suffix="", words="", **changes):
    case = Case(f"everyday/{rate}{suffix}", f"{rate:,} records/s{words}", "end-to-end", broker=THREE_BROKERS)
    return dataclasses.replace(case, **{"rate": rate, "keys": True, "partitions": 24} | changes)


def with_partitions(rate, partitions):
    subjects = NATIVE_CLIENTS if rate == partitions == 1000 else (OURS,)
    return at_rate(rate, f"/p{partitions}", f", {partitions:,} partitions", partitions=partitions, subjects=subjects)


# By round trip: enough that the first quarter covers TCP's slow start, and that the rest has many requests.
LINK_MEGABYTES = {2: 600, 20: 180, 100: 100}
SMALL_BUFFER_MEGABYTES = {"produce": 10, "consume": 25}  # at 20 ms
TRANSFER_MEGABYTES = {"produce": {20: 360, 100: 72}, "consume": {20: 670, 100: 260}}  # a minute on one connection
TRANSFER_PEERS = (LIBRDKAFKA_DEFAULTS, FRANZ)
LINK_BROKERS = {  # the prefix of the cases' names, and a title
    FAR_BROKER: ("link", BROKER),
    FAR_TUNED_KAFKA: ("link/tuned-kafka", f"{KAFKA} with socket buffers of -1"),
    FAR_KAFKA: ("link/kafka", f"{KAFKA} with its default buffers"),
}
LONG_LINKS = [(20, 1), (20, 12), (100, 12)]  # the round trip, and the partitions
LINK_ROWS = [  # the cases with a goal against librdkafka's defaults
    over_link(load, *shape, broker)
    for broker in (FAR_BROKER, FAR_TUNED_KAFKA)
    for load in ("produce", "acks1", "consume")
    for shape in LONG_LINKS
] + [over_link(mode, 20, 1, FAR_KAFKA) for mode in SMALL_BUFFER_MEGABYTES]
TRANSFERS = [transfer(mode, millis) for mode, sizes in TRANSFER_MEGABYTES.items() for millis in sizes]
TCP_REFERENCES = [bare_tcp(millis, from_start) for millis in LINK_MEGABYTES for from_start in (False, True)]

LARGE = with_keys(1000, 1)
READ_LARGE = Case("consume/0ms", "consume 1,000 B, loopback", "consume", size=1000, keys=True)
PRODUCE = [LARGE, *(over_link("produce", millis, 1) for millis in (2, 20))]
CONSUME = [READ_LARGE, *(over_link("consume", millis, 1) for millis in (2, 20))]
PRODUCE_12 = [over_link("produce", millis, 12) for millis in (20, 100)]
CONSUME_12 = [over_link("consume", millis, 12) for millis in (20, 100)]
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
ON_KAFKA = [moved(case, "kafka", STEADY_KAFKA, "on Apache Kafka", window=3) for case in LOOPBACK]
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

ZSTD, GZIP = (on_cores(codec, f"produce with {codec}", codec=codec) for codec in ("zstd", "gzip"))
WORKERS = [with_workers(count) for count in (4, 8)]
READ_TLS = on_cores("read-tls", "consume with TLS", "consume", broker=THREE_WITH_TLS)
CORES = [ZSTD, *WORKERS, GZIP, READ_TLS]
MEMORY = [at_pace(STRINGS, "consume", 40_000), at_pace(PARTITIONS[2], "produce", 100_000)]
TOPICS = [first_sends(topics) for topics in (300, 3000)]
GROUPS = {"contested": [LARGE, *CLUSTER[:2], ON_KAFKA[3]]}  # more names that choose cases; here, a peer comes close

FULL_SPEED = [*TCP_REFERENCES, *LINK_ROWS, *TRANSFERS, *ROWS, READ_LARGE, *CLUSTER, TLS, *PINNED]
SCALING = [*CORES, *MEMORY, *TOPICS]
ALL = list(dict.fromkeys([*EVERYDAY, STRINGS, START, *FULL_SPEED, *SCALING, *LATENCY, IDLE, *ON_KAFKA, *PARTITIONS]))
QUICK = [RATES[1], STRINGS, bare_tcp(20), PRODUCE[2], CONSUME_12[0], *CLUSTER, PARTITIONS[1], TLS, ON_KAFKA[3]]
QUICK += [PINNED[2], LATENCY[1], START, IDLE, TRANSFERS[0], ZSTD, WORKERS[0], READ_TLS, *MEMORY, TOPICS[0]]

COPIES = "Most of the time goes to [the broker, copies and checksums](method.md#where-the-time-goes)."
ONE_READER = "librdkafka reads on one thread for each broker, and Klamm on one for all."
MEMORY_REASON = (
    "At full speed, Klamm's producer fills up to `buffer.memory`, and its consumer reads further ahead the "
    "faster it is. The `memory` cases compare the clients [at one rate](method.md#memory-at-the-same-rate)."
)
# By case name: why a peer wins. The page adds the sentence for as long as a peer wins that case.
REASONS = {
    LARGE.name: COPIES,
    CLUSTER[0].name: COPIES + " franz-go borrows the caller's bytes, and so needs no large buffer.",
    CLUSTER[1].name: ONE_READER,
    READ_TLS.name: ONE_READER,
    ON_KAFKA[3].name: "The broker limits this case. Klamm's requests of at most 1 MB cost it more than larger ones.",
    ZSTD.name: "Klamm has a worker for each of two processors, and librdkafka a thread for each of three brokers.",
    GZIP.name: "Klamm's default level is 1, and librdkafka's 6. `compression.gzip.level` changes it.",
    TOPICS[0].name: "As in Java, each first `send()` waits for its topic's metadata. librdkafka asks for many at once.",
    CLUSTER[2].name: "As in Java, Klamm commits all 24 positions. librdkafka commits only the one that has changed.",
    LATENCY[0].name: "One stall of the machine decides a sample's p99, so all clients vary widely.",
    RATES[0].name: "No records share a request at this rate, and Klamm's I/O threads need longer for each request.",
    **{case.name: "Java's records wait longer, so more of them share a request." for case in [RATES[2], *NO_LINGER]},
}


def chosen(patterns):
    """Returns the cases whose name matches a glob, or starts with a pattern and a slash, and those of GROUPS."""

    def fits(case, pattern):
        if pattern in GROUPS:
            return case in GROUPS[pattern]
        return fnmatch.fnmatch(case.name, pattern) or case.name.startswith(pattern.rstrip("/") + "/")

    for pattern in patterns:
        if not any(fits(case, pattern) for case in ALL):
            raise SystemExit(f"bench: no case matches '{pattern}'; --list shows all")
    return [case for case in ALL if any(fits(case, pattern) for pattern in patterns)]
