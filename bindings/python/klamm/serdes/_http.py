"""Sends requests to a registry, with logins, retries and failover, and classifies their failures."""

import base64
import concurrent.futures
import contextlib
import http.client
import json
import random
import socket
import ssl
import threading
import time
import urllib.request
from collections.abc import Callable
from typing import Any, TypeVar
from urllib.parse import quote, unquote, urlsplit

from .._clock import monotonic
from ..errors import ConfigError, KafkaError, RegistryAccessError, RegistryUnavailableError, SerializationError
from ._fork_guard import delaying_forks
from ._settings import TLS, Settings

T = TypeVar("T")
_MAX_RESPONSE = 16 << 20
_MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"
_ISSUER = "bearer.auth.issuer.endpoint.url"
_FINAL_TOKEN_STATUSES = {*range(300, 416), 501, 505} - {408}
_TOKEN_ERROR_FIELDS = ("error", "error_description", "errorCode", "errorSummary")  # RFC 6749's and Okta's
_MALFORMED = (ValueError, LookupError, TypeError, AttributeError, RecursionError)


class SchemaRegistryError(SerializationError):
    """The registry understood a request and refused it, like Java's RestClientException."""

    status: int
    """The HTTP status, such as 409 for an incompatible schema."""
    error_code: int
    """Confluent's error code, such as 40401 for an unknown subject."""


def start_thread(target: Callable[[], None]) -> None:
    try:
        threading.Thread(target=target, name="klamm-registry", daemon=True).start()  # a pool would delay the exit
    except RuntimeError as error:
        raise RegistryUnavailableError(f"cannot ask the schema registry: {error}") from None


def _basic(user_info: str) -> str:
    return "Basic " + base64.b64encode(user_info.encode(errors="surrogateescape")).decode()


def _split_user(url: str, key: str) -> tuple[str, str]:
    """Returns the URL without its user, and "user:password" or an empty string."""
    scheme, _, rest = url.strip().partition("://")
    user, _, rest = rest.rpartition("@")
    with contextlib.suppress(ValueError):
        parts = urlsplit(f"{scheme}://{rest}")
        has_valid_text = rest.isprintable() and (parts.path + parts.query).isascii() and not set(rest) & set(" #")
        if parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and has_valid_text:
            return parts.geturl(), unquote(user if ":" in user or not user else user + ":", errors="surrogateescape")
    raise ConfigError(f"{key} must have the form http://host:port or https://host:port")


def _tls_context(settings: Settings, error_type: type[KafkaError]) -> ssl.SSLContext:
    """Reads the files each time, because certificates are renewed. During a renewal, they may be unusable."""
    store = "truststore"
    try:
        file, text = settings[TLS + "truststore.location"], settings[TLS + "truststore.certificates"]
        context = ssl.create_default_context(cafile=file or None, cadata=text or None)
        store = "keystore"
        if keystore := settings[TLS + "keystore.location"]:
            context.load_cert_chain(keystore, password=settings[TLS + "key.password"])
    except OSError as error:
        raise error_type(f"cannot load {TLS}{store}.* as PEM: {error}") from None
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # it refuses CAs that Kafka's clients accept
    context.check_hostname = bool(settings[TLS + "endpoint.identification.algorithm"])
    return context


def _transport_error(url: str, error: Exception) -> KafkaError:
    is_tls = type(error) is ssl.SSLError and "INTERNAL_ERROR" not in str(error) and "EOF" not in str(error)
    is_lasting = is_tls or isinstance(error, (ssl.SSLCertVerificationError, ConfigError))
    kind = RegistryAccessError if is_lasting else RegistryUnavailableError
    return kind(f"cannot reach {urlsplit(url).netloc}: {str(error)[:200] or 'timed out'}")


def _read_body(response: http.client.HTTPResponse) -> bytes:
    data, length = response.read(_MAX_RESPONSE), response.getheader("Content-Length", "")
    if length.isdecimal() and len(data) < int(length):
        raise ConnectionError("the response is incomplete, or larger than 16 MiB")
    return data


class Connection:
    """Thread-safe without a lock, so also usable after a fork. Requests are rare, so each has its own socket."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._secrets = [settings["bearer.auth.client.secret"]]
        self._uses_oauth = any(settings[f"bearer.auth.{key}"] for key in ("client.id", "client.secret", "scope"))
        if self._uses_oauth or settings[_ISSUER]:
            if not settings["bearer.auth.client.id"] or not settings["bearer.auth.client.secret"]:
                raise ConfigError("OAuth needs bearer.auth.client.id and bearer.auth.client.secret")
            if _split_user(settings[_ISSUER], _ISSUER)[1]:
                raise ConfigError(f"{_ISSUER} must not have a user")
        urls = dict.fromkeys(url.strip() for url in settings["schema.registry.url"].split(","))
        self._servers = [self._server(url) for url in urls if url]
        if not self._servers:
            raise ConfigError("schema.registry.url is not set")
        self._preferred = 0
        self._token = ("", 0.0)  # with the time to renew it
        if any(settings[TLS + key] for key in ("truststore.location", "truststore.certificates", "keystore.location")):
            _tls_context(settings, ConfigError)

    def _server(self, url: str) -> tuple[str, dict[str, str]]:
        settings = self._settings
        url, in_url = _split_user(url, "schema.registry.url")
        user, token = settings["basic.auth.user.info"], settings["bearer.auth.token"]
        logins = {"URL": in_url, "USER_INFO": user, "STATIC_TOKEN": token, "OAUTHBEARER": self._uses_oauth}
        given = [source for source, login in logins.items() if login]
        if len(given) > 1:
            raise ConfigError(f"the schema registry has credentials for {' and '.join(given)}: keep only one")
        if not user:
            given.append("URL")  # Java's default source, which needs no credentials
        for key in ("basic.auth.credentials.source", "bearer.auth.credentials.source"):
            if settings[key] not in ("", *given):
                raise ConfigError(f"{key} is {settings[key]}, but those credentials are not set")
        if user and ":" not in user:
            raise ConfigError("basic.auth.user.info must be user:password")
        if "?" in url:
            raise ConfigError("schema.registry.url must not have a query")
        user = user or in_url
        headers = {
            "Accept": f"{_MEDIA_TYPE}, application/json",
            "Content-Type": _MEDIA_TYPE,
            "Confluent-Accept-Unknown-Properties": "true",
            "Authorization": _basic(user) if user else token and f"Bearer {token}",
            "target-sr-cluster": settings["bearer.auth.logical.cluster"],
            "Confluent-Identity-Pool-Id": settings["bearer.auth.identity.pool.id"],
        }
        if not all(value.isascii() and value.isprintable() for value in headers.values()):
            raise ConfigError("the values of bearer.auth.* must be printable ASCII")
        self._secrets += [user.partition(":")[2], headers["Authorization"].partition(" ")[2]]
        return url.rstrip("/"), {name: value for name, value in headers.items() if value}

    def request(self, path: str, body: object, parse: Callable[[Any], T], deadline: float) -> T:
        """Sends a GET, or a POST if there is a body. `parse` raises if the response is malformed."""
        text = None if body is None else json.dumps(body)
        retries, wait = self._settings["max.retries"], self._settings["retries.wait.ms"]
        while True:
            try:
                return self._request_from_any(path, text, parse, deadline)
            except RegistryUnavailableError:
                wait = min(wait, self._settings["retries.max.wait.ms"])
                pause = wait / 1000 * random.SystemRandom().uniform(0.8, 1)
                if retries == 0 or monotonic() + pause >= deadline:
                    raise
            time.sleep(pause)
            retries, wait = retries - 1, 2 * wait

    def _request_from_any(self, path: str, body: str | None, parse: Callable[[Any], T], deadline: float) -> T:
        failures: list[KafkaError] = []
        first, count = self._preferred, len(self._servers)
        for tried in range(count):
            index = (first + tried) % count
            self._preferred = index
            url, headers = self._servers[index]
            now = monotonic()
            try:  # a silent server must leave time for the others
                status, content = self._request_from(
                    url + path, headers, body, now + (deadline - now) / (count - tried)
                )
                if status // 100 != 2:
                    raise self._refusal(url, status, content, has_schema=body is not None)
                with contextlib.suppress(*_MALFORMED):
                    return parse(content)
                raise RegistryUnavailableError(f"the response from {url} is malformed")
            except (RegistryUnavailableError, RegistryAccessError) as error:
                failures.append(error)
        self._preferred = first
        raise max(failures, key=lambda error: error.retriable)

    def _request_from(self, url: str, headers: dict[str, str], body: str | None, deadline: float) -> tuple[int, Any]:
        if not self._uses_oauth:
            return self._exchange(url, headers, body, deadline)
        token, renew_at = self._token
        if monotonic() >= renew_at:
            token = self._new_token(deadline)
        response = self._exchange(url, headers | {"Authorization": f"Bearer {token}"}, body, deadline)
        if response[0] != 401:
            return response
        return self._exchange(url, headers | {"Authorization": f"Bearer {self._new_token(deadline)}"}, body, deadline)

    def _new_token(self, deadline: float) -> str:
        settings, start = self._settings, monotonic()
        login = _basic(f"{settings['bearer.auth.client.id']}:{settings['bearer.auth.client.secret']}")
        headers = {"Authorization": login, "Content-Type": "application/x-www-form-urlencoded"}
        scope = quote(settings["bearer.auth.scope"], safe="")
        form = "grant_type=client_credentials" + (scope and f"&scope={scope}")
        status, content = self._exchange(settings[_ISSUER], headers | {"Accept": "application/json"}, form, deadline)
        with contextlib.suppress(*_MALFORMED):
            token, expires_in = content.get("access_token") or content["id_token"], str(content.get("expires_in"))
            if status // 100 == 2 and token and token.isascii() and token.isprintable():
                lifetime = float(expires_in) if expires_in.isdecimal() else 3600
                margin = min(lifetime / 2, settings["bearer.auth.cache.expiry.buffer.seconds"])
                self._token = (token, start + lifetime - margin)
                return str(token)
        kind = RegistryAccessError if status in _FINAL_TOKEN_STATUSES else RegistryUnavailableError
        reasons = "".join(self._detail(content, name) for name in _TOKEN_ERROR_FIELDS)
        raise kind(f"{_ISSUER} responded with status {status} and no token{reasons}")

    def _detail(self, content: Any, name: str) -> str:
        text = content.get(name) if isinstance(content, dict) else None
        if not isinstance(text, str) or any(secret and secret in text for secret in (*self._secrets, self._token[0])):
            return ""
        return ": " + "".join(letter if letter.isprintable() else " " for letter in text[:2000])

    def _refusal(self, url: str, status: int, content: Any, has_schema: bool) -> KafkaError:
        text = f"{url} responded with status {status}{self._detail(content, 'message')}"
        code = content.get("error_code") if isinstance(content, dict) else None
        if status < 300 or status >= 500 or status in (408, 429):
            return RegistryUnavailableError(text)
        if status in (401, 403):
            return RegistryAccessError(f"{text}; check basic.auth.user.info or the bearer.auth.* keys")
        if status == 413 and has_schema:  # a proxy sends no error code
            text, code = f"{text}; the schema is too large for the registry or its proxy", code or status
        if status < 400 or type(code) is not int or code == 0 or (status == 404 and code // 100 != 404):
            return RegistryAccessError(f"{text}; check schema.registry.url")
        error = SchemaRegistryError(text)
        error.status, error.error_code = status, code
        return error

    def _client(self, url: str, timeout: float) -> http.client.HTTPConnection:
        scheme, address = urlsplit(url)[:2]
        if scheme == "http":
            return http.client.HTTPConnection(address, timeout=timeout)
        tls = _tls_context(self._settings, RegistryUnavailableError)
        proxy = urllib.request.getproxies_environment().get("https")
        if not proxy or urllib.request.proxy_bypass(address):
            return http.client.HTTPSConnection(address, timeout=timeout, context=tls)
        proxy, user = _split_user(proxy if "://" in proxy else f"http://{proxy}", "https_proxy")
        via = urlsplit(proxy)
        if via.scheme != "http":
            raise ConfigError("https_proxy must start with http://")
        client = http.client.HTTPSConnection(via.hostname or "", via.port or 80, timeout=timeout, context=tls)
        client.set_tunnel(address, headers={"Proxy-Authorization": _basic(user)} if user else None)
        return client

    def _exchange(self, url: str, headers: dict[str, str], body: str | None, deadline: float) -> tuple[int, Any]:
        """Returns the status, and the JSON or None.

        It waits for another thread, because a socket's timeout bounds neither DNS nor a response that trickles in.
        """
        result: concurrent.futures.Future[tuple[int, bytes]] = concurrent.futures.Future()
        sockets: list[socket.socket] = []

        def limit(key: str) -> float:
            if (left := deadline - monotonic()) <= 0:
                raise TimeoutError
            return float(min(left, self._settings[key] / 1000))

        def run() -> None:
            try:
                with delaying_forks(), contextlib.ExitStack() as stack:
                    client = self._client(url, limit("http.connect.timeout.ms"))
                    stack.callback(client.close)
                    client.connect()
                    # A duplicate, because SSLSocket.shutdown() turns encryption off under a thread that still writes.
                    duplicate = socket.fromfd(client.sock.fileno(), client.sock.family, socket.SOCK_STREAM)
                    sockets.append(stack.enter_context(duplicate))
                    client.sock.settimeout(limit("http.read.timeout.ms"))
                    path = urlsplit(url)._replace(scheme="", netloc="").geturl()
                    client.request("GET" if body is None else "POST", path, body, headers | {"User-Agent": "klamm"})
                    with client.getresponse() as response:
                        result.set_result((response.status, _read_body(response)))
            except Exception as error:
                result.set_exception(error)

        start_thread(run)
        try:
            status, data = result.result(max(0, deadline - monotonic()))
        except Exception as error:
            raise _transport_error(url, error) from None
        finally:
            if sockets and not result.done():
                with contextlib.suppress(OSError):
                    sockets[0].shutdown(socket.SHUT_RDWR)
        with contextlib.suppress(*_MALFORMED):
            return status, json.loads(data)
        return status, None
