"""Checks the events of one group against the input and the group's dead letters."""

from processors import ATTEMPTS

ERRORS = "__dlq.errors."


def position(record):
    return record.partition, record.offset


def origin(letter):
    return tuple(int(dict(letter.headers)[ERRORS + name]) for name in ("partition", "offset"))


def fatal_attempt(value):
    """Returns the attempt after which a record must become a dead letter, or None if it must succeed."""
    plan, colon, _ = value.partition(":")
    if not colon:
        return 1
    return len(plan) if plan.endswith("r") or len(plan) == ATTEMPTS else None


def check_outcomes(records, events, letters, every_failure_counts=True):
    """Each record was handled or became a dead letter, as its plan demands.

    Without retry topics, a failure counts only after another record's success, so there may be more attempts.
    """
    by_position = {position(record): record for record in records}
    for letter in letters:
        record = by_position[origin(letter)]
        assert (letter.key, letter.value) == (record.key, record.value), f"{letter} differs from {record}"
        attempts = int(dict(letter.headers)[ERRORS + "delivery.count"])
        if not every_failure_counts and fatal_attempt(record.value) == ATTEMPTS:
            attempts = min(attempts, ATTEMPTS)
        assert attempts == fatal_attempt(record.value), f"wrong number of attempts in {letter}"
    for event in events:
        record = by_position[position(event)]
        assert (event.key, event.timestamp) == (record.key, record.timestamp), f"{event} differs from {record}"
    handled, dead = {position(event) for event in events if event.kind == "done"}, set(map(origin, letters))
    missing = [
        record for record in records if position(record) not in (dead if fatal_attempt(record.value) else handled)
    ]
    assert not missing, f"{len(missing)} records are missing, first {missing[0]}"


def check_order(records, events, letters):
    """No record starts before the earlier ones of its key have finished once. No process runs a key twice at once.

    A dead letter finishes at its timestamp, which the broker must have set.
    """
    earlier, last, dead_since = {}, {}, {}
    for record in sorted(records):
        earlier[position(record)] = last.get(record.key)
        if ":" in record.value:  # the others never reach a handler
            last[record.key] = position(record)
    for letter in sorted(letters, key=lambda letter: letter.timestamp):
        dead_since.setdefault(origin(letter), letter.timestamp)
    handled, running = {None}, {}
    for event in events:
        other = running.pop((event.process, event.key), None)
        if event.kind == "start":
            assert not other, f"{event} overlaps {other}"
            running[event.process, event.key] = event
            needed = earlier[position(event)]
            is_dead = needed in dead_since and dead_since[needed] <= event.time
            assert needed in handled or is_dead, f"{event} overtakes offset {needed[1]}"
        elif event.kind == "done":
            handled.add(position(event))


def check_delays(events, delays):
    """No retry starts before its delay has passed since the previous attempt first started."""
    first_starts = {}
    for event in (event for event in events if event.kind == "start"):
        first_starts.setdefault((position(event), event.attempt), event.time)
        if event.attempt > 1:
            previous = first_starts.get((position(event), event.attempt - 1), event.time)
            assert event.time >= previous + delays[event.attempt - 2], f"{event} is early"
