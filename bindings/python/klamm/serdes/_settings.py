"""The configuration keys. They are a subset of the C++ library's, in docs/config/serdes.md."""

import difflib
import re
from typing import Any

from .. import _arguments
from .._client import setting
from .._types import Config
from ..errors import ConfigError

Settings = dict[str, Any]
PREFIX = "schema.registry."
TLS = PREFIX + "ssl."

_POSITIVE, _COUNT, _OPTIONAL = (range(least, 1 << 31) for least in (1, 0, -1))
_FLAG = {"true": True, "false": False}
_TEXT = ("", None)
_STRATEGIES = {"topic": "{topic}-{role}", "record": "{name}", "topic_record": "{topic}-{name}"}
_STRATEGIES |= {name.title().replace("_", "") + "NameStrategy": form for name, form in _STRATEGIES.items()}
_USES_HEADER = {"prefix": False, "header": True, "PrefixSchemaIdSerializer": False, "HeaderSchemaIdSerializer": True}


def _words(*words: str) -> dict[str, str]:
    return {word: word for word in words}


# Each key has its default and its allowed values.
CONNECTION_KEYS: dict[str, tuple[Any, Any]] = {
    "schema.registry.url": _TEXT,
    "schema.registry.timeout.ms": (15_000, _POSITIVE),
    "http.connect.timeout.ms": (60_000, _POSITIVE),
    "http.read.timeout.ms": (60_000, _POSITIVE),
    "max.retries": (3, _COUNT),
    "retries.wait.ms": (250, _COUNT),
    "retries.max.wait.ms": (20_000, _COUNT),
    "max.schemas.per.subject": (1000, _POSITIVE),
    "basic.auth.credentials.source": ("", _words("URL", "USER_INFO")),
    "basic.auth.user.info": _TEXT,
    "bearer.auth.credentials.source": ("", _words("STATIC_TOKEN", "OAUTHBEARER")),
    "bearer.auth.token": _TEXT,
    "bearer.auth.issuer.endpoint.url": _TEXT,
    "bearer.auth.client.id": _TEXT,
    "bearer.auth.client.secret": _TEXT,
    "bearer.auth.scope": _TEXT,
    "bearer.auth.cache.expiry.buffer.seconds": (300, _COUNT),
    "bearer.auth.logical.cluster": _TEXT,
    "bearer.auth.identity.pool.id": _TEXT,
    TLS + "truststore.type": ("PEM", _words("PEM")),
    TLS + "truststore.location": _TEXT,
    TLS + "truststore.certificates": _TEXT,
    TLS + "keystore.type": ("PEM", _words("PEM")),
    TLS + "keystore.location": _TEXT,
    TLS + "key.password": _TEXT,
    TLS + "endpoint.identification.algorithm": ("https", _words("https", "")),
}
SERIALIZER_KEYS: dict[str, tuple[Any, Any]] = {
    "auto.register.schemas": (None, _FLAG),
    "use.latest.version": (False, _FLAG),
    "latest.cache.ttl.sec": (-1, _OPTIONAL),
    "latest.compatibility.strict": (True, _FLAG),
    "use.schema.id": (-1, _OPTIONAL),
    "id.compatibility.strict": (True, _FLAG),
    "normalize.schemas": (False, _FLAG),
    "key.subject.name.strategy": (_STRATEGIES["topic"], _STRATEGIES),
    "value.subject.name.strategy": (_STRATEGIES["topic"], _STRATEGIES),
    "key.schema.id.serializer": (False, _USES_HEADER),
    "value.schema.id.serializer": (False, _USES_HEADER),
    "json.fail.invalid.schema": (False, _FLAG),
}
_FROM_CONFLUENT_KAFKA = {
    "url": "schema.registry.url",
    "timeout": "schema.registry.timeout.ms",
    "cache.capacity": "max.schemas.per.subject",
    "ssl.ca.location": TLS + "truststore.location",
    "ssl.certificate.location": TLS + "keystore.location",
    "ssl.key.location": TLS + "keystore.location",
    "subject.name.strategy": "value.subject.name.strategy",
    "schema.id.serializer": "value.schema.id.serializer",
    "validate": "json.fail.invalid.schema",
}


def _value(key: str, value: object, allowed: range | dict[str, Any] | None) -> Any:
    if callable(value):
        raise TypeError(f"config[{key!r}] cannot be a function")
    text = setting(key, value).strip()
    if allowed is None:
        return text
    if isinstance(allowed, range):
        if re.fullmatch(r"[+-]?\d+", text) and int(text) in allowed:
            return int(text)
        raise ConfigError(f"{key} must be an integer between {allowed[0]} and {allowed[-1]}")
    if text.startswith("io.confluent.kafka.serializers."):
        text = text.rpartition(".")[2]
    for word, meaning in allowed.items():
        if word.lower() == text.lower():
            return meaning
    raise ConfigError(f"{key} must be one of {', '.join(map(repr, allowed))}")


def read_settings(config: Config, owner: str, inherited: Settings | None = None) -> Settings:
    """Returns a value for every key. A serializer inherits its registry's settings."""
    keys = SERIALIZER_KEYS if inherited else CONNECTION_KEYS | SERIALIZER_KEYS
    settings = dict(inherited or {key: default for key, (default, _) in keys.items()})
    given: dict[str, object] = dict(_arguments.pairs("config", config))
    for name, value in given.items():
        key = name if name in keys else _arguments.instance("a key in config", name, str).removeprefix(PREFIX)
        if key not in keys:
            similar = difflib.get_close_matches(_FROM_CONFLUENT_KAFKA.get(key, name), keys, 1, 0.9)
            raise ConfigError(f"{owner} does not support {name}" + "".join(f"; did you mean {s}?" for s in similar))
        settings[key] = _value(key, given.get(PREFIX + key, value), keys[key][1])
    if bool(settings["auto.register.schemas"]) + settings["use.latest.version"] + (settings["use.schema.id"] >= 0) > 1:
        raise ConfigError("use only one of auto.register.schemas=true, use.latest.version=true and use.schema.id")
    if settings["latest.cache.ttl.sec"] == 0:  # the schema would expire before the waiting records could use it
        raise ConfigError("latest.cache.ttl.sec must be 1 or more, or -1 for no limit")
    return settings
