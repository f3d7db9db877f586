"""Checks the events of verifiable share consumers. A record is a (partition, offset) pair."""

import collections
import dataclasses

DELIVERY_LIMIT = 4


@dataclasses.dataclass
class Delivery:
    record: tuple
    member: str
    member_start: int  # all times are milliseconds
    time: int
    acknowledgement: str
    confirmed: int = None  # when the callback reported a success


def records_of(event):
    return [(entry["partition"], offset) for entry in event["partitions"] for offset in entry["offsets"]]


def deliveries_of(member, pattern, events):
    """Returns the deliveries to one process. `pattern` is its --ack-pattern, in which "accept" follows "renew"."""
    deliveries, waiting, renewed = [], collections.defaultdict(list), set()
    for event in events:
        if event["name"] == "records_consumed":
            for record in records_of(event):
                kind = "accept" if record in renewed else pattern[record[1] % len(pattern)]
                if kind == "renew":
                    renewed.add(record)
                deliveries.append(Delivery(record, member, events[0]["timestamp"], event["timestamp"], kind))
                waiting[record].append(deliveries[-1])
        elif event["name"] == "offsets_acknowledged":
            for record in records_of(event):
                assert waiting[record], f"{member} reports more results than deliveries of {record}"
                waiting[record].pop(0).confirmed = event["timestamp"] if event["success"] else None
    return deliveries


def check_not_delivered_again(deliveries):
    """Checks the deliveries of one record.

    A slow member may still return a record that it got from a dead leader, but it cannot acknowledge that record.
    """
    for accepted in (
        delivery for delivery in deliveries if delivery.acknowledgement == "accept" and delivery.confirmed
    ):
        for later in (delivery for delivery in deliveries if delivery.time > accepted.confirmed):
            is_stale = not later.confirmed and later.member_start <= accepted.confirmed
            assert is_stale, f"an accepted record is delivered again: {accepted}, and then {later}"


def check_outcome(record, deliveries, letter_count):
    """Checks that the group had a reason to finish the record. `letter_count` is its dead letter's delivery count."""
    kinds = [delivery.acknowledgement for delivery in deliveries]
    if letter_count is not None:
        assert "reject" in kinds or letter_count >= DELIVERY_LIMIT, f"{record} is archived too early: {deliveries}"
    elif not {"accept", "reject"} & set(kinds):  # kills may cost its dead letter, and hide a delivery
        assert len(kinds) >= DELIVERY_LIMIT - 1, f"{record} is lost: {deliveries}"


def check(finished, deliveries, letters):
    """`finished` lists the records below the group's start offsets. `letters` maps records to delivery counts."""
    by_record = collections.defaultdict(list)
    for delivery in deliveries:
        by_record[delivery.record].append(delivery)
    for seen in by_record.values():
        check_not_delivered_again(seen)
    for record in finished:
        check_outcome(record, by_record[record], letters.get(record))
