"""Starts `klamm registry`, and calls a registry's API."""

import contextlib
import json
import signal
import subprocess

from klammtest.run import BIN, stop_cleanly
from klammtest.web import http_request

TOPIC = "_klamm_schemas"


def schema(name):
    """Returns an Avro schema that is compatible with all others from this function."""
    return {"type": "record", "name": "R", "fields": [{"name": name, "type": "int", "default": 0}]}


class Api:
    def __init__(self, url):
        self.url = url

    def request(self, method, path, body=None, **headers):
        """Returns the status, and the body as JSON if it has the registry's content type."""
        address = self.url.removeprefix("http://")
        status, text, returned = http_request(address, method, path, body and json.dumps(body), headers)
        is_json = returned["Content-Type"] == "application/vnd.schemaregistry.v1+json"
        return status, json.loads(text) if is_json else text

    def call(self, *request):
        status, body = self.request(*request)
        assert status == 200, f"{request}: {status} {body}"
        return body

    def try_register(self, name, subject="s"):
        return self.request("POST", f"/subjects/{subject}/versions", {"schema": json.dumps(schema(name))})

    def register(self, name):
        status, body = self.try_register(name)
        assert status == 200, f"cannot register {name}: {body}"
        return body["id"]

    def name_of(self, number):
        return self.call("GET", f"/schemas/ids/{number}/schema")["fields"][0]["name"]


class Registry(Api):
    """A process of `klamm registry`. `timeout` is in seconds."""

    def __init__(self, bootstrap, *options, timeout=90, port=0):
        self.command = [BIN / "klamm", "registry", "-b", bootstrap, f"--port={port}", f"--timeout={timeout}s", *options]
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, text=True)
        with self.process.stdout as output:
            line = output.readline()
        assert line.startswith("registry "), f"the registry exited with {self.process.wait()}"
        self.url = line.split()[1]

    def kill(self):
        self.process.kill()
        self.process.wait()

    @contextlib.contextmanager
    def paused(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        stop_cleanly(self.process, "the registry")
