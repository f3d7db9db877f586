"""Tests the invariants: a valid history passes, and each mutant of it is reported."""

import copy
import unittest

from klammtest import harness, invariants
from klammtest.invariants import Partition, Run

TOPIC = "t"


def line(time, name, **fields):
    return {"timestamp": time, "name": name, **fields}


def assigned(time, *partitions):
    return line(time, "partitions_assigned", partitions=[{"topic": TOPIC, "partition": p} for p in partitions])


def revoked(time, *partitions):
    return line(time, "partitions_revoked", partitions=[{"topic": TOPIC, "partition": p} for p in partitions])


def consumed(time, partition, first, last):
    """Returns the lines of one poll of one partition; record N of partition P has the value "P.N"."""
    data = [
        line(time, "record_data", key=None, value=f"{partition}.{n}", topic=TOPIC, partition=partition, offset=n)
        for n in range(first, last + 1)
    ]
    count = last - first + 1
    return [
        *data,
        line(
            time,
            "records_consumed",
            count=count,
            partitions=[
                {"topic": TOPIC, "partition": partition, "count": count, "minOffset": first, "maxOffset": last}
            ],
        ),
    ]


def committed(time, partition, offset, success=True):
    return line(
        time, "offsets_committed", offsets=[{"topic": TOPIC, "partition": partition, "offset": offset}], success=success
    )


def sent(time, partition, offset):
    return line(
        time,
        "producer_send_success",
        key=None,
        value=f"{partition}.{offset}",
        offset=offset,
        topic=TOPIC,
        partition=partition,
    )


def valid_history():
    """Returns a valid history with a producer and two members.

    A reads both partitions, B joins and takes one, A dies, and B gets both.
    """
    producer = Run(
        "P",
        [
            line(1, "startup_complete"),
            *[sent(2, 0, n) for n in range(6)],
            *[sent(3, 1, n) for n in range(4)],
            line(4, "shutdown_complete"),
            line(4, "tool_data", sent=10, acked=10, target_throughput=-1, avg_throughput=1.0),
        ],
    )
    a = Run(
        "A",
        [
            line(5, "startup_complete"),
            assigned(6, 0, 1),
            *consumed(7, 0, 0, 1),
            committed(8, 0, 2),
            *consumed(9, 1, 0, 1),
            committed(10, 1, 2),
            revoked(11, 0, 1),
            assigned(13, 0),
            *consumed(14, 0, 2, 3),
        ],
        end="killed",
        ended=20,
    )
    b = Run(
        "B",
        [
            line(10, "startup_complete"),
            assigned(13, 1),
            *consumed(15, 1, 2, 3),
            committed(16, 1, 4),
            revoked(22, 1),
            assigned(23, 0, 1),
            *consumed(24, 0, 4, 5),
            committed(25, 0, 6),
            line(30, "shutdown_requested"),
            revoked(31, 0, 1),
            line(32, "shutdown_complete"),
        ],
    )
    return producer, a, b


ENDS = {Partition(TOPIC, 0): 6, Partition(TOPIC, 1): 4}


def check(producer, a, b, final=None):
    return (
        invariants.check_producer(producer)
        + invariants.check_group([a, b], committed=final or ENDS)
        + invariants.check_topic([producer], [a, b], ENDS)
    )


def index(run, name, nth=0):
    return [n for n, event in enumerate(run.events) if event["name"] == name][nth]


class InvariantsTest(unittest.TestCase):
    def test_a_valid_history_passes(self):
        self.assertEqual(check(*valid_history()), [])

    def check_mutant(self, expected, change):
        """Changes the valid history or the broker's offsets. One reported violation must contain `expected`."""
        producer, a, b = valid_history()
        changed = change(producer, a, b)
        found = check(producer, a, b, changed if expected.startswith("the broker says") else None)
        self.assertTrue(
            any(expected in violation for violation in found), f"no violation contains '{expected}': {found}"
        )

    def test_client_lifecycle_violations(self):
        self.check_mutant("its times go back", lambda p, a, b: p.events[3].update(timestamp=1))
        self.check_mutant("startup_complete must come first", lambda p, a, b: a.events.pop(0))
        self.check_mutant(
            "shutdown_complete came 2 times", lambda p, a, b: b.events.append(line(33, "shutdown_complete"))
        )
        self.check_mutant("shutdown_complete came 0 times", lambda p, a, b: b.events.pop(index(b, "shutdown_complete")))
        self.check_mutant("printed nothing", lambda p, a, b: b.events.clear())

    def test_producer_violations(self):
        self.check_mutant(
            "reported more than once: ['0.1']", lambda p, a, b: p.events.insert(3, copy.copy(p.events[2]))
        )
        self.check_mutant("two records acknowledged at", lambda p, a, b: p.events[2].update(offset=0))
        self.check_mutant("tool_data says sent 10, acked 9", lambda p, a, b: p.events[-1].update(acked=9))
        self.check_mutant("tool_data came 0 times", lambda p, a, b: p.events.pop())

    def test_reading_or_committing_an_unassigned_partition_is_a_violation(self):
        self.check_mutant("which it did not hold", lambda p, a, b: a.events.insert(-4, revoked(14, 0)))
        self.check_mutant(
            "committed 9 of", lambda p, a, b: b.events.insert(index(b, "offsets_committed"), committed(15, 1, 9))
        )
        self.check_mutant(
            "committed 0 of Partition(topic='t', partition=7), which it did not hold",
            lambda p, a, b: b.events.insert(index(b, "offsets_committed"), committed(15, 7, 0)),
        )
        self.check_mutant(
            "gave up [Partition(topic='t', partition=7)]",
            lambda p, a, b: b.events[index(b, "partitions_revoked")]["partitions"].append(
                {"topic": TOPIC, "partition": 7}
            ),
        )
        self.check_mutant(
            "kept [Partition(topic='t', partition=1)]",
            lambda p, a, b: a.events[index(a, "partitions_revoked")]["partitions"].pop(),
        )
        self.check_mutant("was assigned", lambda p, a, b: b.events.pop(index(b, "partitions_revoked")))
        self.check_mutant("ended while it held", lambda p, a, b: b.events.pop(index(b, "partitions_revoked", 1)))

    def test_offsets_within_an_assignment(self):
        def skip(p, a, b):
            at = index(a, "partitions_revoked")
            a.events[at:at] = consumed(10, 1, 3, 3)

        self.check_mutant("read 3..3 of Partition(topic='t', partition=1) where 2 was next", skip)

        def again(p, a, b):
            at = index(a, "partitions_revoked")
            a.events[at:at] = consumed(10, 1, 1, 1)

        self.check_mutant("where 2 was next", again)
        self.check_mutant(
            "counts 3 records in 2..3",
            lambda p, a, b: b.events[index(b, "records_consumed")]["partitions"][0].update(count=3),
        )
        self.check_mutant(
            "counts 3 records, the partitions have 2",
            lambda p, a, b: b.events[index(b, "records_consumed")].update(count=3),
        )
        self.check_mutant("are not 2..3", lambda p, a, b: b.events.pop(index(b, "record_data")))

    def test_partition_ownership_violations(self):
        self.check_mutant(
            "belonged to A", lambda p, a, b: b.events[index(b, "partitions_assigned")].update(timestamp=10)
        )
        self.check_mutant("belonged to A", lambda p, a, b: setattr(a, "ended", 24))

    def test_a_new_owner_starts_at_the_committed_offset(self):
        def behind(p, a, b):
            at = index(b, "record_data")
            b.events[at : index(b, "records_consumed") + 1] = consumed(15, 1, 1, 3)

        self.check_mutant("begins Partition(topic='t', partition=1) at 1, the group had committed [2]", behind)

        def beyond(p, a, b):
            at = index(b, "record_data")
            b.events[at : index(b, "records_consumed") + 1] = consumed(15, 1, 3, 3)

        self.check_mutant("begins Partition(topic='t', partition=1) at 3", beyond)
        self.check_mutant("the broker says 5 is committed", lambda p, a, b: {**ENDS, Partition(TOPIC, 0): 5})

    def test_a_commit_in_flight_during_a_crash_may_be_lost(self):
        producer, a, b = valid_history()
        # A read 2..3 and was killed. Its commit may not have arrived, so B may also start at 2.
        at = index(b, "record_data", 2)
        b.events[at : index(b, "records_consumed", 1) + 1] = consumed(24, 0, 2, 5)
        self.assertEqual(check(producer, a, b), [])

    def test_a_frozen_or_replaced_member_loses_ownership_before_it_notices(self):
        def resume(lives, read=(), **end):
            """At time 26, A learns that B took over. It then reports `lives` commits and the records in `read`."""
            producer, a, b = valid_history()
            a.end, a.ended = "stopped", None
            a.events += [
                *read,
                *[committed(26, 0, 4) for _ in range(lives)],
                revoked(27, 0),
                line(28, "shutdown_complete"),
            ]
            b.events = [event for event in b.events if event["timestamp"] != 24 or event["name"] != "record_data"]
            at = index(b, "records_consumed", 1)
            b.events[at : at + 1] = consumed(24, 0, 4, 5)
            for key, value in end.items():
                setattr(a, key, value)
            return check(producer, a, b)

        self.assertEqual(resume(1, frozen=[20]), [])
        self.assertEqual(resume(1, frozen=[20], read=consumed(26, 0, 4, 4)), [])
        self.assertEqual(resume(1, replaced_by="B"), [])
        self.assertTrue(any("belonged to A" in violation for violation in resume(1, replaced_by="C")))
        self.assertTrue(any("although others own them" in violation for violation in resume(2, frozen=[20])))
        self.assertTrue(any("although others own them" in violation for violation in resume(1)))
        self.assertTrue(any("belonged to A" in violation for violation in resume(0)))

    def test_record_violations(self):
        def lose(p, a, b):
            at = index(b, "record_data")
            b.events[at : index(b, "records_consumed") + 1] = consumed(15, 1, 2, 2)
            b.events[index(b, "offsets_committed")]["offsets"][0]["offset"] = 3

        self.check_mutant("was acknowledged at (1, 3) and never read", lose)
        self.check_mutant("nobody read [3]", lose)
        self.check_mutant(
            "was acknowledged at (1, 2), (None, '?') was read",
            lambda p, a, b: b.events[index(b, "record_data")].update(value="?"),
        )

        def invent(p, a, b):
            del p.events[5]
            p.events[-1].update(sent=9, acked=9)

        self.check_mutant("was read at (0, 4) and never sent", invent)

        def contradict(p, a, b):
            at = index(b, "record_data", 2)
            b.events[at : index(b, "records_consumed", 1) + 1] = consumed(24, 0, 2, 5)
            b.events[at]["value"] = "?"

        self.check_mutant("but earlier read", contradict)


if __name__ == "__main__":
    harness.main()
