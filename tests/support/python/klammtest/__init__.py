"""Shared support for the Python tests and benchmarks. It needs only the standard library.

broker.py and kafka.py start klamm-broker and Apache Kafka through the interface in cluster.py:

    with KlammCluster(nodes=3) as cluster:
        cluster.start()
"""

import importlib


def __getattr__(name):
    """Imports a launcher on first use, because `python3 -m klammtest.kafka` warns if its module is already loaded."""
    modules = {"KlammCluster": ".broker", "KafkaCluster": ".kafka"}
    if name not in modules:
        raise AttributeError(name)
    return getattr(importlib.import_module(modules[name], __name__), name)
