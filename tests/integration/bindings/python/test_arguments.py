"""Bad input."""

import contextlib
import copy
import inspect
import logging

import pytest

import klamm
from klamm import _c, errors

T0 = ("t", 0)
NOWHERE = {"bootstrap.servers": "127.0.0.1:1", "max.block.ms": 0, "default.api.timeout.ms": 0, "group.id": "g"}
VALID = {"topic": "t", "topics": ["t"], "value": b"", "partitions": [T0], "offset": 0, "timeout": 0}
VALID |= {"offsets": {T0: 0}, "timestamps": {T0: 0}, "record": klamm.ConsumerRecord(*T0, 0), "callback": None}
ODD = [
    -1,
    2**70,
    float("nan"),
    "",
    "a\0b",
    "\ud800",
    "x" * 70_000,
    b"\xff",
    [None],
    [("a", 1)],
    {1: 2},
    ("t", 2**40),
]
CLIENTS = klamm.Producer, klamm.Consumer, klamm.ShareConsumer
METHODS = [(kind, name) for kind in CLIENTS for name in dir(kind) if name[0] != "_"]


@pytest.mark.parametrize("kind, name", METHODS)
def test_every_argument_is_checked(kind, name):
    with kind(NOWHERE) as client, klamm.Consumer(NOWHERE) as other:
        method = getattr(client, name)
        parameters = inspect.signature(method).parameters
        known = VALID | {
            "partition": 0 if kind is klamm.Producer or name == "read" else T0,
            "group": other.group_metadata(),
        }
        valid = {key: known[key] for key in parameters if key in known}
        for parameter in parameters:
            with pytest.raises(TypeError, match=f"^{parameter} must be"):
                method(**valid | {parameter: object()})
            for value in ODD:
                if (parameter, value) != ("timeout", 2**70):
                    with contextlib.suppress(TypeError, ValueError, klamm.KafkaError):
                        method(**valid | {parameter: value})
        with contextlib.suppress(errors.InvalidTopicError):
            client.close(0)
    for unusable in (client, kind.__new__(kind)):
        with contextlib.suppress(errors.ClosedError, AttributeError):
            getattr(unusable, name)(**valid)


def test_common_mistakes(caplog):
    with pytest.raises(errors.ConfigError, match="acks"):
        klamm.Producer(NOWHERE | {"acks": "most"})
    with pytest.raises(TypeError, match="'linger.ms'"):
        klamm.Producer(NOWHERE | {"linger.ms": None})
    with pytest.raises(TypeError, match="topics must be a list, not str"):
        klamm.Consumer(NOWHERE, "orders")
    with pytest.raises(TypeError, match="as value_serializer="):
        klamm.Producer(NOWHERE | {"value.serializer": str})
    with klamm.Consumer(NOWHERE | {"key.deserializer": "org.apache.kafka.common.serialization.StringDeserializer"}):
        assert "pass key_deserializer=" in caplog.text
    with klamm.Producer(NOWHERE | {"lingr.ms": 5}) as producer:
        assert any(line[:2] == ("klamm", logging.WARNING) and "lingr.ms" in line[2] for line in caplog.record_tuples)
        with pytest.raises(TypeError, match="pickle"):
            copy.copy(producer)


def test_the_exceptions_have_the_codes_of_the_library():
    names = {_c.error_code_name(code).decode(): code for code in [*range(-1100, 200), -1]}
    assert all(name in names and names[kind.name] == kind.code for name, kind in errors._CLASSES.items())
