"""Clusters that compact without delay, and a way to wait for their cleaners."""

from klammtest.run import wait_until
from klammtest.transactional import formatted_cluster

ROLL_MS = 100
TIMEOUT = 120  # seconds
SETTINGS = f"""log.roll.ms={ROLL_MS}
log.cleaner.backoff.ms=100
log.cleaner.min.cleanable.ratio=0
"""


def eager_cluster(kind, nodes=1, version=2, settings=""):
    """Returns a cluster on which every log rolls after ROLL_MS, and every rolled segment is worth cleaning."""
    return formatted_cluster(kind, nodes, version, SETTINGS + settings)


def rolled_offsets(cluster, topics):
    """Returns {(node, partition): the offset at which the replica's active segment begins}."""
    replicas = [(node, f"{topic}-0") for node in cluster.nodes for topic in topics]
    return {replica: cluster.active_base_offset(*replica) for replica in replicas}


def await_cleaned(cluster, offsets):
    """Waits until each replica is compacted up to its entry in `offsets`, a result of rolled_offsets()."""

    def dirty():
        cleaned = {replica: cluster.cleaned_offset(*replica) for replica in offsets}
        return {replica: (cleaned[replica], end) for replica, end in offsets.items() if cleaned[replica] < end}

    assert all(offsets.values()), f"a log has never rolled: {offsets}"
    wait_until(lambda: not dirty(), "the logs are cleaned", TIMEOUT, lambda: f"{dirty()}\n{cluster.log_tails()}")
