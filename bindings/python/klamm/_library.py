"""Owns the objects of the C library, and converts its lists."""

import ctypes
import functools
from collections.abc import Callable, Iterable, Mapping
from ctypes import POINTER, byref, c_size_t, c_void_p
from typing import Any, TypeAlias, TypeVarTuple

from . import _arguments, _native
from . import _c as c
from ._types import Metric, OffsetAndMetadata, TopicPartition

Ts = TypeVarTuple("Ts")
Rows: TypeAlias = "list[_native._Row]"


class Handle:
    """Owns a klamm_KIND_t. Only the last reference frees it, so no thread can free it during another's call.

    Pass the handle itself as an argument, or `out` to receive the object. `keep` is what the object points to.
    """

    def __init__(self, kind: str, address: int | None = None, keep: object = None) -> None:
        free = c_void_p.from_buffer_copy(getattr(c, f"{kind}_free"))
        self._owner = _native.Owner(free.value or 0, keep)
        self._as_parameter_ = c_void_p.from_address(self._owner.slot)
        self._as_parameter_.value = address
        self.out = byref(self._as_parameter_)

    @property
    def address(self) -> int:
        return self._as_parameter_.value or 0


def create(kind: str, function: Callable[[*Ts, Any], None], *arguments: *Ts) -> Handle:
    """Calls a function whose output is a new klamm_KIND_t."""
    handle = Handle(kind)
    function(*arguments, handle.out)
    return handle


def number(function: Callable[[*Ts, Any], None], *arguments: *Ts) -> int:
    """Calls a function whose output is a number."""
    result = getattr(function, "argtypes")[-1]._type_()
    function(*arguments, result)
    return int(result.value)


def rows(function: Callable[[*Ts, Any], None], *arguments: *Ts) -> Rows:
    """Calls a function whose output is a list of partitions."""
    handle = create("partitions", function, *arguments)
    return _native.rows_at(handle.address)


def partition_list(
    entries: Iterable[TopicPartition] | Mapping[TopicPartition, OffsetAndMetadata] | Mapping[TopicPartition, int],
) -> Handle:
    """Makes a klamm_partitions_t of partitions, of their offsets, or of their timestamps (plain numbers)."""
    handle = Handle("partitions", c.partitions_new())
    for index, partition in enumerate(entries):
        row = c.Partition(topic=partition.topic.encode(), partition=partition.partition, offset=-1)
        value = entries[partition] if isinstance(entries, Mapping) else 0
        if isinstance(value, OffsetAndMetadata):
            row.offset = value.offset
            row.has_leader_epoch, row.leader_epoch = value.leader_epoch is not None, value.leader_epoch or 0
        else:
            row.timestamp = value
        c.partitions_add_entry(handle, row)
        if isinstance(value, OffsetAndMetadata) and (metadata := value.metadata.encode()):
            c.partitions_set_metadata(handle, index, metadata, len(metadata))
    return handle


def partitions_in(found: Rows) -> list[TopicPartition]:
    return sorted(TopicPartition(*row[:2]) for row in found)


def offsets_in(found: Rows) -> dict[TopicPartition, OffsetAndMetadata]:
    return {TopicPartition(*row[:2]): OffsetAndMetadata(*row[2:5]) for row in found}


def metrics(function: Callable[[Handle, Any], None], client: Handle) -> list[Metric]:
    handle = create("metrics", function, client)
    result = []
    for index in range(c.metrics_count(handle)):
        row = c.metrics_at(handle, index).contents
        tags = {tag.name.decode(): tag.value.decode(errors="replace") for tag in row.tags[: row.tag_count]}
        result.append(Metric(row.group.decode(), row.name.decode(), tags, row.value))
    return result


def to_prometheus(metrics: Iterable[Metric]) -> str:
    """Returns Prometheus's text format. For several clients, pass producer.metrics() + consumer.metrics().

    Raises nothing for the results of metrics(). In Java, Prometheus's JMX exporter does this.
    """
    encode = functools.partial(_arguments.text, "a name or tag in metrics")
    pointers = []
    for group, name, tags, value in metrics:
        pairs = (c.Property * len(tags))(*(c.Property(encode(key), encode(tag)) for key, tag in tags.items()))
        row = c.Metric(group=encode(group), name=encode(name), tags=pairs, tag_count=len(tags), value=value)
        pointers.append(ctypes.pointer(row))
    given, length = ((POINTER(c.Metric) * len(pointers))(*pointers), len(pointers)), c_size_t()
    c.metrics_to_prometheus(*given, None, 0, length)
    text = ctypes.create_string_buffer(length.value + 1)
    c.metrics_to_prometheus(*given, text, len(text), length)
    return text.value.decode()
