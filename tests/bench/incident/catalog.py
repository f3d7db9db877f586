"""The incidents. Each is a function that gets a Run whose programs are working."""

import dataclasses
import signal
import time

from .cluster import INTERNAL_TOPICS, SPREAD

GROUP, COPIER = ("member-a", "member-b"), ("copier",)


@dataclasses.dataclass
class Incident:
    name: str
    title: str
    play: callable
    route: str = "DIRECT"  # see IncidentCluster
    readers: tuple = GROUP + COPIER
    rate: int = 100  # records a second
    burst: int = 25  # records that are due together. Single records would keep two cores busy.
    member_pause_ms: int = 0  # after each poll that returns records
    copier_pause_ms: int = 1000
    protocol: str = None  # instead of the option --protocol
    metadata_age_ms: int = None
    is_idempotent: bool = True
    producer_options: dict = dataclasses.field(default_factory=dict)  # further keys of programs.py
    topic_settings: dict = dataclasses.field(default_factory=dict)
    may_repeat: bool = False  # no client can avoid reading records twice


def wait(seconds):
    return lambda run: time.sleep(seconds)


def rolling_restart(run):
    for node in run.cluster.nodes:
        run.cluster.stop(node)
        run.cluster.start(node)
        run.cluster.await_healthy()
        time.sleep(3)


def kill(*nodes, seconds):
    return lambda run: run.cluster.restart(*nodes, pause=seconds)


def freeze(node):
    def play(run):
        run.cluster.signal(node, signal.SIGSTOP)
        time.sleep(40)
        run.cluster.signal(node, signal.SIGCONT)

    return play


def black_hole(run):
    for relay in run.cluster.node_relays:
        relay.forget()
    time.sleep(100)  # a lost session shows late


def idle_forgotten(run):
    time.sleep(12)
    for relay in run.cluster.node_relays:
        relay.forget(idle_seconds=10)
    run.cluster.stop(1)
    run.cluster.start(1)
    time.sleep(60)  # long enough for a session to expire


def resets(run):
    for _ in range(10):
        for relay in run.cluster.node_relays:
            relay.drop_responses()
        time.sleep(0.3)
        for relay in run.cluster.node_relays:
            relay.reset()
        time.sleep(2.7)


def reassign(run):
    rotations = [[(nodes * 2)[shift : shift + 2] for nodes in SPREAD] for shift in (1, 2)]
    for replicas in *rotations, SPREAD:
        run.cluster.reassign(run.topics, replicas)
        run.cluster.reassign(INTERNAL_TOPICS, replicas[:1])
        time.sleep(5)
        run.cluster.await_healthy()
        time.sleep(3)


def add_partitions(run):
    run.cluster.add_partitions([team.topic for team in run.teams], SPREAD[:3])
    time.sleep(25)


def too_few_replicas(run):
    run.cluster.stop(3)
    time.sleep(10)
    run.cluster.start(3)


def quota(run):
    for producer_rate, member_rate, seconds in (3000, 1500, 40), (10**9, 10**9, 0):
        for team in run.teams:
            run.cluster.set_quota(team.client_id("producer"), "producer_byte_rate", producer_rate)
            for member in GROUP:
                run.cluster.set_quota(team.client_id(member), "consumer_byte_rate", member_rate)
        time.sleep(seconds)


def deploy(run):
    for old, new in zip(GROUP, ("member-c", "member-d")):
        run.signal(old, signal.SIGTERM)
        time.sleep(4)
        run.start(new)
        time.sleep(12)


def kill_member(run):
    run.signal("member-b", signal.SIGKILL)


def new_addresses(run):
    run.cluster.kill()
    run.cluster.change_addresses()
    run.cluster.start()


ALL = [
    Incident("none", "Nothing happens", wait(15)),
    Incident(
        "exactly-once",
        "One transaction for each poll, at 200 records/s",
        wait(40),
        readers=COPIER,
        rate=200,
        burst=1,
        copier_pause_ms=0,
    ),
    Incident("slow-sink", "The group needs 1 s after each poll", wait(30), readers=GROUP, member_pause_ms=1000),
    Incident("deploy-eager", "The group is redeployed (eager)", deploy, protocol="eager"),
    Incident("deploy-cooperative", "The group is redeployed (cooperative)", deploy, protocol="cooperative"),
    Incident("deploy-consumer", "The group is redeployed (KIP-848)", deploy, protocol="consumer"),
    Incident("kill-member", "A member of the group crashes", kill_member, may_repeat=True),
    Incident("rolling-restart", "The brokers restart in turn", rolling_restart),
    Incident("reassign", "All partitions move three times", reassign),
    Incident("add-partitions", "The topic gets more partitions", add_partitions, metadata_age_ms=20_000),
    Incident("reauthenticate", "Logins expire every 10 s", wait(35), route="LOGIN"),
    Incident("quota", "Quotas are too small for 40 s", quota),
    Incident("min-isr", "Too few replicas for over 10 s", too_few_replicas, topic_settings={"min.insync.replicas": 3}),
    Incident("kill-leader", "A leader crashes, and is down for 30 s", kill(2, seconds=30)),
    Incident("kill-coordinator", "The coordinator crashes, and is down for 30 s", kill(1, seconds=30)),
    Incident("freeze-leader", "A leader hangs for 40 s", freeze(2)),
    Incident("freeze-coordinator", "The coordinator hangs for 40 s", freeze(1)),
    Incident("outage", "All brokers crash, and are down for 45 s", kill(1, 2, 3, seconds=45)),
    Incident("new-addresses", "All brokers crash, and return at new addresses", new_addresses, route="BALANCER"),
    Incident("resets", "Connections are reset every 3 s", resets, route="RELAYED"),
    Incident("black-hole", "A load balancer forgets all connections", black_hole, route="RELAYED"),
    Incident("idle-forgotten", "A NAT forgets idle connections; a broker restarts", idle_forgotten, route="RELAYED"),
]

# This must store records twice. If it does not, the faults or the checker do not work.
CONTROL = Incident("control", "Resets without idempotence", resets, route="RELAYED", readers=(), is_idempotent=False)
