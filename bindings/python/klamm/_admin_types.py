"""The values that the admin client takes and returns."""

import enum
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from . import _c as c
from ._types import TopicPartition
from .errors import KafkaError


@dataclass(frozen=True)
class NewTopic:
    """A topic to create, like Java's NewTopic. None selects the broker's default."""

    name: str
    partitions: int | None = None
    replication_factor: int | None = None
    configs: Mapping[str, Any] | None = None


@dataclass(frozen=True)
class TopicPartitionInfo:
    """The ids of a partition's brokers, like Java's TopicPartitionInfo. The first replica is the preferred leader."""

    partition: int
    leader: int | None
    replicas: tuple[int, ...]
    isr: tuple[int, ...]


@dataclass(frozen=True)
class TopicDescription:
    """A topic, and its partitions in order, like Java's TopicDescription."""

    name: str
    topic_id: str
    is_internal: bool
    partitions: tuple[TopicPartitionInfo, ...]


@dataclass(frozen=True)
class Node:
    """A broker, like Java's Node."""

    id: int
    host: str
    port: int
    rack: str | None


@dataclass(frozen=True)
class ClusterDescription:
    """A cluster and its brokers, like Java's DescribeClusterResult.

    `controller` is the id of a node that takes requests for the controller. It need not be the quorum's leader.
    """

    cluster_id: str
    controller: int | None
    nodes: tuple[Node, ...]


class ConfigResourceType(enum.Enum):
    """The kinds of things that have settings, like Java's ConfigResource.Type."""

    TOPIC = c.CONFIG_TOPIC
    BROKER = c.CONFIG_BROKER
    BROKER_LOGGER = c.CONFIG_BROKER_LOGGER
    CLIENT_METRICS = c.CONFIG_CLIENT_METRICS
    GROUP = c.CONFIG_GROUP


@dataclass(frozen=True)
class ConfigResource:
    """Something that has settings, like Java's ConfigResource.

    A broker's name is its id in decimal, or "" for the cluster-wide defaults.
    """

    type: ConfigResourceType
    name: str

    @staticmethod
    def topic(name: str) -> "ConfigResource":
        """Returns the resource for a topic."""
        return ConfigResource(ConfigResourceType.TOPIC, name)


class ConfigSource(enum.Enum):
    """Where a setting's value comes from, like Java's ConfigEntry.ConfigSource."""

    UNKNOWN = 0
    DYNAMIC_TOPIC_CONFIG = 1
    DYNAMIC_BROKER_CONFIG = 2
    DYNAMIC_DEFAULT_BROKER_CONFIG = 3
    STATIC_BROKER_CONFIG = 4
    DEFAULT_CONFIG = 5
    DYNAMIC_BROKER_LOGGER_CONFIG = 6
    DYNAMIC_CLIENT_METRICS_CONFIG = 7
    DYNAMIC_GROUP_CONFIG = 8


@dataclass(frozen=True)
class ConfigEntry:
    """One setting, like Java's ConfigEntry. Its value is None if it is unset or sensitive."""

    name: str
    value: str | None
    source: ConfigSource
    is_read_only: bool
    is_sensitive: bool


class AlterConfigOpType(enum.Enum):
    """How a setting changes, like Java's AlterConfigOp.OpType.

    DELETE restores the default. APPEND and SUBTRACT change a list.
    """

    SET = c.ALTER_SET
    DELETE = c.ALTER_DELETE
    APPEND = c.ALTER_APPEND
    SUBTRACT = c.ALTER_SUBTRACT


@dataclass(frozen=True)
class AlterConfigOp:
    """A change to one setting, like Java's AlterConfigOp. DELETE needs no value."""

    name: str
    value: Any = None
    type: AlterConfigOpType = AlterConfigOpType.SET


@dataclass(frozen=True)
class GroupListing:
    """A group, like Java's GroupListing. The type and state are Kafka's texts, because new brokers add to them."""

    group_id: str
    type: str  # "Classic", "Consumer", "Share", ...
    state: str  # "Stable", "Empty", "PreparingRebalance", ...
    protocol: str  # "consumer", "connect", ...; "" for a group that only stores offsets


@dataclass(frozen=True)
class MemberDescription:
    """A member of a group, like Java's MemberDescription. Only a static member has a `group_instance_id`."""

    member_id: str
    group_instance_id: str | None
    client_id: str
    host: str
    assignment: tuple[TopicPartition, ...]


@dataclass(frozen=True)
class GroupDescription(GroupListing):
    """A group and its members, like Java's ConsumerGroupDescription. `coordinator` is a broker id."""

    partition_assignor: str
    coordinator: int
    members: tuple[MemberDescription, ...]


@dataclass(frozen=True)
class SharePartitionOffsetInfo:
    """A share group's progress in a partition, like Java's SharePartitionOffsetInfo.

    The group has finished all records before `start_offset`. `lag` counts the unfinished ones, or is None if unknown.
    """

    start_offset: int | None
    leader_epoch: int | None
    lag: int | None
    error: KafkaError | None = None
    """Set if the broker could not read this partition's state. The other fields are then None."""


class OffsetSpec(enum.Enum):
    """Selects the end of a partition, its start, or its record with the highest timestamp, like Java's OffsetSpec."""

    LATEST = c.LATEST_OFFSET
    EARLIEST = c.EARLIEST_OFFSET
    MAX_TIMESTAMP = c.MAX_TIMESTAMP_OFFSET


class ResourceType(enum.Enum):
    """The kind of resource that an ACL protects, like Java's ResourceType.

    In the enums of ACLs, ANY is only for filters, and UNKNOWN stands for a value from a newer broker.
    """

    UNKNOWN = 0
    ANY = c.RESOURCE_ANY
    TOPIC = c.RESOURCE_TOPIC
    GROUP = c.RESOURCE_GROUP
    CLUSTER = c.RESOURCE_CLUSTER
    TRANSACTIONAL_ID = c.RESOURCE_TRANSACTIONAL_ID
    DELEGATION_TOKEN = c.RESOURCE_DELEGATION_TOKEN
    USER = c.RESOURCE_USER


class PatternType(enum.Enum):
    """How an ACL's name matches resources, like Java's PatternType.

    MATCH is only for filters. It selects all patterns that apply to the resource with the filter's name.
    """

    UNKNOWN = 0
    ANY = c.PATTERN_ANY
    MATCH = c.PATTERN_MATCH
    LITERAL = c.PATTERN_LITERAL
    PREFIXED = c.PATTERN_PREFIXED


class AclOperation(enum.Enum):
    """The operation that an ACL allows or denies, like Java's AclOperation."""

    UNKNOWN = 0
    ANY = c.OPERATION_ANY
    ALL = c.OPERATION_ALL
    READ = c.OPERATION_READ
    WRITE = c.OPERATION_WRITE
    CREATE = c.OPERATION_CREATE
    DELETE = c.OPERATION_DELETE
    ALTER = c.OPERATION_ALTER
    DESCRIBE = c.OPERATION_DESCRIBE
    CLUSTER_ACTION = c.OPERATION_CLUSTER_ACTION
    DESCRIBE_CONFIGS = c.OPERATION_DESCRIBE_CONFIGS
    ALTER_CONFIGS = c.OPERATION_ALTER_CONFIGS
    IDEMPOTENT_WRITE = c.OPERATION_IDEMPOTENT_WRITE
    CREATE_TOKENS = c.OPERATION_CREATE_TOKENS
    DESCRIBE_TOKENS = c.OPERATION_DESCRIBE_TOKENS
    TWO_PHASE_COMMIT = c.OPERATION_TWO_PHASE_COMMIT


class AclPermissionType(enum.Enum):
    """Whether an ACL allows or denies, like Java's AclPermissionType. DENY takes precedence over ALLOW."""

    UNKNOWN = 0
    ANY = c.PERMISSION_ANY
    DENY = c.PERMISSION_DENY
    ALLOW = c.PERMISSION_ALLOW


@dataclass(frozen=True)
class AclBinding:
    """One ACL, like Java's AclBinding. As a filter, it selects only itself."""

    resource_type: ResourceType
    resource_name: str  # "*" for all; the cluster's name is "kafka-cluster"
    principal: str  # such as "User:alice", or "User:*" for everyone
    operation: AclOperation
    permission_type: AclPermissionType = AclPermissionType.ALLOW
    pattern_type: PatternType = PatternType.LITERAL
    host: str = "*"


@dataclass(frozen=True)
class AclBindingFilter:
    """Selects ACLs, like Java's AclBindingFilter. The defaults select all."""

    resource_type: ResourceType = ResourceType.ANY
    resource_name: str | None = None
    principal: str | None = None
    operation: AclOperation = AclOperation.ANY
    permission_type: AclPermissionType = AclPermissionType.ANY
    pattern_type: PatternType = PatternType.ANY
    host: str | None = None
