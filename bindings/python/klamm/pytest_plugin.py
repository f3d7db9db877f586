"""The pytest fixture `kafka`, which gives each test its own klamm.testing.Cluster.

The marker @pytest.mark.kafka(nodes=3) takes the arguments of Cluster. The markers of a test, its class and its module
are merged, and the closest wins. A fixture of your own that is named `kafka` takes precedence over this one.
"""

import contextlib
import inspect
from collections.abc import Generator, Iterator
from typing import Any

import pytest

from . import Admin, errors
from ._pytest_explore import Exploration
from .testing import Cluster, Kit

__all__: list[str] = []

_CLUSTER = pytest.StashKey[Cluster]()
_EXPLORATION = pytest.StashKey[Exploration]()
_TIMER = pytest.StashKey[object]()
_REPORT = "kafka exploration"  # a property of the test, which pytest-xdist and --junitxml carry


class _ExistingCluster(Kit):
    """The cluster of --klamm-bootstrap."""

    def __init__(self, servers: str) -> None:
        super().__init__({"bootstrap.servers": servers})
        self.created: set[str] = set()

    def create_topic(self, topic: str, *arguments: Any, **options: Any) -> None:
        super().create_topic(topic, *arguments, **options)
        self.created.add(topic)

    def run_scenario(self, commands: str) -> str:
        pytest.skip("fault commands do not work with --klamm-bootstrap")

    def run(self, *arguments: object, **options: object) -> str:
        pytest.skip("run() does not work with --klamm-bootstrap")


def _has_kafka_fixture(plugin: object) -> bool:
    fixture_type = type(vars(_Fixtures)["kafka"])
    for name, member in getattr(plugin, "__dict__", {}).items():
        if type(member) is fixture_type:
            fixture = getattr(member, "_pytestfixturefunction", member)  # before pytest 8.4, it is a marked function
            if (getattr(fixture, "name", None) or name) == "kafka":
                return True
    return False


def pytest_addoption(parser: pytest.Parser, pluginmanager: pytest.PytestPluginManager) -> None:
    # pytest loads this plugin for every suite in the environment, so it must not take the name from another plugin.
    if not any(map(_has_kafka_fixture, pluginmanager.get_plugins())):  # those that load later override ours
        pluginmanager.register(_Fixtures())
    parser.getgroup("klamm").addoption(
        "--klamm-bootstrap",
        metavar="HOST:PORT,...",
        help="use this cluster for the kafka fixture, and skip the tests that need faults or broker settings",
    )
    parser.getgroup("klamm").addoption(
        "--klamm-replay", metavar="FAULT", help="in tests with kafka(explore=True), try only this fault, or none"
    )


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "kafka(nodes=1, config=None, users=None, acls=False, tls=False, registry=False, shortcuts=True, "
        "explore=False): options for the kafka fixture",
    )


def _marked_options(item: pytest.Item) -> dict[str, Any]:
    options: dict[str, Any] = {}
    for marker in item.iter_markers("kafka"):  # the closest comes first
        keywords = {name: value for name, value in marker.kwargs.items() if name != "explore"}
        signature = inspect.signature(Cluster)
        try:
            options = signature.bind(*marker.args, **keywords).arguments | options
        except TypeError as error:
            names = ", ".join(signature.parameters)
            raise TypeError(f"pytest.mark.kafka: {error}. It takes {names} and explore") from None
    return options


def _warn_of_unused_marker(item: pytest.Item) -> None:
    """A suite may have its own marker of this name, so only a test with one of our clusters gets the warning."""
    if _CLUSTER in item.stash or not any(marker.args or marker.kwargs for marker in item.iter_markers("kafka")):
        return
    for name, value in getattr(item, "funcargs", {}).items():
        if isinstance(value, Cluster):
            advice = "Pass its arguments to Cluster(), unless that fixture reads them itself."
            item.warn(pytest.PytestWarning(f"pytest.mark.kafka does not affect the fixture {name}. {advice}"))


def _marked_explore(item: pytest.Item) -> object:
    values = (marker.kwargs["explore"] for marker in item.iter_markers("kafka") if "explore" in marker.kwargs)
    return False if item.config.getoption("klamm_bootstrap") else next(values, False)


class _Fixtures:
    @pytest.fixture
    def kafka(self, request: pytest.FixtureRequest) -> Iterator[Kit]:
        """A new klamm.testing.Cluster. Pass its arguments with a marker: @pytest.mark.kafka(nodes=3)."""
        options = _marked_options(request.node)
        if servers := request.config.getoption("klamm_bootstrap"):
            yield from _use_existing(servers, **options)
        else:
            with Cluster(**options) as cluster:
                request.node.stash[_CLUSTER] = cluster
                yield cluster


def _use_existing(servers: str, nodes: int = 1, shortcuts: bool = True, **settings: object) -> Iterator[Kit]:
    """`shortcuts=False` does not skip the test, because Apache Kafka has no shortcuts."""
    if any(settings.values()):
        pytest.skip(f"cannot apply {', '.join(settings)} with --klamm-bootstrap")
    kit = _ExistingCluster(servers)
    with Admin(kit.client_config()) as admin:
        if (count := len(admin.describe_cluster().nodes)) < nodes:
            pytest.skip(f"the test needs {nodes} nodes, but {servers} has {count}")
        yield kit
        for topic in kit.created:
            with contextlib.suppress(errors.UnknownTopicOrPartitionError):  # the test has deleted it
                admin.delete_topics([topic])


@pytest.hookimpl(hookwrapper=True, trylast=True)  # the old form also works with pytest 7
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, Any, None]:
    with pytest.MonkeyPatch.context() as patch:
        if (explore := _marked_explore(item)) is not False and not item.config.getoption("setuponly", False):
            item.stash.setdefault(_EXPLORATION, Exploration(item, item.stash.get(_TIMER, None))).explore(explore)
            patch.setenv("KLAMM_FAULT", "none")
        yield


@pytest.hookimpl(hookwrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, Any, None]:
    _warn_of_unused_marker(item)
    run = item.stash[_EXPLORATION].run if _EXPLORATION in item.stash and _CLUSTER in item.stash else None
    with run.body(item.stash[_CLUSTER]) if run else contextlib.nullcontext():
        yield


@pytest.hookimpl(specname="pytest_runtest_call", tryfirst=True)
def pytest_runtest_call_after_exploring(item: pytest.Item) -> None:
    if not (exploration := item.stash.get(_EXPLORATION, None)):
        return
    if _CLUSTER not in item.stash:
        pytest.fail("kafka(explore=...) needs Klamm's fixture kafka as an argument, not one of your own", pytrace=False)
    if not exploration.passed:
        del item.stash[_CLUSTER]  # its log has nothing to do with the findings
        pytest.fail(exploration.text, pytrace=False)
    if exploration.text:
        item.user_properties.append((_REPORT, exploration.text))


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_timeout_set_timer(item: pytest.Item, settings: object) -> None:
    item.stash[_TIMER] = settings


def _is_report(entry: object) -> bool:
    return isinstance(entry, (tuple, list)) and len(entry) == 2 and entry[0] == _REPORT


def pytest_terminal_summary(terminalreporter: Any) -> None:
    passed = terminalreporter.stats.get("passed", [])
    reports = [report for report in passed if "kafka" in getattr(report, "keywords", ())]
    texts = [(report.nodeid, entry[1]) for report in reports for entry in report.user_properties if _is_report(entry)]
    if texts:
        terminalreporter.section("Kafka exploration")
    for test, text in texts:
        terminalreporter.line("\n  ".join([test, *text.splitlines()]))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
    report = (yield).get_result()
    if _EXPLORATION in item.stash and (run := item.stash[_EXPLORATION].run):
        run.add(item, call)
    if _CLUSTER not in item.stash:
        return
    if report.failed:
        report.sections.append(("Captured Kafka log", item.stash[_CLUSTER].logs()))
    if report.when == "teardown":
        del item.stash[_CLUSTER]
