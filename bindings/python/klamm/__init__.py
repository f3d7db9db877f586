"""A native client for Apache Kafka, and a cluster for tests."""
from ._native import version as __version__  # noqa: F401
