"""Talks to `klamm explore --session`, which plans the faults, injects them, and supervises the user's program."""

import contextlib
import json
import pathlib
import subprocess
import threading
from collections.abc import Callable
from typing import Any

from . import errors

KLAMM = pathlib.Path(__file__).parent / "bin" / "klamm"


class Session:
    """tools/cluster/explore/session.cc lists the calls. The tool ends its programs when this process dies."""

    def __init__(self) -> None:
        self.while_running: Callable[[], contextlib.AbstractContextManager[object]] = contextlib.nullcontext
        self._is_busy = threading.Lock()
        self._tool = subprocess.Popen(
            [KLAMM, "explore", "--session"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
        )

    def call(self, name: str, **arguments: object) -> dict[str, Any]:
        if not self._is_busy.acquire(blocking=False):
            raise errors.IllegalStateError("an explored test can run only one program at a time, and must wait for it")
        try:
            response = self._exchange(json.dumps({"call": name, **arguments}))
        finally:
            self._is_busy.release()
        if "error" in response:
            raise errors.IllegalArgumentError(response["error"])
        return response

    def _exchange(self, line: str) -> dict[str, Any]:
        assert self._tool.stdin and self._tool.stdout
        try:
            self._tool.stdin.write(line.encode() + b"\n")
            self._tool.stdin.flush()
            return dict(json.loads(self._tool.stdout.readline()))
        except (OSError, ValueError):
            raise errors.IllegalStateError("klamm explore has ended") from None
        except BaseException:  # after Ctrl-C, the response would be taken for that of the next call
            self.close()
            raise

    def close(self) -> None:
        with contextlib.suppress(OSError), self._tool:
            self._tool.terminate()
