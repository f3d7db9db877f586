"""Calls the C library through ctypes, without the GIL. A plain int is passed as an int32_t; wrap all other numbers."""
import ctypes
from collections.abc import Iterable, Mapping
from ctypes import POINTER, byref, c_char_p, c_double, c_int32, c_int64, c_size_t, c_void_p
from typing import Any, ClassVar, TypeAlias

from . import _native
from ._types import Metric, OffsetAndMetadata, TopicPartition

library = ctypes.CDLL(_native.__file__)  # also finds the symbols of the libraries that it links
Rows: TypeAlias = "list[_native._Row]"


class Sized(ctypes.Structure):
    """A struct that starts with struct_size. A subclass lists the other fields."""

    _fields_: ClassVar[Any] = [("struct_size", c_size_t)]

    def __init__(self, **fields: object) -> None:
        super().__init__(struct_size=ctypes.sizeof(self), **fields)


class Property(ctypes.Structure):
    _fields_ = [("name", c_char_p), ("value", c_char_p)]


class PartitionRow(Sized):
    _fields_ = [
        ("topic", c_char_p),
        *((name, c_int32) for name in ("partition", "has_leader_epoch", "leader_epoch", "reserved")),
        ("offset", c_int64),
        ("timestamp", c_int64),
        ("metadata", c_char_p),
    ]


class _Metric(Sized):
    _fields_ = [
        ("group", c_char_p),
        ("name", c_char_p),
        ("tags", POINTER(Property)),
        ("tag_count", c_size_t),
        ("value", c_double),
    ]


class Handle:
    """Owns a klamm_KIND_t. Only the last reference frees it, so no thread can free it during another's call.

    Pass the handle itself as an argument, or `out` to receive the object. `keep` is what the object points to.
    """

    def __init__(self, kind: str, address: int | None = None, keep: object = None) -> None:
        free = c_void_p.from_buffer_copy(getattr(library, f"klamm_{kind}_free"))
        self._owner = _native.Owner(free.value or 0, keep)
        self._as_parameter_ = c_void_p.from_address(self._owner.slot)
        self._as_parameter_.value = address
        self.out = byref(self._as_parameter_)

    @property
    def address(self) -> int:
        return self._as_parameter_.value or 0


def call(name: str, *arguments: object) -> None:
    """Calls a function whose last parameter is the error, and raises that."""
    error = c_void_p()
    if getattr(library, name)(*arguments, byref(error)):
        try:
            raise _native.exception_at(error.value or 0)
        finally:
            library.klamm_error_free(error)


def get(result: Any, name: str, *arguments: object) -> Any:
    """Calls a function that cannot fail, and returns the ctypes type `result`."""
    function = getattr(library, name)
    function.restype = result
    return function(*arguments)


def create(kind: str, name: str, *arguments: object) -> Handle:
    """Calls a function whose output is a new klamm_KIND_t."""
    handle = Handle(kind)
    call(name, *arguments, handle.out)
    return handle


def number(kind: type[c_int32] | type[c_int64], name: str, *arguments: object) -> int:
    """Calls a function whose output is a number."""
    result = kind()
    call(name, *arguments, byref(result))
    return result.value


def rows(name: str, *arguments: object) -> Rows:
    """Calls a function whose output is a list of partitions."""
    handle = create("partitions", name, *arguments)
    return _native.rows_at(handle.address)


def partition_list(
    entries: Iterable[TopicPartition] | Mapping[TopicPartition, OffsetAndMetadata] | Mapping[TopicPartition, int]
) -> Handle:
    """Makes a klamm_partitions_t of partitions, of their offsets, or of their timestamps (plain numbers)."""
    handle = Handle("partitions", get(c_void_p, "klamm_partitions_new"))
    for partition in entries:
        row = PartitionRow(topic=partition.topic.encode(), partition=partition.partition, offset=-1)
        value = entries[partition] if isinstance(entries, Mapping) else 0
        if isinstance(value, OffsetAndMetadata):
            row.offset, row.metadata = value.offset, value.metadata.encode()
            row.has_leader_epoch, row.leader_epoch = value.leader_epoch is not None, value.leader_epoch or 0
        else:
            row.timestamp = value
        call("klamm_partitions_add_entry", handle, byref(row))
    return handle


def partitions_in(found: Rows) -> list[TopicPartition]:
    return sorted(TopicPartition(*row[:2]) for row in found)


def offsets_in(found: Rows) -> dict[TopicPartition, OffsetAndMetadata]:
    return {TopicPartition(*row[:2]): OffsetAndMetadata(*row[2:5]) for row in found}


def metrics(name: str, client: Handle) -> list[Metric]:
    handle = create("metrics", name, client)
    result = []
    for index in range(get(c_size_t, "klamm_metrics_count", handle)):
        row = get(POINTER(_Metric), "klamm_metrics_at", handle, c_size_t(index)).contents
        tags = {tag.name.decode(): tag.value.decode(errors="replace") for tag in row.tags[: row.tag_count]}
        result.append(Metric(row.group.decode(), row.name.decode(), tags, row.value))
    return result


def to_prometheus(metrics: Iterable[Metric]) -> str:
    """Returns Prometheus's text format. For several clients, pass producer.metrics() + consumer.metrics()."""
    pointers = []
    for group, name, tags, value in metrics:
        pairs = (Property * len(tags))(*(Property(key.encode(), tag.encode()) for key, tag in tags.items()))
        row = _Metric(group=group.encode(), name=name.encode(), tags=pairs, tag_count=len(tags), value=value)
        pointers.append(ctypes.pointer(row))
    given, length = ((POINTER(_Metric) * len(pointers))(*pointers), c_size_t(len(pointers))), c_size_t()
    call("klamm_metrics_to_prometheus", *given, None, c_size_t(0), byref(length))
    text = ctypes.create_string_buffer(length.value + 1)
    call("klamm_metrics_to_prometheus", *given, text, c_size_t(len(text)), byref(length))
    return text.value.decode()
