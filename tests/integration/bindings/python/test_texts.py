"""What users read: the docstrings, and the library's messages."""

import builtins
import inspect
import re

import pytest
from klammtest.run import ROOT

import klamm
from klamm import _advice, errors

CLIENTS = [
    getattr(module, name)
    for module in (klamm, klamm.aio)
    for name in module.__all__
    if name.endswith(("Admin", "Consumer", "Producer"))
]
TOKENS = r"""//.*|/\*[\s\S]*?\*/|'(?:\\.|[^'\\])'|((?:"(?:\\.|[^"\\\n])*"\s*)+)"""
CXX_NAME = r"\w*::[a-zA-Z]\w*|\b[a-z]+[A-Z]\w*|\b[A-Z]\w+(?:Options|Pattern|Listener)\b|\bklamm_\w+|template argument"
# Options of sasl.jaas.config, which all languages share.
JAAS = r"aws\w+|unsecuredLogin\w*|client(Id|Secret)|serviceName|keyTab|use(KeyTab|TicketCache)|storeKey"
# Messages that only a program in C or C++ can cause.
UNREACHABLE = (
    r"std::exception|an interceptor's|klamm_oauth_bearer_token_set|a SubscriptionPattern requires"
    r"|enforceRebalance|nodeId|updateFeatures|upgradeType|klamm_consumer_assign"
)


def methods_of(client):
    return {name: method for name, method in inspect.getmembers(client, callable) if name[0] != "_"}


def gaps_in_docstring(method):
    text = " ".join((method.__doc__ or "").split())
    needed = {"Java's counterpart": r"Java|Confluent", "errors": r"[Rr]aises .*Error|[Nn]ever raises|[Rr]aises nothing"}
    if "timeout" in inspect.signature(method).parameters:
        needed["the unit of timeout"] = r"\bseconds"
    yield from (what for what, pattern in needed.items() if not re.search(pattern, text))
    for name in re.findall(r"(?<![\w.])[A-Z]\w+Error\b", text):
        if not any(hasattr(module, name) for module in (errors, builtins)) and name != "CancelledError":
            yield f"{name} does not exist"


@pytest.mark.parametrize("client", CLIENTS, ids=lambda client: f"{client.__module__}.{client.__name__}")
def test_each_docstring_gives_units_errors_and_the_java_counterpart(client):
    gaps = [f"{name}: {gap}" for name, method in methods_of(client).items() for gap in gaps_in_docstring(method)]
    assert not gaps, "\n".join(gaps)


def library_strings():
    """Returns the string literals of the code in the C library."""
    for path in [
        *ROOT.glob("libclient/src/**/*"),
        *ROOT.glob("bindings/c/src/*"),
        *ROOT.glob("libclient/**/errors.def"),
    ]:
        if path.suffix in (".cc", ".h", ".def") and not {"avro", "serdes"} & set(path.relative_to(ROOT).parts):
            for literal in filter(None, re.findall(TOKENS, path.read_text())):
                yield re.sub(r'"\s+"', "", literal.strip())[1:-1].replace(r"\n", " ")


def test_the_librarys_messages_name_only_what_python_has():
    methods = [pair for client in CLIENTS for pair in [("", client), *methods_of(client).items()]]
    known = {word for name, method in methods for word in (name, *inspect.signature(method).parameters)}
    wrong = []
    for text in {text for text in library_strings() if not re.search(UNREACHABLE, text)}:
        names = [name for name in re.findall(CXX_NAME, text) if not re.fullmatch(JAAS, name)]
        if not re.search(r" |\(\)", text):  # a single word may be a part of a message, or a key of some protocol
            names = [name for name in names if re.sub("(?=[A-Z])", "_", name).lower() in known]
        names += [name for name in re.findall(r"(\w+)\(\)", text) if name not in known]
        wrong += [f"{name} in: {text}" for name in names]
    for text in _advice.BY_KEY.values():
        wrong += [f"{name} in: {text}" for name in re.findall(r"\w+_\w+|\w+(?=[=(])", text) if name not in known]
    assert not wrong, "use words that suit all languages, or update UNREACHABLE:\n" + "\n".join(sorted(wrong))


def test_errors_and_log_lines_are_rewritten_but_not_the_users_words(caplog):
    nowhere = {"bootstrap.servers": "127.0.0.1:1"}
    with pytest.raises(errors.ConfigError, match="=shop.listTopics names a Java class; ") as refused:
        klamm.Producer(nowhere | {"value.serializer": "shop.listTopics"})
    assert refused.value.__notes__ == ["in Python, pass a function as value_serializer="]
    with klamm.Admin(nowhere | {"debug": "all", "myKey()": 1}):
        assert "the logger 'klamm'" in caplog.text and "myKey()" in caplog.text


@pytest.mark.parametrize("key", _advice.BY_KEY)
def test_the_advice_for_a_key_reaches_the_user(key, caplog):
    config = {"bootstrap.servers": "127.0.0.1:1", key: "shop.Custom"}
    if key.startswith("sasl."):
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
        config = login | {"sasl.oauthbearer.token.endpoint.url": "https://127.0.0.1:1"} | config
    client = klamm.Consumer if key.endswith("deserializer") else klamm.Producer
    try:
        client(config).close()
    except errors.ConfigError as error:
        assert f"in Python, {_advice.BY_KEY[key]}" in error.__notes__
    else:
        assert f"in Python, {_advice.BY_KEY[key]}" in caplog.text
