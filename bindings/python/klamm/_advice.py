"""Python's advice for configuration keys. The library's own messages must suit all languages."""

import re

from .errors import ConfigError

_PARTITIONER = "pass a function as partitioner="
_TRACING = "use klamm.otel for tracing"
_TOKENS = "a token callback is passed as oauth_bearer_token_callback="
_LOGGER = "that is the logger 'klamm'"
BY_KEY = {
    "key.serializer": "pass a function as key_serializer=",
    "value.serializer": "pass a function as value_serializer=",
    "key.deserializer": "pass a function as key_deserializer=",
    "value.deserializer": "pass a function as value_deserializer=",
    "serializer.class": "pass functions as key_serializer= and value_serializer=",
    "partitioner.class": _PARTITIONER,
    "partitioner_cb": _PARTITIONER,
    "topic.partitioner_cb": _PARTITIONER,
    "interceptor.classes": _TRACING,
    "plugin.library.paths": _TRACING,
    "oauthbearer_token_refresh_cb": _TOKENS,
    "sasl.oauthbearer.jwt.retriever.class": _TOKENS,
    "sasl.oauthbearer.metadata.authentication.type": _TOKENS,
    "sasl.oauthbearer.token.endpoint.url": _TOKENS,
    "delivery.report.only.error": "that is on_delivery",
    "enable.partition.eof": "call current_lag()",
    "producer.type": "call send_and_wait()",
    "debug": _LOGGER,
    "log_level": _LOGGER,
    "log.queue": _LOGGER,
    "log.thread.name": _LOGGER,
    "log.connection.close": _LOGGER,
}


def add_to_error(error: ConfigError) -> None:
    """Adds a note for each key that the error names."""
    words = re.split(r"[\s=:;,]", str(error))
    for advice in sorted({BY_KEY[word] for word in words if word in BY_KEY}):
        error.add_note(f"in Python, {advice}")


def for_warning(line: str) -> str:
    """Returns the text to append to a warning about an ignored key, and "" for other lines."""
    ignored = re.search(r"key (\S+) is ignored", line)
    if ignored and ignored[1] in BY_KEY:
        return f"; in Python, {BY_KEY[ignored[1]]}"
    return ""
