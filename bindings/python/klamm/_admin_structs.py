"""Converts between the structs of klamm_admin.h and Python's values."""

import ctypes
import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from . import _admin_types as types
from . import _arguments, _library, _native
from . import _c as c
from ._client import setting
from ._library import Handle
from ._types import OffsetAndMetadata, OffsetAndTimestamp, TopicPartition

_ACL_TEXTS = ("resource_name", "principal", "host")
_ACL_ENUMS: dict[str, Any] = {
    "resource_type": types.ResourceType,
    "pattern_type": types.PatternType,
    "operation": types.AclOperation,
    "permission_type": types.AclPermissionType,
}


def _array(kind: Any, values: Sequence[object]) -> tuple[object, int]:
    """Returns an array and its length. The array keeps alive what its elements point to."""
    return (kind * len(values))(*values), len(values)


def names(name: str, values: Sequence[object]) -> tuple[object, int]:
    return _arguments.texts(name, values), len(values)


def _property(key: Any, value: object) -> tuple[bytes, bytes]:
    return _arguments.text("the name of a setting", key), _arguments.text(key, setting(key, value))


def new_topics(topics: Sequence[object]) -> tuple[object, int]:
    structs = []
    for item in topics:
        topic = _arguments.instance("each of topics", item, types.NewTopic)
        struct = c.NewTopic(name=_arguments.text("name", topic.name))
        if topic.partitions is not None:
            struct.partitions = _arguments.integer("partitions", topic.partitions, least=1)
        if topic.replication_factor is not None:
            struct.replication_factor = _arguments.integer("replication_factor", topic.replication_factor, 16, least=1)
        if topic.configs is not None:
            configs = [_property(*pair) for pair in _arguments.pairs("configs", topic.configs)]
            struct.configs, struct.config_count = _array(c.Property, configs)
        structs.append(struct)
    return _array(c.NewTopic, structs)


def _change(given: object) -> object:
    change = _arguments.instance("each change in configs", given, types.AlterConfigOp)
    operation = _arguments.instance("type", change.type, types.AlterConfigOpType)
    name, value = _property(change.name, "" if operation.name == "DELETE" else change.value)
    return c.AlterConfigOp(name=name, value=value, type=operation.value)


def resources(name: str, changes: Sequence[tuple[object, object]]) -> tuple[object, int]:
    structs = []
    for key, values in changes:
        resource = _arguments.instance(name, key, types.ConfigResource)
        kind = _arguments.instance("type", resource.type, types.ConfigResourceType)
        struct = c.ConfigResource(name=_arguments.text("name", resource.name), type=kind.value)
        converted = [_change(item) for item in _arguments.items("a value in configs", values)]
        struct.changes, struct.change_count = _array(c.AlterConfigOp, converted)
        structs.append(struct)
    return _array(c.ConfigResource, structs)


def acls(name: str, values: Sequence[object], kind: type[object]) -> tuple[object, int]:
    """Converts values of the type `kind` or AclBinding."""
    structs = []
    for acl in values:
        is_binding = isinstance(acl, types.AclBinding)
        if not is_binding:
            _arguments.instance(name, acl, kind)
        fields = {key: _arguments.instance(key, getattr(acl, key), enum).value for key, enum in _ACL_ENUMS.items()}
        for key in _ACL_TEXTS:
            if is_binding or getattr(acl, key) is not None:
                fields[key] = _arguments.text(key, getattr(acl, key))
        structs.append(c.Acl(**fields))
    return _array(c.Acl, structs)


class Row:
    """Reads the fields of a struct in an output, which it keeps alive. Decodes the texts."""

    def __init__(self, output: Handle, index: int, struct: Any) -> None:
        self._output, self._index, self._struct = output, index, struct

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._struct, name)
        return value.decode(errors="replace") if isinstance(value, bytes) else value

    def rows(self, function: Callable[..., Any]) -> Iterator["Row"]:
        return rows(function, self._output, self._index)


def rows(function: Callable[..., Any], output: Handle, *parent: int) -> Iterator[Row]:
    for index in itertools.count():
        pointer = function(output, *parent, index)
        if not pointer:
            return
        yield Row(output, index, pointer.contents)


def _known(number: int) -> int | None:
    return None if number < 0 else number


def _epoch(row: Row) -> int | None:
    return int(row.leader_epoch) if row.has_leader_epoch else None


def _metadata(item: Row, row: Row) -> str:
    """Reads the field as an address, because ctypes would end the text at its first NUL."""
    address = ctypes.c_void_p.from_buffer(row._struct, c.Partition.metadata.offset)
    size = c.results_metadata_size(item._output, item._index, row._index)
    return ctypes.string_at(address, size).decode(errors="replace")


def topic_in(item: Row) -> types.TopicDescription:
    partitions = (
        types.TopicPartitionInfo(
            row.partition,
            _known(row.leader),
            tuple(row.replicas[: row.replica_count]),
            tuple(row.isr[: row.isr_count]),
        )
        for row in item.rows(c.topics_partition)
    )
    return types.TopicDescription(item.name, item.topic_id, bool(item.is_internal), tuple(partitions))


def _member_in(row: Row) -> types.MemberDescription:
    assignment = tuple(_library.partitions_in(_native.rows_at(row.assignment)))
    return types.MemberDescription(row.member_id, row.group_instance_id, row.client_id, row.host, assignment)


def group_in(item: Row) -> types.GroupDescription:
    members = tuple(map(_member_in, item.rows(c.groups_member)))
    return types.GroupDescription(
        item.group_id, item.type, item.state, item.protocol, item.partition_assignor, item.coordinator, members
    )


def committed_in(item: Row) -> dict[TopicPartition, OffsetAndMetadata]:
    return {
        TopicPartition(row.topic, row.partition): OffsetAndMetadata(row.offset, _metadata(item, row), _epoch(row))
        for row in item.rows(c.results_offset)
    }


def partition_of(item: Row, function: Callable[..., Any]) -> TopicPartition:
    (row,) = item.rows(function)
    return TopicPartition(row.topic, row.partition)


def share_offset_in(item: Row) -> types.SharePartitionOffsetInfo:
    (row,) = item.rows(c.results_share_offset)
    error = _native.exception_at(item.error) if item.error else None
    return types.SharePartitionOffsetInfo(_known(row.start_offset), _known(row.leader_epoch), _known(row.lag), error)


def offset_in(item: Row) -> OffsetAndTimestamp:
    (row,) = item.rows(c.results_offset)
    return OffsetAndTimestamp(row.offset, row.timestamp, _epoch(row))


def configs_in(item: Row) -> dict[str, types.ConfigEntry]:
    return {
        row.name: types.ConfigEntry(
            row.name, row.value, types.ConfigSource[row.source], bool(row.is_read_only), bool(row.is_sensitive)
        )
        for row in item.rows(c.results_config)
    }


def acls_in(item: Row) -> list[types.AclBinding]:
    kinds: dict[str, Any] = dict.fromkeys(_ACL_TEXTS, str) | _ACL_ENUMS
    return [
        types.AclBinding(**{key: kind(getattr(row, key)) for key, kind in kinds.items()})
        for row in item.rows(c.results_acl)
    ]


def cluster_in(item: Row) -> types.ClusterDescription:
    cluster = Row(item._output, 0, c.results_cluster(item._output).contents)
    nodes = (types.Node(row.id, row.host, row.port, row.rack) for row in item.rows(c.results_node))
    return types.ClusterDescription(
        cluster.cluster_id, _known(cluster.controller), tuple(sorted(nodes, key=lambda node: node.id))
    )
