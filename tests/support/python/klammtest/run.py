"""Finds and runs programs, waits for conditions, and reserves ports."""

import contextlib
import os
import pathlib
import socket
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[4]
BIN = pathlib.Path(os.environ.get("KLAMM_BIN") or ROOT / "build" / "release" / "bin")
PEERS = ROOT / "build" / "peers"
SKIPPED = 77  # CTest's exit code for a skipped test


def run(*command, data=None, timeout=120, check=True, **options):
    """Runs a program to its end; returns its CompletedProcess with bytes in stdout and stderr."""
    command = [str(word) for word in command]
    source = {"stdin": data} if hasattr(data, "read") else {"input": data or b""}
    done = subprocess.run(command, capture_output=True, timeout=timeout, **source, **options)
    if check and done.returncode != 0:
        output = (done.stdout[-2000:] + b"\n" + done.stderr[-3000:]).decode(errors="replace")
        raise AssertionError(f"{' '.join(command)} exited with {done.returncode}\n{output}")
    return done


def klamm(name, *args, **options):
    return run(BIN / f"klamm-{name}", *args, **options)


@contextlib.contextmanager
def running(*command, **options):
    """Yields the Popen of a program, and kills it afterwards."""
    with subprocess.Popen([str(word) for word in command], **options) as process:
        try:
            yield process
        finally:
            process.kill()


def stop_cleanly(process, name):
    """Ends a process with SIGTERM, and closes its pipes. It must exit with 0."""
    with process:
        process.terminate()
        try:
            code = process.wait(60)
        finally:
            process.kill()
    assert code == 0, f"{name} exited with {code}"


def properties_text(settings):
    """Returns a dict as the lines of a properties file. Omits the keys whose value is None."""
    return "".join(f"{key}={value}\n" for key, value in settings.items() if value is not None)


def repeated(option, *values):
    """Returns the words that give an option once for each value."""
    return [word for value in values for word in (option, value)]


def skip(reason):
    """Exits with SKIPPED. In CI, fails instead."""
    print(f"SKIPPED: {reason}", file=sys.stderr)
    sys.exit(1 if os.environ.get("CI") else SKIPPED)


def wait_until(condition, what, seconds=30, state=lambda: ""):
    """Polls `condition`. After `seconds` it fails, with the text of `state` in the message."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {seconds} s: {what}; {state()}")
        time.sleep(0.05)


def wait_for_value(read, expected, seconds=30, state=lambda: ""):
    """Polls `read` until it returns `expected`. A failure shows what it returns instead."""
    wait_until(lambda: read() == expected, f"the value is {expected}", seconds, lambda: f"it is {read()}\n{state()}")


def sandbox():
    """Returns a command prefix for private network, mount and process namespaces.

    The processes and mounts end with the command. Exits with SKIPPED if the system does not allow namespaces.
    """
    user = [] if os.geteuid() == 0 else ["--map-root-user"]
    prefix = ["unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child"]
    prefix += ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    trial = run(*prefix, "ip", "link", "add", "type", "veth", check=False)
    if trial.returncode != 0:
        print(f"SKIPPED: cannot create a private network: {trial.stderr.decode().strip()}", file=sys.stderr)
        sys.exit(SKIPPED)
    return prefix


def command_line(pid):
    """Returns the arguments of a process as other users see them, or nothing if it has ended."""
    if sys.platform != "linux":
        return run("ps", "-ww", "-o", "command=", "-p", pid, check=False).stdout
    try:
        return pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return b""


def port_in_use(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


reserved = {}  # port: its socket


def reserve_ports(count, first=0):
    """Reserves ports until release_ports() or the end of this process, by binding sockets without listening.

    A broker can still listen on them, even after a kill, because both sides set SO_REUSEADDR. Only Linux allows that,
    so elsewhere the ports are only known to have been free. With `first`, it reserves the ports from that one on.
    """
    ports = []
    for index in range(count):
        holder = socket.socket()
        holder.bind(("127.0.0.1", first and first + index))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        ports.append(holder.getsockname()[1])
        reserved[ports[-1]] = holder
    if sys.platform != "linux":
        for port in ports:
            reserved[port].close()
    return ports


def release_ports(ports):
    for port in ports:
        reserved.pop(port).close()
