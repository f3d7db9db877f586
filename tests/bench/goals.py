"""Judges the figures: the goals, and the cells in which a peer wins."""
import cases

EQUAL = 1.15  # two figures count as equal up to this ratio
LEAD, MAX_MEMORY_MB, MAX_IDLE_COST = 2, 64, 2
COMPARED = ("rate", "cpu_ns", "memory_mb", "p50_us", "p99_us", "start_ms")
MET, MISSED, SLOWER = "met", "**missed**", "**slower**"


def verdict(is_met):
    return MET if is_met else MISSED


def is_better(field, ratio):
    """Returns whether a figure is clearly better than another one, given their ratio."""
    return ratio is not None and (ratio if field == "rate" else 1 / ratio) > EQUAL


def best_peer(results, case, field):
    measured = [peer for peer in case.subjects[1:] if results.median(case, peer, field)]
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


def against_all_peers(results, case):
    ratio = results.ratio(case, best_peer(results, case, "rate"), cases.OURS, "rate")
    return "" if ratio is None else verdict(not is_better("rate", ratio))


def memory(results, case):
    megabytes = results.median(case, cases.OURS, "memory_mb")
    return "" if megabytes is None else verdict(megabytes <= MAX_MEMORY_MB)


def idle_cost(results):
    """Returns the CPU of a write beside idle partitions as a multiple of one without them, and the verdict."""
    alone, beside = (results.median(cases.IDLE, cases.BROKER, field) for field in ("alone_us", "beside_us"))
    return (beside / alone, verdict(beside / alone <= MAX_IDLE_COST * EQUAL)) if alone else (None, "")
