#!/usr/bin/env python3
"""Sends the same random requests to klamm-broker and to Apache Kafka, under random ACLs, and compares the responses.

A run is one request of any served API and version, by any user, from any address, on a broker or on a controller.
Every ten runs share their ACLs. Klamm's broker is a process of its own, so it forwards requests in envelopes.
"""

import collections
import contextlib
import random
import sys

from klammtest import kafka, stress
from klammtest.messages import NO_ID, parse_response
from klammtest.wire import ProtocolError

from acl_cluster import DENIALS, TOPIC_DENIED, KafkaWithAcls, KlammWithAcls, errors_in
from acl_requests import OPEN, SOURCES, Requests, random_acl, restore

RUNS_PER_ROUND = 10
# These identify an entry of a list.
KEYS = """name topic topicName topicId groupId key transactionalId index partition partitionIndex partitionId
    resourceType resourceName patternType principal host operation permissionType user""".split()
# These are compared: all that a permission decides or hides.
VALUES = """errorCode partitionErrorCode topicConfigErrorCode authorizedOperations topicAuthorizedOperations
    clusterAuthorizedOperations isInternal numPartitions committedOffset configs records
    acknowledgeErrorCode startOffset""".split()
# These describe the nodes, which differ.
SKIPPED = """brokers nodes nodeEndpoints currentLeader currentVoters observers activeProducers""".split()
# Once these are permitted, the response depends on the nodes or on their mistakes. Only denials are compared.
COARSE = """Vote BeginQuorumEpoch EndQuorumEpoch FetchSnapshot BrokerRegistration BrokerHeartbeat AlterPartition
    AllocateProducerIds ControllerRegistration AssignReplicasToDirs
    AddRaftVoter RemoveRaftVoter UpdateRaftVoter""".split()


def facts(value, names, path=()):
    """Flattens a response into a set of tuples, which ignores its order. `names` translates topic ids."""
    if isinstance(value, list):
        return set().union(*(facts(item, names, path) for item in value))
    if not isinstance(value, dict):
        return set()
    shown = {**value, "host": None} if "port" in value else value
    path += tuple(names.get(shown[key], shown[key]) for key in KEYS if key in shown)
    found = {path}
    for name, item in value.items():
        if name in VALUES:
            found.add((*path, name, item if isinstance(item, int) else bool(item)))
        elif name not in SKIPPED:
            found |= facts(item, names, path)
    return found


def outcome(cluster, seed, user, source, role, name, version):
    request = getattr(Requests(random.Random(seed), version, cluster), name)()
    names = {NO_ID: "no id", **{topic_id: f"id of {topic}" for topic, topic_id in cluster.ids.items()}}
    try:
        response = cluster.user(user, role, source).call(name, version, **request)
    except (ProtocolError, TimeoutError) as error:
        cluster.disconnect()
        return request, {("no response", str(error))}, False
    restore(cluster, name, response)
    if name == "Envelope" and response["responseData"]:
        name, response = "CreateTopics", parse_response("CreateTopics", 7, response["responseData"])
    for topic in response["topics"] if name == "CreateTopics" else []:
        topic.pop("topicId", None)  # random
    for topic in response["responses"] if name == "AlterShareGroupOffsets" else []:
        if isinstance(cluster, KafkaWithAcls) and TOPIC_DENIED in errors_in(topic):
            topic["topicId"] = NO_ID  # see docs/deviations.md
    is_denied = bool(set(errors_in(response)) & set(DENIALS))
    if name in COARSE or (name, role) == ("Fetch", "controller"):
        return request, {("denied", is_denied)}, is_denied
    return request, facts(response, names), is_denied


class Comparison(contextlib.ExitStack):
    """Starts both clusters. `counts` holds how often each API was denied, and how often not."""

    def __init__(self, allow_everyone):
        super().__init__()
        self.settings = f"allow.everyone.if.no.acl.found={allow_everyone}\ngroup.coordinator.append.linger.ms=0"
        self.counts = collections.Counter()

    def start(self):
        self.ours = self.enter_context(KlammWithAcls(settings=self.settings, separate=True)).start().populate()
        self.theirs = self.enter_context(KafkaWithAcls(settings=self.settings)).start().populate()
        self.apis = [
            (role, name, versions)
            for role in ["broker", "controller"]
            for name, versions in self.ours.user("root", role).served().items()
            if name not in OPEN
        ]
        return self

    def run(self, first_seed, runs):
        """Returns a description of each difference."""
        differences = []
        for seed in range(first_seed, first_seed + runs):
            if seed == first_seed or seed % RUNS_PER_ROUND == 0:
                rng = random.Random(f"acls {seed // RUNS_PER_ROUND}")
                acls = [random_acl(rng) for _ in range(rng.choice([3, 15, 30, 45, 60]))]
                acls += [random_acl(rng)._replace(principal="User:carol") for _ in range(5)]
                self.ours.set_acls(*acls)
                self.theirs.set_acls(*acls)
            differences += self.run_one(seed, acls)
        return differences

    def run_one(self, seed, acls):
        rng = random.Random(f"client {seed}")
        role, name, versions = self.apis[seed * 1009 % len(self.apis)]  # a prime, so that every API has its turn
        client = rng.choice(["alice"] * 7 + ["bob", "bob", "root"]), rng.choice(SOURCES), role
        version = rng.choice(versions)
        request, ours, is_denied = outcome(self.ours, seed, *client, name, version)
        _, theirs, _ = outcome(self.theirs, seed, *client, name, version)
        if name in ("CreateAcls", "DeleteAcls"):
            for cluster in (self.ours, self.theirs):
                cluster.await_acls(self.ours.acls("controller"))
        self.counts[name, is_denied] += 1
        if ours == theirs:
            return []
        return [
            f"seed {seed}: {name} v{version} by {client}\n  request: {request}\n"
            f"  only Klamm: {sorted(ours - theirs, key=str)}\n  only Kafka: {sorted(theirs - ours, key=str)}\n"
            f"  ACLs: {[tuple(acl) for acl in acls]}"
        ]


def main():
    parser = stress.argument_parser("system.security.compare_acls", __doc__, runs=5000, jobs=1, kafka=False)
    parser.add_argument(
        "--allow-everyone", choices=["false", "true"], help="allow.everyone.if.no.acl.found (half of the runs each)"
    )
    options = parser.parse_args()
    if options.jobs != 1:
        parser.error("--jobs must be 1, because the runs share two clusters")
    kafka.need_java()
    settings = [options.allow_everyone] if options.allow_everyone else ["false", "true"][: options.runs]
    failed = False
    for number, setting in enumerate(settings):
        first, end = (options.seed + options.runs * part // len(settings) for part in (number, number + 1))
        with Comparison(setting) as comparison:
            differences = comparison.start().run(first, end - first)
        denied = sum(count for (_, is_denied), count in comparison.counts.items() if is_denied)
        apis = len({name for name, _ in comparison.counts})
        print(*differences, sep="\n", end="\n" * bool(differences))
        print(
            f"allow.everyone.if.no.acl.found={setting}: {end - first} requests of {apis} APIs, "
            f"{denied} with a denial, {len(differences)} differences"
        )
        if differences:
            print(
                stress.repeat_hint(
                    "system.security.compare_acls", differences[0].split()[1][:-1], False, "--allow-everyone", setting
                )
            )
        failed |= bool(differences)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
