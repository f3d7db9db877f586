"""Replaces a broker's certificates while it runs. Both klamm-broker and Apache Kafka must pass the class Reloading."""

import pathlib
import ssl

from klammtest.run import run, wait_until
from klammtest.wire import Wire

BROKER, SET, DELETE = 4, 0, 1
INVALID_REQUEST = 42
PREFIX = "listener.name.rotated.ssl."


def issue(file, subject="/O=Klamm/CN=localhost", names="DNS:localhost,IP:127.0.0.1,IP:::1", authority=None):
    """Writes a new key and its certificate to `file`. Returns the two as text."""
    signer = ["-CA", authority, "-CAkey", authority] if authority else []
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", "-"]
    pem = run("openssl", "req", "-x509", *key, "-subj", subject, "-addext", f"subjectAltName={names}", *signer).stdout
    pathlib.Path(file).write_bytes(pem)
    at = pem.index(b"-----BEGIN CERTIFICATE")
    return pem[:at].decode(), pem[at:].decode()


def alter(wire, settings, broker="1", legacy=False, validate_only=False):
    """Sends IncrementalAlterConfigs, or AlterConfigs. None deletes a key. Returns (error, message)."""
    changes = [
        dict(name=key, value=str(value or ""))
        | ({} if legacy else dict(configOperation=DELETE if value is None else SET))
        for key, value in settings.items()
    ]
    request = dict(
        resources=[dict(resourceType=BROKER, resourceName=broker, configs=changes)], validateOnly=validate_only
    )
    (result,) = wire.call("AlterConfigs" if legacy else "IncrementalAlterConfigs", 0, **request)["responses"]
    return result["errorCode"], result["errorMessage"]


def described(wire):
    """Returns {key: (value, whether it is sensitive)} for broker 1."""
    resources = [dict(resourceType=BROKER, resourceName="1", configurationKeys=None)]
    (result,) = wire.call("DescribeConfigs", 1, resources=resources)["results"]
    return {entry["name"]: (entry["value"], entry["isSensitive"]) for entry in result["configs"]}


class Reloading:
    """The test class provides `secure`, and a `broker` with the listener ROTATED."""

    def alter(self, settings, **options):
        with self.broker.connect() as wire:
            return alter(wire, settings, **options)

    def served(self):
        return ssl.get_server_certificate(("127.0.0.1", self.broker.tls_ports["ROTATED"]))

    def rotate(self, settings, certificate, **options):
        """Each of Apache Kafka's three network threads changes by itself."""
        self.assertEqual(self.alter(settings, **options)[0], 0)
        wait_until(lambda: all(self.served() == certificate for _ in range(3)), "the listener has the new certificate")

    def test_setting_the_same_path_again_reloads_the_file(self):
        file, original = self.secure.path("rotated.pem"), self.served()
        location = {f"{PREFIX}keystore.location": file}
        first = issue(file)[1]
        self.rotate(location, first)
        with Wire(self.broker.at("ROTATED")) as wire:
            wire.socket = ssl.create_default_context(cadata=first).wrap_socket(wire.socket, server_hostname="localhost")
            for legacy in (False, True):
                self.rotate(location, issue(file)[1], legacy=legacy)
            self.assertEqual({key: described(wire)[key] for key in location}, dict.fromkeys(location, (file, False)))
        self.rotate(dict.fromkeys(location), original)

    def test_changes_that_are_refused(self):
        path, location, original = self.secure.path, f"{PREFIX}keystore.location", self.served()
        issue(path("renamed.pem"), subject="/CN=other")
        issue(path("fewer-names.pem"), names="DNS:localhost")
        issue(path("more-names.pem"), names="DNS:more,DNS:localhost,IP:127.0.0.1,IP:::1")
        for settings, broker in [
            ({location: path("renamed.pem")}, "1"),
            ({location: path("fewer-names.pem")}, "1"),
            ({location: path("missing.pem")}, "1"),
            ({f"{PREFIX}truststore.location": path("missing.pem")}, "1"),
            ({"ssl.keystore.location": path("more-names.pem")}, "1"),
            ({location: path("more-names.pem")}, ""),
        ]:
            with self.subTest(settings=settings, broker=broker):
                self.assertEqual(self.alter(settings, broker=broker)[0], INVALID_REQUEST)
        self.assertEqual(self.alter({location: path("more-names.pem")}, validate_only=True)[0], 0)
        self.assertEqual(self.served(), original)
