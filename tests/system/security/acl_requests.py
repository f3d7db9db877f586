"""A random request for every served API. A permitted one changes nothing, or only what restore() puts back."""

from klammtest.messages import NO_ID, embedded, request_frame
from klammtest.wire import one_record_batch

from acl_cluster import (
    ANY,
    CLUSTER,
    EMPTY_SHARE_GROUP,
    GROUP,
    NAMES,
    SHARE_GROUPS,
    SPARE_TOPIC,
    TOPIC,
    TRANSACTIONAL_ID,
    USERS,
    Acl,
)

MISSING = ["ax", "z"]
UNKNOWN_ID, UNKNOWN_PRODUCER, UNKNOWN_NODE = bytes(range(16)), 987_654, 77
SOURCES = ["127.0.0.1", "127.0.0.2", "127.0.1.1"]
HOSTS = ["*"] * 8 + ["127.0.0.1", "127.0.0.2", "127.0.0.0/30", "127.0.1.0/24", "::/0"]
PRINCIPALS = ["User:alice"] * 6 + ["User:*", "User:*", "User:bob", "User:root", "Group:alice"]
OPERATIONS = {
    TOPIC: [2, 3, 4, 5, 6, 7, 8, 10, 11],
    GROUP: [2, 3, 6, 8, 10, 11],
    CLUSTER: [2, 5, 6, 7, 8, 9, 10, 11, 12],
    TRANSACTIONAL_ID: [2, 4, 8],
}


def random_acl(rng):
    kind = rng.choice([TOPIC, TOPIC, TOPIC, GROUP, GROUP, CLUSTER, CLUSTER, TRANSACTIONAL_ID])
    name = "kafka-cluster" if kind == CLUSTER else rng.choice([*NAMES, *MISSING, SPARE_TOPIC, "*", "*", "a", "aa"])
    operation = rng.choice(OPERATIONS[kind] if rng.random() < 0.9 else range(2, 16))
    pattern, permission = rng.choice([3, 3, 4]), 2 if rng.random() < 0.12 else 3
    return Acl(operation, kind, name, pattern, permission, rng.choice(PRINCIPALS), rng.choice(HOSTS))


def envelope(name, version, values, user="alice", address=bytes([127, 0, 0, 1])):
    principal = embedded("default_principal_data", 0, type="User", name=user)
    frame = request_frame(name, version, values)
    return dict(requestData=frame, requestPrincipal=principal, clientHostAddress=address)


def restore(cluster, name, response):
    if name == "DeleteTopics" and any(result["errorCode"] == 0 for result in response["responses"]):
        cluster.create_topic(SPARE_TOPIC)
    if name in ("DeleteGroups", "OffsetDelete"):
        cluster.commit_offsets()
    if name == "DeleteShareGroupOffsets":
        cluster.set_start_offsets(EMPTY_SHARE_GROUP)
    if name == "ControllerRegistration":
        cluster.user("root").call("UnregisterController", 0, controllerId=UNKNOWN_NODE)


class Requests:
    """Each method in PascalCase returns the fields of that API's request. Equal seeds give equal requests."""

    def __init__(self, rng, version, cluster, existing_only=False):
        self.rng, self.version, self.cluster = rng, version, cluster
        self.missing = [] if existing_only else MISSING
        self.is_plain = existing_only  # ask for named things, and make no mistake

    def flip(self):
        return self.rng.random() < 0.5

    def sometimes(self):
        return not self.is_plain and self.rng.random() < 0.25

    def name(self):
        return self.rng.choice(NAMES + self.missing)

    def names(self):
        return self.rng.sample(NAMES + self.missing, self.rng.randint(1, 3))

    def topics(self, key="name", by_id=False, **fields):
        topics = [{key: name, **fields} for name in self.names()]
        return [{**topic, "topicId": self.id_of(topic[key])} for topic in topics] if by_id else topics

    def id_of(self, name):
        return self.cluster.ids.get(name, UNKNOWN_ID[:-1] + name[-1].encode())

    def producer(self):
        return dict(transactionalId=self.name(), producerId=UNKNOWN_PRODUCER)

    def resources(self, **fields):
        resources = [dict(resourceType=2, resourceName=name, **fields) for name in self.names()]
        resources += [dict(resourceType=32, resourceName=self.name(), **fields)] * self.flip()
        return resources + [dict(resourceType=4, resourceName="", **fields)] * self.flip()

    def acl_filter(self, principals):
        acl = random_acl(self.rng)

        def either(value, anything):
            return self.rng.choice([value, anything, anything])

        return dict(
            resourceTypeFilter=either(acl.resourceType, ANY),
            resourceNameFilter=self.rng.choice([acl.resourceName, self.name(), None]),
            patternTypeFilter=self.rng.randint(1, 4) if not self.sometimes() or self.flip() else 9,
            principalFilter=self.rng.choice(principals),
            hostFilter=either(acl.host, None),
            operation=either(acl.operation, ANY),
            permissionType=either(acl.permissionType, ANY),
        )

    # Records.

    def Produce(self):
        producer = (UNKNOWN_PRODUCER, 0) if self.sometimes() else None
        partitions = [dict(records=one_record_batch(producer=producer))]
        topics = self.topics(by_id=True, partitionData=partitions)
        return dict(transactionalId=self.name() if producer else None, acks=1, timeoutMs=10_000, topicData=topics)

    def Fetch(self):
        replica = self.rng.choice([-1, -1, -2, UNKNOWN_NODE])
        state = dict(replicaState=dict(replicaId=replica))
        topics = self.topics("topic", by_id=True, partitions=[dict(partitionMaxBytes=100)])
        return dict(clusterId="another", replicaId=replica, topics=topics, **state)

    def ListOffsets(self):
        return dict(replicaId=self.rng.choice([-1, -2]), topics=self.topics(partitions=[dict(timestamp=-2)]))

    def DeleteRecords(self):
        return dict(topics=self.topics(partitions=[{}]), timeoutMs=10_000)

    def OffsetForLeaderEpoch(self):
        return dict(replicaId=self.rng.choice([-1, -2]), topics=self.topics("topic", partitions=[{}]))

    def DescribeProducers(self):
        return dict(topics=self.topics(partitionIndexes=[0]))

    # Topics.

    def Metadata(self):
        creates = self.version < 4 or self.flip()
        # A name that cannot be created shows the check without a lasting effect.
        names = [f"{name}!" if creates and name in MISSING else name for name in self.names()]
        topics = [dict(name=name) for name in names]
        if self.version >= 12 and self.flip():
            topics = [dict(name=None, topicId=self.id_of(name)) for name in self.names()]
        all_topics = None if self.version > 0 else []
        return dict(
            topics=all_topics if self.sometimes() else topics,
            allowAutoTopicCreation=creates,
            includeClusterAuthorizedOperations=self.flip(),
            includeTopicAuthorizedOperations=self.flip(),
        )

    def DescribeTopicPartitions(self):
        return dict(topics=[] if self.sometimes() else self.topics())

    def CreateTopics(self):
        return dict(topics=self.topics(numPartitions=1, replicationFactor=1), validateOnly=True)

    def DeleteTopics(self):
        name = self.rng.choice([SPARE_TOPIC, SPARE_TOPIC, *self.missing])
        topic = dict(name=name, topicId=NO_ID) if self.flip() else dict(topicId=self.id_of(name))
        return dict(topics=[topic], topicNames=[name], timeoutMs=10_000)

    def CreatePartitions(self):
        return dict(topics=self.topics(count=2, assignments=None), timeoutMs=10_000, validateOnly=True)

    def DescribeConfigs(self):
        return dict(resources=self.resources(configurationKeys=["no.such.key"]))

    def AlterConfigs(self):
        return dict(resources=self.resources(configs=[dict(name="min.insync.replicas", value="1")]), validateOnly=True)

    IncrementalAlterConfigs = AlterConfigs

    def ListConfigResources(self):
        return dict(resourceTypes=[2])

    # Groups.

    def FindCoordinator(self):
        if self.version >= 6 and self.flip():
            return dict(coordinatorKeys=[f"{name}:AAAAAAAAAAEAAAAAAAAAAg:0" for name in self.names()], keyType=2)
        return dict(key=self.name(), coordinatorKeys=self.names(), keyType=int(self.flip()))

    def JoinGroup(self):
        return dict(groupId=self.name(), sessionTimeoutMs=1, protocolType="consumer", protocols=[dict(name="range")])

    def Heartbeat(self):
        return dict(groupId=self.name(), memberId="m")

    def LeaveGroup(self):
        return dict(**self.Heartbeat(), members=[dict(memberId="m")])

    def SyncGroup(self):
        return dict(**self.Heartbeat(), protocolType="consumer", protocolName="range")

    def OffsetCommit(self):
        topics = self.topics(by_id=True, partitions=[{}])
        return dict(**self.Heartbeat(), generationIdOrMemberEpoch=5, topics=topics)

    def OffsetFetch(self):
        def topics(**how):
            return None if self.version >= 2 and self.sometimes() else self.topics(partitionIndexes=[0], **how)

        groups = [dict(groupId=group, topics=topics(by_id=True)) for group in self.names()]
        return dict(groupId=self.name(), topics=topics(), groups=groups)

    def OffsetDelete(self):
        return dict(groupId=self.name(), topics=self.topics(partitions=[{}]))

    def DescribeGroups(self):
        return dict(groups=self.names(), includeAuthorizedOperations=self.flip())

    def ConsumerGroupHeartbeat(self):
        return dict(**self.Heartbeat(), memberEpoch=5, subscribedTopicNames=None if self.sometimes() else self.names())

    def ConsumerGroupDescribe(self):
        return dict(groupIds=self.names(), includeAuthorizedOperations=self.flip())

    def DeleteGroups(self):
        return dict(groupsNames=self.names())

    # Share groups.

    def ShareGroupHeartbeat(self):
        return {**self.ConsumerGroupHeartbeat(), "groupId": self.rng.choice(SHARE_GROUPS)}

    def ShareGroupDescribe(self):
        return dict(groupIds=SHARE_GROUPS + self.missing, includeAuthorizedOperations=self.flip())

    def ShareAcknowledge(self):
        """Continues a session that root opens for it. No record is ever acquired."""
        member = dict(groupId=self.rng.choice(SHARE_GROUPS), memberId="m")
        self.cluster.user("root").call("ShareFetch", 1, **member)
        partitions = [dict(acknowledgementBatches=[dict(acknowledgeTypes=[1])])]
        # For an unknown topic id, see docs/deviations.md.
        topics = [dict(topicId=self.id_of(name), partitions=partitions) for name in self.rng.sample(NAMES, 2)]
        return dict(**member, shareSessionEpoch=1, topics=topics)

    ShareFetch = ShareAcknowledge

    def DescribeShareGroupOffsets(self):
        topics = None if self.sometimes() else self.topics("topicName", partitions=[0])
        return dict(groups=[dict(groupId=group, topics=topics) for group in SHARE_GROUPS])

    def AlterShareGroupOffsets(self):
        return dict(groupId=self.rng.choice(SHARE_GROUPS), topics=self.topics("topicName", partitions=[{}]))

    def DeleteShareGroupOffsets(self):
        return dict(groupId=self.rng.choice(SHARE_GROUPS), topics=self.topics("topicName"))

    def ReadShareGroupState(self):
        return dict(groupId=self.name(), topics=[dict(topicId=UNKNOWN_ID, partitions=[{}])])

    InitializeShareGroupState = WriteShareGroupState = ReadShareGroupState
    DeleteShareGroupState = ReadShareGroupStateSummary = ReadShareGroupState

    # Transactions.

    def InitProducerId(self):
        return dict(transactionalId=self.name() if self.flip() else None, transactionTimeoutMs=-1)

    def AddPartitionsToTxn(self):
        return dict(
            transactions=[dict(**self.producer(), topics=self.topics(partitions=[0]))],
            v3AndBelowTransactionalId=self.name(),
            v3AndBelowProducerId=UNKNOWN_PRODUCER,
            v3AndBelowTopics=self.topics(partitions=[0]),
        )

    def AddOffsetsToTxn(self):
        return dict(**self.producer(), groupId=self.name())

    EndTxn = producer

    def TxnOffsetCommit(self):
        return dict(**self.AddOffsetsToTxn(), topics=self.topics(by_id=True, partitions=[{}]))

    def WriteTxnMarkers(self):
        return dict(markers=[dict(producerId=UNKNOWN_PRODUCER, topics=self.topics(partitionIndexes=[5]))])

    def DescribeTransactions(self):
        return dict(transactionalIds=self.names())

    # ACLs, quotas and users. Only the ACLs of User:carol change, who never logs in.

    def DescribeAcls(self):
        return self.acl_filter([None, None, *PRINCIPALS[5:]])

    def CreateAcls(self):
        mistakes = [
            dict(resourceName=""),
            dict(resourceType=CLUSTER, resourceName="other"),
            dict(principal="carol"),
            *({"host": host} for host in ["", "10.0.0.0/33", "10.0.0/8", "::1/129"]),
            *({name: code} for name in Acl._fields if name.endswith(("Type", "operation")) for code in (ANY, 99)),
        ]
        acls = [random_acl(self.rng)._replace(principal="User:carol") for _ in range(self.rng.randint(1, 3))]
        acls = [acl._replace(**self.rng.choice(mistakes)) if self.sometimes() else acl for acl in acls]
        return dict(creations=[acl._asdict() for acl in acls])

    def DeleteAcls(self):
        return dict(filters=[self.acl_filter(["User:carol"]) for _ in range(self.rng.randint(1, 2))])

    def DescribeUserScramCredentials(self):
        return dict(users=[dict(name="carol")] * self.flip())  # Kafka never responds if it denies a null list

    def AlterUserScramCredentials(self):
        return dict(deletions=[dict(name="carol", mechanism=1)])

    # The cluster.

    def DescribeCluster(self):
        return dict(includeClusterAuthorizedOperations=self.flip(), endpointType=self.rng.choice([1, 2]))

    def DescribeLogDirs(self):
        return dict(topics=self.topics("topic", partitions=[0]))

    def AlterReplicaLogDirs(self):
        return dict(dirs=[dict(path="/nowhere", topics=self.topics(partitions=[0]))])

    def ElectLeaders(self):
        return dict(topicPartitions=self.topics("topic", partitions=[0]))

    def AlterPartitionReassignments(self):
        return dict(topics=self.topics(partitions=[{}]))

    def AlterClientQuotas(self):
        entity = [dict(entityType="user", entityName=self.name())]
        return dict(entries=[dict(entity=entity, ops=[dict(key="request_percentage", value=1)])], validateOnly=True)

    def UpdateFeatures(self):
        return dict(featureUpdates=[dict(feature="no.such.feature", maxVersionLevel=1)])

    def DescribeQuorum(self):
        return dict(topics=[dict(topicName="__cluster_metadata", partitions=[{}])])

    def Vote(self):
        return dict(clusterId="another")

    BeginQuorumEpoch = EndQuorumEpoch = FetchSnapshot = BrokerRegistration = Vote
    AddRaftVoter = RemoveRaftVoter = UpdateRaftVoter = Vote

    def BrokerHeartbeat(self):
        return dict(brokerId=UNKNOWN_NODE)

    UnregisterBroker = AlterPartition = AllocateProducerIds = AssignReplicasToDirs = BrokerHeartbeat

    def UnregisterController(self):
        return dict(controllerId=UNKNOWN_NODE)

    ControllerRegistration = UnregisterController

    def Envelope(self):
        """Forwards CreateTopics v7 for any user and address."""
        address = bytes(map(int, self.rng.choice(SOURCES).split(".")))
        return envelope("CreateTopics", 7, self.CreateTopics(), self.rng.choice(USERS), address)

    def ListGroups(self):
        return {}

    ListTransactions = ListPartitionReassignments = DescribeClientQuotas = ListGroups


# These need no permission.
OPEN = {"ApiVersions", "SaslHandshake", "SaslAuthenticate"}
