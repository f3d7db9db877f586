"""The admin client."""

import copy
from collections.abc import Callable, Iterable, Mapping, Sequence
from ctypes import c_int32
from typing import Any, TypeAlias, TypeVar

from . import _admin_structs as structs
from . import _admin_types as types
from . import _arguments, _native, errors
from . import _c as c
from ._client import BlockingClient, Backend, blocking, plain
from ._driver import Call
from ._library import Handle, partition_list
from ._types import Config, OffsetAndMetadata, OffsetAndTimestamp, Offsets, Partition, TokenCallback, TopicPartition

K = TypeVar("K")
T = TypeVar("T")
Function: TypeAlias = Callable[..., None]
AclFilter: TypeAlias = types.AclBindingFilter | types.AclBinding


class Request:
    """One call of an admin function. `arguments` precede its options, and `flags` are fields of those."""

    def __init__(
        self, backend: "AdminBackend", function: Function, timeout: float | None, *arguments: object, **flags: bool
    ) -> None:
        self._backend, self._function, self._arguments = backend, function, arguments
        self._options = c.AdminOptions(**{key: _arguments.instance(key, flag, bool) for key, flag in flags.items()})
        if timeout is not None:
            self._options.timeout_ms = max(_arguments.millis("timeout", timeout), 1)  # 0 means the default

    async def outcome(self, *outputs: object) -> errors.KafkaError | None:
        """Makes the call. The driver keeps the outputs until the library has written them, even after Ctrl-C."""
        backend, options, call = self._backend, self._options, Call(keep=outputs)
        driver = backend.driver
        if backend.is_closing:
            raise backend.closed_error()
        if not backend.blocks:
            driver.attach()  # a call from the wrong loop must have no effect
        options.queue, options.done, options.user = driver.queue.address, call.done, call.user
        pointers = [output.out if isinstance(output, Handle) else output for output in outputs]
        try:
            backend.awaited.add(call)
            driver.begin(call, self._function, *[backend.handle, *self._arguments, options, *pointers])
            await driver.until(call.is_done)
        finally:
            backend.awaited.discard(call)
            if backend.is_closing:
                driver.wake_soon()
        return call.outcome()[1]

    async def run(self, *outputs: object) -> None:
        if error := await self.outcome(*outputs):
            raise error

    async def items(self, kind: str) -> list[structs.Row]:
        """Returns the items of the output, which is a klamm_KIND_t."""
        output = Handle(kind)
        await self.run(output)
        return list(structs.rows(getattr(c, f"{kind}_at"), output))

    async def each(self, kind: str, keys: Iterable[K], convert: Callable[[structs.Row], T]) -> dict[K, T]:
        """Like items(), for a call whose items can fail separately."""
        output = Handle(kind)
        error = await self.outcome(output)
        items = list(zip(keys, structs.rows(getattr(c, f"{kind}_at"), output)))
        results = {key: convert(item) for key, item in items if not item.error}
        if error:
            raise _itemized(
                error, results, {key: _native.exception_at(item.error) for key, item in items if item.error}
            )
        return results


def _nothing(item: structs.Row) -> None:
    return None


def _itemized(error: errors.KafkaError, results: dict[K, T], failures: dict[K, errors.KafkaError]) -> errors.KafkaError:
    error.results, error.errors = results, failures
    if failures:
        error.add_note(
            f"{len(failures)} of {len(failures) + len(results)} failed, starting with {next(iter(failures))!r}"
        )
    return error


def _member_error(code: int, first: errors.KafkaError) -> errors.KafkaError:
    """The library describes only the first error of a removal, and has codes for the rest."""
    name = c.error_code_name(code).decode()
    if code == first.code:
        return copy.copy(first)
    return errors._exception(name, code, name, retriable=False, abortable=False, fatal=False)


def _removal(group_id: str, reason: str, members: Sequence[object] = ()) -> tuple[object, ...]:
    return _arguments.text("group_id", group_id), *members, _arguments.text("reason", reason)


def _plain_offsets(offsets: object, least: int) -> dict[TopicPartition, OffsetAndMetadata]:
    checked = {}
    for key, value in _arguments.pairs("offsets", offsets):
        offset = _arguments.integer("a value in offsets", value, 64, least)
        checked[_arguments.partition("a key in offsets", key)] = OffsetAndMetadata(offset)
    return checked


class AdminBackend(Backend):
    kind = "admin"

    def __init__(self, config: Config, token_callback: TokenCallback | None, blocks: bool) -> None:
        self.awaited: set[Call] = set()
        super().__init__(config, token_callback, blocks)

    async def finish(self, timeout: float | None) -> None:
        await self.driver.until(
            lambda: all(map(Call.is_done, self.awaited.copy())), _arguments.seconds("timeout", timeout)
        )

    async def close(self, timeout: float | None = None) -> None:
        """Waits for the calls of other threads or tasks and closes the client, like Java's close().

        timeout: in seconds. The default is no limit. Calls that are still running after it raise ClosedError.

        Never raises a KafkaError, and is safe to call twice. Does not wait for interrupted or cancelled calls.
        """
        await super().close(timeout)

    async def _by_name(
        self, function: Function, kind: str, given: object, timeout: float | None, convert: Callable[[structs.Row], T]
    ) -> dict[str, T]:
        argument = "group_ids" if kind == "groups" else "topics"
        names = _arguments.items(argument, given)
        return await Request(self, function, timeout, *structs.names(argument, names)).each(kind, names, convert)

    async def describe_cluster(self, *, timeout: float | None = None) -> types.ClusterDescription:
        """Returns the cluster's id and its brokers, like Java's describeCluster().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises KafkaTimeoutError if the cluster does not respond in time.
        """
        return structs.cluster_in(*await Request(self, c.admin_describe_cluster, timeout).items("results"))

    async def create_topics(
        self, topics: Iterable[types.NewTopic], *, validate_only: bool = False, timeout: float | None = None
    ) -> None:
        """Creates topics, like Java's createTopics().

        validate_only: checks the request, and changes nothing.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises TopicExistsError if a topic exists, InvalidTopicError for a bad name, and ConfigError for a bad setting.
        """
        topics = _arguments.items("topics", topics)
        request = Request(
            self, c.admin_create_topics, timeout, *structs.new_topics(topics), validate_only=validate_only
        )
        await request.each("topics", [topic.name for topic in topics], _nothing)

    async def list_topics(self, *, list_internal: bool = False, timeout: float | None = None) -> list[str]:
        """Returns the sorted names of the topics that the user may describe, like Java's listTopics().

        list_internal: includes Kafka's own topics, such as __consumer_offsets.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises KafkaTimeoutError if the cluster does not respond in time.
        """
        request = Request(self, c.admin_list_topics, timeout, list_internal=list_internal)
        return [item.name for item in await request.items("topics")]

    async def describe_topics(
        self, topics: Iterable[str], *, timeout: float | None = None
    ) -> dict[str, types.TopicDescription]:
        """Returns the partitions of each topic, like Java's describeTopics().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises UnknownTopicOrPartitionError if a topic does not exist. It never creates one.
        """
        return await self._by_name(c.admin_describe_topics, "topics", topics, timeout, structs.topic_in)

    async def delete_topics(self, topics: Iterable[str], *, timeout: float | None = None) -> None:
        """Deletes topics and their records, like Java's deleteTopics().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises UnknownTopicOrPartitionError if a topic does not exist.
        """
        await self._by_name(c.admin_delete_topics, "topics", topics, timeout, _nothing)

    async def create_partitions(
        self, topic: str, total_count: int, *, validate_only: bool = False, timeout: float | None = None
    ) -> None:
        """Increases a topic's number of partitions to `total_count`, like Java's createPartitions().

        validate_only: checks the request, and changes nothing.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises UnknownTopicOrPartitionError if the topic does not exist, and a KafkaError named INVALID_PARTITIONS if it
        already has that many partitions.
        """
        arguments = _arguments.text("topic", topic), _arguments.integer("total_count", total_count, least=1)
        await Request(self, c.admin_create_partitions, timeout, *arguments, validate_only=validate_only).run()

    async def describe_configs(
        self, resources: Iterable[types.ConfigResource], *, timeout: float | None = None
    ) -> dict[types.ConfigResource, dict[str, types.ConfigEntry]]:
        """Returns the settings of each resource by name, like Java's describeConfigs().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises UnknownTopicOrPartitionError if a topic does not exist.
        """
        resources = _arguments.items("resources", resources)
        array = structs.resources("each of resources", [(resource, ()) for resource in resources])
        return await Request(self, c.admin_describe_configs, timeout, *array).each(
            "results", resources, structs.configs_in
        )

    async def incremental_alter_configs(
        self,
        configs: Mapping[types.ConfigResource, Iterable[types.AlterConfigOp]],
        *,
        validate_only: bool = False,
        timeout: float | None = None,
    ) -> None:
        """Changes the named settings and keeps the others, like Java's incrementalAlterConfigs().

        configs: the changes to each resource, which succeed or fail together.
        validate_only: checks the request, and changes nothing.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises ConfigError for a bad setting, and UnknownTopicOrPartitionError if a topic does not exist.
        """
        changes = _arguments.pairs("configs", configs)
        array = structs.resources("a key in configs", changes)
        request = Request(self, c.admin_incremental_alter_configs, timeout, *array, validate_only=validate_only)
        await request.each("results", dict(changes), _nothing)

    async def list_groups(self, *, timeout: float | None = None) -> list[types.GroupListing]:
        """Returns the groups of all types, ordered by id, like Java's listGroups().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises KafkaTimeoutError if the cluster does not respond in time.
        """
        items = await Request(self, c.admin_list_groups, timeout).items("groups")
        return [types.GroupListing(item.group_id, item.type, item.state, item.protocol) for item in items]

    async def describe_consumer_groups(
        self, group_ids: Iterable[str], *, timeout: float | None = None
    ) -> dict[str, types.GroupDescription]:
        """Describes consumer groups of both types, like Java's describeConsumerGroups().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named GROUP_ID_NOT_FOUND if a group does not exist.
        """
        return await self._by_name(c.admin_describe_consumer_groups, "groups", group_ids, timeout, structs.group_in)

    async def describe_classic_groups(
        self, group_ids: Iterable[str], *, timeout: float | None = None
    ) -> dict[str, types.GroupDescription]:
        """Describes classic groups of any protocol, such as Kafka Connect's, like Java's describeClassicGroups().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named GROUP_ID_NOT_FOUND if a group does not exist.
        """
        return await self._by_name(c.admin_describe_classic_groups, "groups", group_ids, timeout, structs.group_in)

    async def delete_consumer_groups(self, group_ids: Iterable[str], *, timeout: float | None = None) -> None:
        """Deletes groups and their offsets, like Java's deleteConsumerGroups().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named NON_EMPTY_GROUP if a group has members, or GROUP_ID_NOT_FOUND if it does not exist.
        """
        await self._by_name(c.admin_delete_consumer_groups, "groups", group_ids, timeout, _nothing)

    async def remove_members_from_consumer_group(
        self, group_id: str, group_instance_ids: Iterable[str], *, reason: str = "", timeout: float | None = None
    ) -> None:
        """Removes static members, so that their partitions move at once, like Java's removeMembersFromConsumerGroup().

        group_instance_ids: the group.instance.id of each member.
        reason: a text for the coordinator's log.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises IllegalArgumentError for an empty list, and a KafkaError named UNKNOWN_MEMBER_ID for an unknown id.
        """
        ids = _arguments.items("group_instance_ids", group_instance_ids)
        codes = (c_int32 * len(ids))()
        arguments = _removal(group_id, reason, structs.names("group_instance_ids", ids))
        if error := await Request(self, c.admin_remove_members_from_consumer_group, timeout, *arguments).outcome(codes):
            failures = {member: _member_error(code, error) for member, code in zip(ids, codes) if code}
            removed = {member: None for member in ids if failures and member not in failures}
            raise _itemized(error, removed, failures)

    async def remove_all_members_from_consumer_group(
        self, group_id: str, *, reason: str = "", timeout: float | None = None
    ) -> None:
        """Removes all members, static or not, like Java's removeMembersFromConsumerGroup() without a list.

        A member that is still running joins again.

        reason: a text for the coordinator's log.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named GROUP_ID_NOT_FOUND if the group does not exist.
        """
        await Request(self, c.admin_remove_all_members_from_consumer_group, timeout, *_removal(group_id, reason)).run()

    async def list_consumer_group_offsets(
        self,
        group_id: str,
        partitions: Iterable[Partition] | None = None,
        *,
        require_stable: bool = False,
        timeout: float | None = None,
    ) -> dict[TopicPartition, OffsetAndMetadata]:
        """Returns a group's committed offsets, like Java's listConsumerGroupOffsets().

        partitions: the default is all. The result omits those that have no offset.
        require_stable: waits for the offsets in open transactions.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises KafkaTimeoutError if that wait expires. A group that does not exist has no offsets.
        """
        group = _arguments.text("group_id", group_id)
        chosen = None if partitions is None else partition_list(_arguments.partitions("partitions", partitions))
        request = Request(
            self, c.admin_list_consumer_group_offsets, timeout, group, chosen, require_stable=require_stable
        )
        return structs.committed_in(*await request.items("results"))

    async def alter_consumer_group_offsets(
        self, group_id: str, offsets: Offsets, *, timeout: float | None = None
    ) -> None:
        """Sets a group's committed offsets, like Java's alterConsumerGroupOffsets().

        offsets: the next offset to read in each partition.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named UNKNOWN_MEMBER_ID if the group has members.
        """
        group, checked = _arguments.text("group_id", group_id), _arguments.offsets("offsets", offsets)
        request = Request(self, c.admin_alter_consumer_group_offsets, timeout, group, partition_list(checked))
        await request.each("results", checked, _nothing)

    async def delete_consumer_group_offsets(
        self, group_id: str, partitions: Iterable[Partition], *, timeout: float | None = None
    ) -> None:
        """Deletes a group's committed offsets, like Java's deleteConsumerGroupOffsets().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named GROUP_SUBSCRIBED_TO_TOPIC if the group still reads a topic, or GROUP_ID_NOT_FOUND if
        the group does not exist.
        """
        group, checked = _arguments.text("group_id", group_id), _arguments.partitions("partitions", partitions)
        request = Request(self, c.admin_delete_consumer_group_offsets, timeout, group, partition_list(checked))
        await request.each("results", checked, _nothing)

    async def describe_share_groups(
        self, group_ids: Iterable[str], *, timeout: float | None = None
    ) -> dict[str, types.GroupDescription]:
        """Describes share groups, like Java's describeShareGroups().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named GROUP_ID_NOT_FOUND if a group does not exist, or has another type.
        """
        return await self._by_name(c.admin_describe_share_groups, "groups", group_ids, timeout, structs.group_in)

    async def list_share_group_offsets(
        self, group_id: str, partitions: Iterable[Partition] | None = None, *, timeout: float | None = None
    ) -> dict[TopicPartition, types.SharePartitionOffsetInfo]:
        """Returns a share group's start offsets and lag, like Java's listShareGroupOffsets().

        partitions: the default is all. The result omits those that have no start offset yet.
        timeout: in seconds. The default is default.api.timeout.ms.

        One partition's failure does not fail the call, so check each `error`. A group that does not exist has no
        offsets. Raises AuthorizationError if the user may not describe the group.
        """
        group = _arguments.text("group_id", group_id)
        chosen = None if partitions is None else partition_list(_arguments.partitions("partitions", partitions))
        output = Handle("results")
        error = await Request(self, c.admin_list_share_group_offsets, timeout, group, chosen).outcome(output)
        items = list(structs.rows(c.results_at, output))
        if error and not items:
            raise error
        return {structs.partition_of(item, c.results_share_offset): structs.share_offset_in(item) for item in items}

    async def alter_share_group_offsets(
        self, group_id: str, offsets: Mapping[Any, int], *, timeout: float | None = None
    ) -> None:
        """Sets a share group's start offsets, like Java's alterShareGroupOffsets(). Creates the group if necessary.

        offsets: the first offset to deliver in each partition. The group forgets its acknowledgements there.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named NON_EMPTY_GROUP if the group has members.
        """
        group, checked = _arguments.text("group_id", group_id), _plain_offsets(offsets, least=0)
        request = Request(self, c.admin_alter_share_group_offsets, timeout, group, partition_list(checked))
        await request.each("results", checked, _nothing)

    async def delete_share_group_offsets(
        self, group_id: str, topics: Iterable[str], *, timeout: float | None = None
    ) -> None:
        """Deletes a share group's progress in these topics, like Java's deleteShareGroupOffsets().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named NON_EMPTY_GROUP if the group has members, or GROUP_ID_NOT_FOUND if it does not exist.
        """
        group, names = _arguments.text("group_id", group_id), _arguments.items("topics", topics)
        request = Request(self, c.admin_delete_share_group_offsets, timeout, group, *structs.names("topics", names))
        await request.each("results", names, _nothing)

    async def delete_share_groups(self, group_ids: Iterable[str], *, timeout: float | None = None) -> None:
        """Deletes share groups and their progress. Like Java's deleteShareGroups(), it does not check their type.

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named NON_EMPTY_GROUP if a group has members, or GROUP_ID_NOT_FOUND if it does not exist.
        """
        await self._by_name(c.admin_delete_share_groups, "groups", group_ids, timeout, _nothing)

    async def list_offsets(
        self, specs: Mapping[Any, types.OffsetSpec | int], *, read_committed: bool = False, timeout: float | None = None
    ) -> dict[TopicPartition, OffsetAndTimestamp]:
        """Looks up an offset for each partition, like Java's listOffsets().

        specs: for each partition, an OffsetSpec or a timestamp in milliseconds since the Unix epoch. A timestamp
        selects the first record at or after it. The offset is -1 if no record matches.
        read_committed: makes LATEST the last stable offset.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises UnknownTopicOrPartitionError if a topic does not exist, and KafkaTimeoutError if a partition does not.
        """
        times = {}
        for key, spec in _arguments.pairs("specs", specs):
            time = (
                spec.value if isinstance(spec, types.OffsetSpec) else _arguments.integer("a value in specs", spec, 64)
            )
            times[_arguments.partition("a key in specs", key)] = time
        request = Request(self, c.admin_list_offsets, timeout, partition_list(times), read_committed=read_committed)
        return await request.each("results", times, structs.offset_in)

    async def delete_records(
        self, offsets: Mapping[Any, int], *, timeout: float | None = None
    ) -> dict[TopicPartition, int]:
        """Deletes the oldest records and returns the new log start offsets, like Java's deleteRecords().

        offsets: the first offset to keep in each partition, or -1 to delete all records.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises InvalidOffsetError for an offset past the end of its partition.
        """
        checked = _plain_offsets(offsets, least=-1)
        request = Request(self, c.admin_delete_records, timeout, partition_list(checked))
        return await request.each("results", checked, lambda item: structs.offset_in(item).offset)

    async def create_acls(self, acls: Iterable[types.AclBinding], *, timeout: float | None = None) -> None:
        """Creates ACLs unless they exist, like Java's createAcls().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named SECURITY_DISABLED if the cluster has no authorizer, or INVALID_REQUEST if an ACL has a
        value that is only for filters.
        """
        acls = _arguments.items("acls", acls)
        array = structs.acls("each of acls", acls, types.AclBinding)
        await Request(self, c.admin_create_acls, timeout, *array).each("results", acls, _nothing)

    async def describe_acls(
        self, filter: AclFilter = types.AclBindingFilter(), *, timeout: float | None = None
    ) -> list[types.AclBinding]:
        """Returns the ACLs that the filter selects, like Java's describeAcls().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named SECURITY_DISABLED if the cluster has no authorizer.
        """
        array, _ = structs.acls("filter", [filter], types.AclBindingFilter)
        return structs.acls_in(*await Request(self, c.admin_describe_acls, timeout, array).items("results"))

    async def delete_acls(
        self, filters: Iterable[AclFilter], *, timeout: float | None = None
    ) -> dict[AclFilter, list[types.AclBinding]]:
        """Deletes and returns the ACLs that each filter selects, like Java's deleteAcls().

        timeout: in seconds. The default is default.api.timeout.ms.

        Raises a KafkaError named SECURITY_DISABLED if the cluster has no authorizer.
        """
        filters = _arguments.items("filters", filters)
        array = structs.acls("each of filters", filters, types.AclBindingFilter)
        return await Request(self, c.admin_delete_acls, timeout, *array).each("results", filters, structs.acls_in)


class Admin(BlockingClient[AdminBackend]):
    """Manages topics, settings, groups, offsets and ACLs, like Java's Admin. It is thread-safe.

    config: the keys of Java's admin client. Raises ConfigError if a setting is not valid.
    oauth_bearer_token_callback: returns tokens for OAUTHBEARER. It runs on a separate thread.

    Besides the errors that a method names, any request can raise KafkaTimeoutError, AuthenticationError,
    AuthorizationError or ClosedError. If an item fails, the call raises the first such error, whose `results` and
    `errors` cover all items. A call that times out or is interrupted may still take effect. Brokers apply a change
    shortly after the call returns, so the next call may still see the old state.
    """

    def __init__(self, config: Config, *, oauth_bearer_token_callback: TokenCallback | None = None) -> None:
        self._start(AdminBackend(config, oauth_bearer_token_callback, blocks=True))

    wakeup = plain(AdminBackend.wakeup)
    close = blocking(AdminBackend.close)
    describe_cluster = blocking(AdminBackend.describe_cluster)
    create_topics = blocking(AdminBackend.create_topics)
    list_topics = blocking(AdminBackend.list_topics)
    describe_topics = blocking(AdminBackend.describe_topics)
    delete_topics = blocking(AdminBackend.delete_topics)
    create_partitions = blocking(AdminBackend.create_partitions)
    describe_configs = blocking(AdminBackend.describe_configs)
    incremental_alter_configs = blocking(AdminBackend.incremental_alter_configs)
    list_groups = blocking(AdminBackend.list_groups)
    describe_consumer_groups = blocking(AdminBackend.describe_consumer_groups)
    describe_classic_groups = blocking(AdminBackend.describe_classic_groups)
    delete_consumer_groups = blocking(AdminBackend.delete_consumer_groups)
    remove_members_from_consumer_group = blocking(AdminBackend.remove_members_from_consumer_group)
    remove_all_members_from_consumer_group = blocking(AdminBackend.remove_all_members_from_consumer_group)
    list_consumer_group_offsets = blocking(AdminBackend.list_consumer_group_offsets)
    alter_consumer_group_offsets = blocking(AdminBackend.alter_consumer_group_offsets)
    delete_consumer_group_offsets = blocking(AdminBackend.delete_consumer_group_offsets)
    describe_share_groups = blocking(AdminBackend.describe_share_groups)
    list_share_group_offsets = blocking(AdminBackend.list_share_group_offsets)
    alter_share_group_offsets = blocking(AdminBackend.alter_share_group_offsets)
    delete_share_group_offsets = blocking(AdminBackend.delete_share_group_offsets)
    delete_share_groups = blocking(AdminBackend.delete_share_groups)
    list_offsets = blocking(AdminBackend.list_offsets)
    delete_records = blocking(AdminBackend.delete_records)
    create_acls = blocking(AdminBackend.create_acls)
    describe_acls = blocking(AdminBackend.describe_acls)
    delete_acls = blocking(AdminBackend.delete_acls)
