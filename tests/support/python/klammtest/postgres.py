"""Runs Debian's PostgreSQL on loopback, in a temporary folder."""

import contextlib
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Iterator


class Postgres:
    """A server that a test can stop and start again. `url` is its connection string."""

    def __init__(self, folder: pathlib.Path, port: int) -> None:
        self._folder, self._port = folder, port
        self._programs = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        self._user = "postgres" if os.geteuid() == 0 else None  # the server refuses to run as root
        if self._user:
            shutil.chown(folder, self._user)
        self.url = f"postgresql://test@127.0.0.1:{port}/postgres"
        self._run("initdb", "-D", "data", "--username=test", "--auth=trust", "--encoding=UTF8", "--no-locale", "-N")

    def _run(self, program: str, *arguments: str) -> str:
        command = [str(self._programs / program), *arguments]
        result = subprocess.run(command, cwd=self._folder, user=self._user, capture_output=True, text=True, timeout=120)
        assert result.returncode == 0, f"{program} failed: {result.stdout}{result.stderr}"
        return result.stdout

    def start(self) -> None:
        options = f"-h 127.0.0.1 -p {self._port} -k ''"
        self._run("pg_ctl", "start", "-D", "data", "--wait", "--log", "log", "--options", options)

    def crash(self) -> None:
        """Ends the server at once, if it runs. Committed rows survive."""
        if (self._folder / "data" / "postmaster.pid").exists():
            self._run("pg_ctl", "stop", "-D", "data", "--wait", "--mode", "immediate")

    def query(self, sql: str) -> list[list[str]]:
        """Runs SQL, and returns the rows of its result."""
        text = self._run("psql", self.url, "-XqAt", "-v", "ON_ERROR_STOP=1", "-F", "\t", "-c", sql)
        return [line.split("\t") for line in text.splitlines()]


@contextlib.contextmanager
def postgres() -> Iterator[Postgres]:
    with tempfile.TemporaryDirectory(prefix="klamm-postgres-") as folder, socket.socket() as holder:
        # A bound socket that does not listen keeps the port from others while the server is down.
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        server = Postgres(pathlib.Path(folder), holder.getsockname()[1])
        try:
            server.start()
            yield server
        finally:
            server.crash()
