"""The pytest fixture `kafka`, which gives each test its own klamm.testing.Cluster.

pytest loads this plugin for every suite in the environment, so it must not take any name away from them.
"""
import contextlib
import inspect
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from . import Admin, errors
from .testing import Cluster, Kit

_CLUSTER = pytest.StashKey[Cluster]()


class _Existing(Kit):
    """The cluster of --klamm-bootstrap."""

    def __init__(self, servers: str) -> None:
        super().__init__({"bootstrap.servers": servers})
        self.created: set[str] = set()

    def create_topic(self, topic: str, *arguments: Any, **options: Any) -> None:
        super().create_topic(topic, *arguments, **options)
        self.created.add(topic)

    def run_scenario(self, commands: str) -> str:
        pytest.skip("fault commands do not work with --klamm-bootstrap")


def _has_kafka_fixture(plugin: object) -> bool:
    fixture_type = type(vars(_Fixtures)["kafka"])
    for name, member in getattr(plugin, "__dict__", {}).items():
        if type(member) is fixture_type:
            fixture = getattr(member, "_pytestfixturefunction", member)  # before pytest 8.4, it is a marked function
            if (getattr(fixture, "name", None) or name) == "kafka":
                return True
    return False


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    if not any(map(_has_kafka_fixture, pluginmanager.get_plugins())):  # those that load later override ours
        pluginmanager.register(_Fixtures())
    parser.getgroup("klamm").addoption(
        "--klamm-bootstrap",
        metavar="HOST:PORT,...",
        help="use this cluster for the kafka fixture, and skip the tests that need faults or broker settings",
    )


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "kafka(nodes=1, config=None, users=None, acls=False, tls=False, registry=False): options for the kafka fixture",
    )


class _Fixtures:
    @pytest.fixture
    def kafka(self, request: pytest.FixtureRequest) -> Iterator[Kit]:
        """A new klamm.testing.Cluster. Pass its arguments with a marker: @pytest.mark.kafka(nodes=3)."""
        options: dict[str, Any] = {}
        for marker in request.node.iter_markers("kafka"):  # the closest comes first
            options = inspect.signature(Cluster).bind(*marker.args, **marker.kwargs).arguments | options
        if servers := request.config.getoption("klamm_bootstrap"):
            yield from _use_existing(servers, **options)
        else:
            with Cluster(**options) as cluster:
                request.node.stash[_CLUSTER] = cluster
                yield cluster


def _use_existing(servers: str, nodes: int = 1, **settings: object) -> Iterator[Kit]:
    if any(settings.values()):
        pytest.skip(f"cannot apply {', '.join(settings)} with --klamm-bootstrap")
    kit = _Existing(servers)
    with Admin(kit.client_config()) as admin:
        if (count := len(admin.describe_cluster().nodes)) < nodes:
            pytest.skip(f"the test needs {nodes} nodes, but {servers} has {count}")
        yield kit
        for topic in kit.created:
            with contextlib.suppress(errors.UnknownTopicOrPartitionError):  # the test has deleted it
                admin.delete_topics([topic])


@pytest.hookimpl(hookwrapper=True)  # the old form also works with pytest 7
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report = (yield).get_result()
    if _CLUSTER not in item.stash:
        return
    if report.failed:
        report.sections.append(("Captured Kafka log", item.stash[_CLUSTER].logs()))
    if report.when == "teardown":
        del item.stash[_CLUSTER]
