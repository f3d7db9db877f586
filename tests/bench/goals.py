"""Judges the figures: the goals, and the cells in which a peer wins."""

import collections
from collections.abc import Iterator

import cases
from results import Results

EQUAL = 1.15  # two figures count as equal up to this ratio
LEAD, MAX_MEMORY_MB, MAX_IDLE_COST = 2, 64, 2
COMPARED = ("rate", "requests", "cpu_ns", "cpu_us", "memory_mb", "p50_us", "p99_us", "start_ms")
COMPARED += ("busiest_ns", "stored_bytes", "cpu_ms")
CPU_SHARE, CPU_SHARE_NO_LINGER, MAX_PARTITIONS_COST = 1 / 2, 2 / 3, 1.5
TRANSFER_LEAD, BUSIEST_SHARES = 4, (1, 1 / 2)  # the shares are for cases.WORKERS
BROKER_LIMITS = {"start_ms": 10, "memory_mb": 10}
MET, MISSED, SLOWER = "met", "**missed**", "**slower**"
NOT_AT_PACE = "**a client missed the rate**"

# Klamm's `field` in `case`, divided by that of `other` in `other_case`, must be at most `bound`; a rate at least that.
Comparison = collections.namedtuple("Comparison", "case field other other_case bound")


def verdict(is_met):
    return MET if is_met else MISSED


def is_better(field, ratio):
    """Returns whether a figure is clearly better than another one, given their ratio."""
    return ratio is not None and (ratio if field == "rate" else 1 / ratio) > EQUAL


def best_peer(results, case, field, among=()):
    measured = [peer for peer in among or case.subjects[1:] if results.median(case, peer, field)]
    best = max if field == "rate" else min
    return best(measured, key=lambda peer: results.median(case, peer, field), default=None)


def wins(results, case):
    """Yields (field, peer) for each figure of the case in which a peer is clearly better."""
    for field in COMPARED:
        peer = best_peer(results, case, field)
        if is_better(field, results.ratio(case, peer, case.subjects[0], field)):
            yield field, peer


def against_librdkafka(results, case):
    """The goal is twice the rate, at no more CPU per record."""
    rate, cpu = (results.ratio(case, cases.OURS, cases.LIBRDKAFKA, field) for field in ("rate", "cpu_ns"))
    if rate is None or cpu is None:
        return ""
    return SLOWER if rate < 1 / EQUAL else verdict(rate >= LEAD / EQUAL and cpu <= EQUAL)


def not_slower(results, case, peer):
    ratio = results.ratio(case, peer, cases.OURS, "rate")
    return "" if ratio is None else verdict(not is_better("rate", ratio))


def against_all_peers(results, case):
    return not_slower(results, case, best_peer(results, case, "rate"))


def memory(results, case):
    megabytes = results.median(case, cases.OURS, "memory_mb")
    return "" if megabytes is None else verdict(megabytes <= MAX_MEMORY_MB)


def idle_cost(results):
    """Returns the CPU of a write beside idle partitions as a multiple of one without them, and the verdict."""
    alone, beside = (results.median(cases.IDLE, cases.BROKER, field) for field in ("alone_us", "beside_us"))
    return (beside / alone, verdict(beside / alone <= MAX_IDLE_COST * EQUAL)) if alone else (None, "")


def everyday(results):
    """Yields the comparisons at everyday rates, whether or not their figures were measured."""
    for case in [*cases.RATES, cases.ON_ONE_BROKER]:
        yield Comparison(case, "requests", cases.JAVA, case, 1)
    for case in [*cases.RATES[1:], *cases.NO_LINGER]:
        yield Comparison(case, "cpu_us", cases.LIBRDKAFKA, case, CPU_SHARE if case.lingers else CPU_SHARE_NO_LINGER)
        yield Comparison(case, "cpu_us", best_peer(results, case, "cpu_us"), case, 1)
    for case in cases.MANY_PARTITIONS:
        few = next(other for other in cases.RATES if other.rate == case.rate)
        yield Comparison(case, "cpu_us", cases.OURS, few, MAX_PARTITIONS_COST)
    for case in [*cases.RATES, *cases.NO_LINGER]:
        yield Comparison(case, "p50_us", best_peer(results, case, "p50_us"), case, 1)
    yield Comparison(cases.STRINGS, "rate", cases.LIBRDKAFKA, cases.STRINGS, LEAD)


def transfer(results: Results, case: cases.Case) -> Comparison:
    return Comparison(case, "rate", best_peer(results, case, "rate"), case, TRANSFER_LEAD)


def scaling(results: Results) -> Iterator[Comparison]:
    """Yields the comparisons for cores, memory and topics. Each takes the better of the two librdkafkas."""

    def librdkafka(case: cases.Case, field: str) -> str | None:
        return best_peer(results, case, field, among=cases.NATIVE_CLIENTS[1:])

    for case, share in zip(cases.WORKERS, BUSIEST_SHARES):
        yield Comparison(case, "busiest_ns", librdkafka(cases.ZSTD, "busiest_ns"), cases.ZSTD, share)
    for field in ("cpu_ns", "stored_bytes"):
        yield Comparison(cases.GZIP, field, cases.FRANZ, cases.GZIP, 1)
    for case in cases.MEMORY:
        yield Comparison(case, "memory_mb", librdkafka(case, "memory_mb"), case, 1)
    few, many = cases.TOPICS
    yield Comparison(many, "cpu_ms", cases.OURS, few, many.topics / few.topics)


def contested(results: Results) -> Iterator[Comparison]:
    for case in cases.GROUPS["contested"]:
        yield Comparison(case, "rate", best_peer(results, case, "rate"), case, 1)


def judge(results, comparison):
    """Returns the ratio and the verdict, or None and "" if a figure is missing."""
    case, field, other, other_case, bound = comparison
    ours, theirs = results.median(case, cases.OURS, field), results.median(other_case, other, field)
    if not ours or not theirs:
        return None, ""
    if case.pace:  # the goal is less memory, so equal is not enough
        rates = (results.median(case, subject, "rate") for subject in (cases.OURS, other))
        return ours / theirs, verdict(ours < theirs) if min(rates) * EQUAL >= case.pace else NOT_AT_PACE
    return ours / theirs, verdict(not is_better(field, bound * theirs / ours))


def light_broker(results, field):
    ours = results.median(cases.START, cases.BROKER, field)
    return "" if ours is None else verdict(ours <= BROKER_LIMITS[field] * EQUAL)
