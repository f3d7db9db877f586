"""The project's performance goals, evaluated against the median results."""
import statistics

OURS, PEER = "klamm", "librdkafka"
PEERS = (PEER, "Java", "franz-go")
HERE, THERE = "klamm-broker", "Apache Kafka"
ON_DISK = "klamm-broker on disk"
PLAIN = "produce/100B/none/acks1/p1/pinned"
READ = "consume/100B/none/batch/p1/pinned"
DISK_PLAIN, DISK_READ = "disk/produce/100B", "disk/consume/100B"


def short(figure):
    return f"{figure:,.0f}" if figure >= 1000 else f"{figure:.3g}"


def positive(*figures):
    """Returns whether all figures were measured and exceed the noise of the subtracted baseline."""
    return all(figure is not None and figure > 0 for figure in figures)


def ratio(results, case, field, broker=HERE, peer=PEER):
    ours, theirs = results.median(case, OURS, broker, field), results.median(case, peer, broker, field)
    return (ours / theirs, ours, theirs) if positive(ours, theirs) else None


def remark_on(results, case, cell, other):
    """Returns a note if two (client, broker) cells were not interleaved, or were measured on different machines."""
    if results.machines_of(case, *cell) != results.machines_of(case, *other):
        return ", measured on another machine"
    return "" if results.taken_at(case, *cell) == results.taken_at(case, *other) else ", measured in separate runs"


def met_if_comparable(results, case, cell, other, met):
    """Returns None if the cells come from different machines."""
    return met if results.machines_of(case, *cell) == results.machines_of(case, *other) else None


def at_most(limit, case, field, unit, scale=1.0, broker=HERE):
    """A goal of the form: ours is at most `limit` times theirs."""

    def check(results):
        found = ratio(results, case, field, broker)
        if found is None:
            return None
        share, ours, theirs = found
        remark = remark_on(results, case, (OURS, broker), (PEER, broker))
        times = f"1/{1 / share:.1f}" if limit <= 0.5 else f"{share:.2f}×"  # same notation as the goal
        return f"{times}: {short(ours * scale)} beside {short(theirs * scale)} {unit}{remark}", met_if_comparable(
            results, case, (OURS, broker), (PEER, broker), share <= limit
        )

    return check


def at_least(limit, case, field="rate", unit="M/s", scale=1e-6, broker=HERE):
    def check(results):
        found = ratio(results, case, field, broker)
        if found is None:
            return None
        share, ours, theirs = found
        remark = remark_on(results, case, (OURS, broker), (PEER, broker))
        return f"{share:.2f}×: {short(ours * scale)} beside {short(theirs * scale)} {unit}{remark}", met_if_comparable(
            results, case, (OURS, broker), (PEER, broker), share >= limit
        )

    return check


def below(limit, case, client, field, unit, broker=HERE):
    def check(results):
        figure = results.median(case, client, broker, field)
        return None if figure is None else (f"{short(figure)} {unit}", figure <= limit)

    return check


def all_below(limit, cases, client, field, unit, broker=HERE):
    """A goal that applies to the largest figure among several cases."""

    def check(results):
        figures = [results.median(case, client, broker, field) for case in cases]
        return None if None in figures else (f"{short(max(figures))} {unit}", max(figures) <= limit)

    return check


def same_client(limit, case, field="broker_cpu_ns"):
    """Compares our broker with Apache Kafka, using our client for both."""

    def check(results):
        ours, theirs = results.median(case, OURS, HERE, field), results.median(case, OURS, THERE, field)
        if not positive(ours, theirs):
            return None
        cells = (OURS, HERE), (OURS, THERE)
        return (
            f"1/{theirs / ours:.1f}: {short(ours)} beside {short(theirs)} ns{remark_on(results, case, *cells)}",
            met_if_comparable(results, case, *cells, ours <= limit * theirs),
        )

    return check


def within(limit, case, plain, other):
    """A goal on the median per-round overhead of one client over another."""

    def check(results):
        pairs = [pair for pair in results.pairs(case, plain, other, HERE, "client_cpu_ns") if positive(*pair)]
        if not pairs:
            return None
        more = statistics.median(100 * (second / first - 1) for first, second in pairs)
        return (
            f"{more:+.1f} % ({len(pairs)} pairs, medians {short(statistics.median(a for a, _ in pairs))} and "
            f"{short(statistics.median(b for _, b in pairs))} ns)",
            more <= limit,
        )

    return check


def ack(rate):
    return f"latency/ack/{rate}/pinned"


def rows():
    """Returns (work, goal, check) rows. A check returns (figure, met), or None if nothing was measured."""
    yield "client CPU per record, produce", "≤ 1/5 of librdkafka's", at_most(1 / 5, PLAIN, "client_cpu_ns", "ns")
    yield "records/s, produce, with a callback per record", "≥ 4× librdkafka", at_least(4, PLAIN)
    yield "client CPU per record, idempotent produce with acks=all", "at most 5 % more than with acks=1", within(
        5, "idempotence/100B/pinned", "klamm acks=1", "klamm idempotent"
    )
    yield "client CPU per record, consume through `poll`", "≤ 1/8 of librdkafka's batch queue", at_most(
        1 / 8, READ, "client_cpu_ns", "ns"
    )
    yield "records/s, consume", "≥ 8× librdkafka", at_least(8, READ)
    for codec, times in (("lz4", 2), ("zstd", 1.5), ("gzip", 2)):
        yield f"records/s, produce, {codec}", f"≥ {times}×", at_least(times, f"produce/100B/{codec}/acks1/p1/pinned")
    for kind, case in (
        ("produce", "produce/1000B/none/acks1/p1/pinned"),
        ("consume", "consume/1000B/none/batch/p1/pinned"),
    ):
        yield f"records/s, {kind}, 1,000-byte records", "≥ 2.5×", at_least(2.5, case)
        yield f"client memory, {kind}, 1,000-byte records", "≤ 40 MB", below(40, case, OURS, "client_memory_mb", "MB")
    yield "ack latency, linger 0, 10,000 records/s, p50", "≤ 0.6×", at_most(0.6, ack(10000), "p50_us", "µs")
    yield "ack latency, linger 0, 10,000 records/s, p99", "≤ 0.7×", at_most(0.7, ack(10000), "p99_us", "µs")
    yield "client CPU, linger 0, 10,000 records/s", "≤ 1/3", at_most(
        1 / 3, ack(10000), "client_cpu_ns", "µs per record", 1e-3
    )
    yield "broker CPU per record, produce, vs. Apache Kafka", "≤ 1/5", same_client(1 / 5, PLAIN)
    yield "broker CPU per record, fetch, vs. Apache Kafka", "≤ 1/2", same_client(1 / 2, READ)
    yield "time from broker start to first response, temporary directory", "≤ 10 ms", below(
        10, "broker/start/temporary", "none", "first_answer_ms", "ms"
    )
    yield "time from broker start to first response, durable directory", "≤ 30 ms", below(
        30, "broker/start/durable", "none", "first_answer_ms", "ms"
    )
    yield "broker, idle memory", "≤ 10 MB", all_below(
        10, ["broker/start/temporary", "broker/start/durable"], "none", "idle_memory_mb", "MB"
    )
    yield "broker with 1,000 partitions: startup time after a clean shutdown", "≤ 150 ms", below(
        150, "broker/start/1000-partitions", "none", "first_answer_ms", "ms"
    )
    yield "broker with 1,000 partitions: idle memory", "≤ 60 MB", below(
        60, "broker/start/1000-partitions", "none", "idle_memory_mb", "MB"
    )
    yield "on Apache Kafka: client CPU per record, produce", "≤ 1/5", at_most(
        1 / 5, PLAIN, "client_cpu_ns", "ns", broker=THERE
    )
    yield "on Apache Kafka: client CPU per record, consume", "≤ 1/8", at_most(
        1 / 8, READ, "client_cpu_ns", "ns", broker=THERE
    )
    for kind, case, share, times in (("produce", DISK_PLAIN, 5, 4), ("consume", DISK_READ, 8, 8)):
        yield f"data on disk: client CPU per record, {kind}", f"≤ 1/{share}", at_most(
            1 / share, case, "client_cpu_ns", "ns", broker=ON_DISK
        )
        yield f"data on disk: records/s, {kind}", f"≥ {times}×", at_least(times, case, broker=ON_DISK)


class RequestedCases:
    """A stub for the results object that records which cases are requested."""

    def __init__(self):
        self.cases = []

    def median(self, case, *_):
        self.cases.append(case)

    def pairs(self, case, *_):
        self.cases.append(case)
        return []


def cases_used():
    """Returns the names of the cases that the goals table uses."""
    requested = RequestedCases()
    for _, _, check in rows():
        check(requested)
    return list(dict.fromkeys(requested.cases))


def compared(results, ending="/pinned"):
    """Yields (case, broker, ours, peer, theirs) in records/s, wherever both Klamm and the peer were measured."""
    for case in filter(lambda name: name.endswith(ending), results.cases()):
        for broker in (HERE, THERE):
            ours = results.median(case, OURS, broker, "rate")
            for peer in PEERS:
                theirs = results.median(case, peer, broker, "rate")
                here = results.machines_of(case, OURS, broker) == results.machines_of(case, peer, broker)
                if here and ours is not None and theirs is not None:
                    yield case, broker, ours, peer, theirs


def to_compare(cases, ending="/pinned"):
    """Lists the (case, broker, peer) entries that compared() would yield if all these cases were measured."""
    return (
        (case.name, broker, peer)
        for case in cases
        if case.kind in ("produce", "consume") and case.name.endswith(ending)
        for broker in case.usual
        for peer in PEERS
        if {OURS, peer} <= set(case.clients)
    )
