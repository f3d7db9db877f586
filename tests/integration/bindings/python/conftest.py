import asyncio
import inspect

import pytest

import klamm

pytest_plugins = ["klamm.pytest_plugin"]


def pytest_pyfunc_call(pyfuncitem):
    """Runs the tests that are coroutines."""
    test = pyfuncitem.obj
    if not inspect.iscoroutinefunction(test):
        return None
    asyncio.run(asyncio.wait_for(test(*map(pyfuncitem.funcargs.get, inspect.signature(test).parameters)), 120))
    return True


@pytest.fixture
def member(kafka):
    """The settings of a member of group g. Topic t has the ten records "0" to "9"."""
    kafka.create_topic("t")
    kafka.produce("t", map(str, range(10)))
    return kafka.client_config() | {"group.id": "g", "auto.offset.reset": "earliest"}


@pytest.fixture
def committed(member):
    """A function that returns group g's offset for topic t."""
    with klamm.Consumer(member) as consumer:
        yield lambda: consumer.committed([("t", 0)])["t", 0].offset
