"""Finds the harm that an incident has done to one client's records, and measures their age."""

import collections
import dataclasses
import statistics

# `due` is when the producer was to send the record, and `time` when it was seen at this place. Both are in seconds.
Record = collections.namedtuple("Record", "due number partition offset time")
Age = collections.namedtuple("Age", "median worst")
READ_TWICE = "read twice"


@dataclasses.dataclass
class History:
    """What the programs of one client have reported, and what Java's consumer has found in their topics afterwards.

    `read` is None if no group has run, and `copied` if no copier has.
    """

    sent: int  # the records have the numbers from 0 to sent - 1
    failed: set  # numbers
    acknowledged: list
    read: list  # in the order of time
    copied: list  # in a transaction whose commit has returned
    stored: list
    stored_copies: list
    restarts: int = 0
    is_stuck: bool = False


def numbers(records):
    return {record.number for record in records}


def place(record):
    return record.number, record.partition, record.offset


def without_repeats(records):
    firsts = {}
    for record in records:
        firsts.setdefault(record.number, record)
    return list(firsts.values())


def count_repeats(records):
    return len(records) - len(numbers(records))


def count_reordered(records):
    count, highest = 0, collections.defaultdict(int)
    for record in without_repeats(records):
        count += record.number < highest[record.partition]
        highest[record.partition] = max(record.number, highest[record.partition])
    return count


def harm_in_log(history):
    places = set(map(place, history.stored))
    places |= {(number, partition, -1) for number, partition, _ in places}  # a duplicate's offset may be unknown
    return {
        "lost": sum(place(record) not in places for record in history.acknowledged),
        "not sent": len(history.failed),
        "without a result": len(set(range(history.sent)) - history.failed - numbers(history.acknowledged)),
        "stored twice": count_repeats(history.stored),
        "stored out of order": count_reordered(history.stored),
    }


def harm_in_group(history):
    places = set(map(place, history.read))
    return {
        "skipped": len(set(map(place, history.stored)) - places),
        READ_TWICE: len(history.read) - len(places),
        "read out of order": count_reordered(history.read),
    }


def harm_in_copy(history):
    sources = {record.number: record.partition for record in history.stored}
    by_source = [record._replace(partition=sources.get(record.number)) for record in history.stored_copies]
    return {
        "not copied": len(numbers(history.stored) - numbers(history.stored_copies)),
        "copied twice": max(0, count_repeats(history.stored_copies) - count_repeats(history.stored)),
        "copied out of order": count_reordered(by_source),
    }


def harm(history):
    """Returns the count of each kind of harm that has occurred."""
    counts = harm_in_log(history) | {"restarts": history.restarts, "stuck": history.is_stuck}
    if history.read is not None:
        counts |= harm_in_group(history)
    if history.copied is not None:
        counts |= harm_in_copy(history)
    return {kind: count for kind, count in counts.items() if count}


def age(records, begin):
    """Returns the Age of the records that were first seen after `begin`, or None if there are none."""
    ages = [record.time - record.due for record in without_repeats(records) if record.time > begin]
    return Age(statistics.median(ages), max(ages)) if ages else None


def avoidable(ours, javas, may_repeat):
    """Returns our harm, without the repeated reads that Java has too, or that the incident forces on every client."""
    is_excused = may_repeat or READ_TWICE in javas
    return {kind: count for kind, count in ours.items() if not (kind == READ_TWICE and is_excused)}
