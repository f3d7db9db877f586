"""The console scripts klamm and klamm-broker, which replace Python with the programs inside the package."""

import os
import signal
import sys
from typing import NoReturn


def _execute(name: str) -> NoReturn:
    program = os.path.join(os.path.dirname(__file__), "bin", name)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and exec would pass that on
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execv(program, [program, *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"cannot start {program}: {error.strerror}")


def run_klamm() -> NoReturn:
    _execute("klamm")


def run_broker() -> NoReturn:
    _execute("klamm-broker")
