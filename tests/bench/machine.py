"""Reads CPU time, memory and idleness from the system, and sets up a uniform environment.

All sockets use the same congestion control, and no process pays for the first touch of a page.
"""

import collections
import contextlib
import ctypes
import functools
import mmap
import os
import pathlib
import platform
import shutil
import socket
import subprocess
import sys
import tempfile
import time

from klammtest.cluster import Cluster
from klammtest.run import ROOT, run, running

CONGESTION = "cubic"
INSIDE = "KLAMM_BENCH_INSIDE"  # is set in the private namespaces
IDLE_WANTED = 90.0  # percent idle CPU required before a measurement
TICKS = os.sysconf("SC_CLK_TCK")
MEMORY_DISK, ROOM = pathlib.Path("/dev/shm"), 10 * 10**9
REAL_DISK = ROOT / "build"  # not the temporary directory, which may be in memory
# Sets up a private loopback whose routes force cubic on every socket, and a RAM disk with huge pages if the kernel
# supports them. Nothing outside the namespaces changes.
ENTER = f"""ip link set lo up
mount -t tmpfs -o huge=always,mode=1777 klamm-bench {MEMORY_DISK} 2>/dev/null
for net in 127.0.0.0/8 127.0.0.1; do
  ip route replace table local local $net dev lo proto kernel scope host src 127.0.0.1 congctl {CONGESTION} || exit 1
done
export {INSIDE}=1
exec "$@"
"""


def congestion_of_new_connections():
    """Returns the default congestion control for loopback connections."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        with socket.create_connection(listener.getsockname()) as client:
            return client.getsockopt(socket.IPPROTO_TCP, 13, 16).split(b"\0")[0].decode()


def has_private_network():
    return INSIDE in os.environ


def enter():
    """Re-executes this program in namespaces with a cubic loopback and a huge-page RAM disk, if it can."""
    if not has_private_network() and shutil.which("unshare") and shutil.which("ip"):
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        within = ["unshare", "--net", "--mount", *user, "sh", "-c", ENTER, "sh"]
        if subprocess.run([*within, "true"], capture_output=True, check=False).returncode == 0:
            os.execvp(within[0], [*within, sys.executable, "-B", *sys.argv])


def use_huge_pages(wanted):
    """Turns huge pages on or off for enter()'s RAM disk. With them, even the smallest file takes 2 MB."""
    if f"klamm-bench {MEMORY_DISK} " in pathlib.Path("/proc/mounts").read_text():
        run("mount", "--options-mode", "ignore", "-o", f"remount,huge={'always' if wanted else 'never'}", MEMORY_DISK)


@functools.cache
def data_disk():
    """Chooses the brokers' data location once: the RAM disk if it has room, otherwise the temporary directory."""
    roomy = MEMORY_DISK.is_dir() and shutil.disk_usage(MEMORY_DISK).free > ROOM
    return MEMORY_DISK if roomy else pathlib.Path(tempfile.gettempdir())


def disk_of_data():
    """Describes the storage that holds the brokers' data."""
    if data_disk() != MEMORY_DISK:
        return "the disk of temporary files"
    with contextlib.suppress(OSError):
        for line in reversed(pathlib.Path("/proc/mounts").read_text().splitlines()):
            if line.split()[1] == str(MEMORY_DISK):
                return "tmpfs of huge pages" if "huge=always" in line else "tmpfs"
    return "a disk in memory"


class WarmMemory:
    """Holds pre-touched memory and releases it gradually as processes need it.

    A virtual machine may return free pages to its host every two seconds. The first touch of such a page is then
    several times slower than normal use. Threading: one thread.
    """

    HUGE_PAGES, POPULATE_WRITE = 14, 23  # madvise(2) constants
    PIECE, AHEAD = 2**24, 2**27

    def __init__(self, held=3 * 10**9):
        self.most, self.pieces, self.given, self.before = held, [], 0, 0

    def hold(self):
        """Reclaims freed memory. Call it as soon as possible."""
        free = min(bytes_in("/proc/meminfo", "MemAvailable"), free_in_group())
        wanted = min(self.most, (free + len(self.pieces) * self.PIECE) // 4) // self.PIECE
        self.pieces += [self.touched() for _ in range(wanted - len(self.pieces))]

    def touched(self):
        memory = mmap.mmap(-1, self.PIECE, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
        with contextlib.suppress(OSError):
            memory.madvise(self.HUGE_PAGES)
        try:
            memory.madvise(self.POPULATE_WRITE)
        except OSError:  # before Linux 5.14
            for page in range(0, self.PIECE, mmap.PAGESIZE):
                memory[page] = 1
        return memory

    def begin(self, ahead=0):
        """Prepares for a new process. Either call feed() while it runs, or pass its maximum size as `ahead`."""
        self.hold()
        self.given, self.before = 0, self.stored()
        self.feed(ahead)

    def feed(self, resident):
        """Releases enough memory for `resident` bytes and the data stored since begin(), plus a margin."""
        while self.pieces and self.given < resident + self.stored() - self.before + self.AHEAD:
            self.pieces.pop().close()
            self.given += self.PIECE

    @staticmethod
    def stored():
        disk = os.statvfs(data_disk())
        return (disk.f_blocks - disk.f_bfree) * disk.f_frsize


def free_in_group():
    """Returns the memory still available in this control group."""
    with contextlib.suppress(OSError, ValueError, IndexError):
        group = pathlib.Path("/sys/fs/cgroup" + pathlib.Path("/proc/self/cgroup").read_text().split("::")[1].split()[0])
        return int((group / "memory.max").read_text()) - int((group / "memory.current").read_text())
    return 2**62


def process_cpu(pid):
    """Returns the seconds of user and system time that a process has used so far."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


def cluster_cpu(cluster):
    """Reads the nodes' CPU clocks (see clock_getcpuclockid(3)), because /proc has only 10 ms resolution."""
    return sum(time.clock_gettime(~process.pid << 3 | 2) for process in cluster.processes.values())


def await_quiet(cluster: Cluster, seconds: float) -> None:
    """Waits until the nodes use less than a tenth of a processor, but no longer than `seconds`."""
    deadline, before = time.monotonic() + seconds, -1.0
    while (now := cluster_cpu(cluster)) - before > 0.02 and time.monotonic() < deadline:
        before = now
        time.sleep(0.2)


@contextlib.contextmanager
def sharp_timers():
    """Minimizes the timer slack of new child processes. The default would add up to 50 us to every latency."""
    set_timer_slack = 29
    ctypes.CDLL(None).prctl(set_timer_slack, 1, 0, 0, 0)
    try:
        yield
    finally:
        ctypes.CDLL(None).prctl(set_timer_slack, 0, 0, 0, 0)  # 0 restores the default


def memory(pid, field="VmHWM"):
    """Returns a field of /proc/PID/status in MB (10^6 bytes), or 0 for a process that has just ended."""
    return bytes_in(f"/proc/{pid}/status", field) / 1e6


def ms_since(begin):
    return (time.monotonic() - begin) * 1000


def processor_times():
    values = list(map(int, pathlib.Path("/proc/stat").read_text().splitlines()[0].split()[1:9]))
    return values[3] + values[4], sum(values)


def idle_percent(seconds=0.4):
    idle, total = processor_times()
    time.sleep(seconds)
    later_idle, later_total = processor_times()
    return 100.0 * (later_idle - idle) / max(1, later_total - total)


def first_line(path, prefix, otherwise="unknown"):
    with contextlib.suppress(OSError):
        for line in pathlib.Path(path).read_text().splitlines():
            if line.startswith(prefix):
                return line.split(":" if ":" in line else "=", 1)[1].strip().strip('"')
    return otherwise


def bytes_in(path, field):
    """Returns a field that /proc gives in kB, or 0 if it is absent."""
    return int(first_line(path, f"{field}:", "0 kB").split()[0]) * 1024


def description():
    return {
        "processors": os.cpu_count(),
        "model": first_line("/proc/cpuinfo", "model name"),
        "memory_gb": round(bytes_in("/proc/meminfo", "MemTotal") / 1e9, 1),
        "kernel": platform.release(),
        "system": first_line("/etc/os-release", "PRETTY_NAME"),
        "congestion_control": congestion_of_new_connections(),
        "disk": disk_of_data(),
    }


def tcp_sockets(pid: int) -> int:
    """Returns how many TCP sockets a process has open."""
    count = 0
    with contextlib.suppress(OSError), os.scandir(f"/proc/{pid}/fd") as descriptors:
        for descriptor in descriptors:
            with contextlib.suppress(OSError):  # it is no socket, or has just been closed
                count += os.getxattr(descriptor.path, "system.sockprotoname").startswith(b"TCP")
    return count


# The exit code, output, peak memory (MB), elapsed time and most TCP connections of a process.
Finished = collections.namedtuple("Finished", "code out errors peak seconds connections")


class Watched:
    """A running program that `stack` ends. Its output goes to two files whose names start with `prefix`."""

    def __init__(self, stack: contextlib.ExitStack, command: list, prefix: pathlib.Path) -> None:
        self.name, self.paths = pathlib.Path(str(command[0])).name, [prefix.with_suffix(end) for end in (".1", ".2")]
        out, errors = (stack.enter_context(open(path, "wb")) for path in self.paths)
        self.begin, self.seconds, self.peak, self.connections = time.monotonic(), 0.0, 0.0, 0
        self.process = stack.enter_context(running(*command, stdout=out, stderr=errors, stdin=subprocess.DEVNULL))

    def sample(self, time_limit: float) -> bool:
        """Returns whether the program still runs."""
        is_running = self.process.poll() is None
        self.seconds = time.monotonic() - self.begin
        if is_running:
            self.peak = max(self.peak, memory(self.process.pid))  # the figure from wait4() includes this process
            self.connections = max(self.connections, tcp_sockets(self.process.pid))
            if self.seconds > time_limit:
                raise TimeoutError(f"{self.name} still runs after {time_limit} s: {self.finished().errors[-500:]}")
        return is_running

    def finished(self) -> Finished:
        texts = [path.read_text(errors="replace") for path in self.paths]
        return Finished(self.process.returncode, *texts, self.peak, self.seconds, self.connections)


def run_together(commands: list[list], folder: pathlib.Path, seconds: float, warm: WarmMemory | None) -> list[Finished]:
    """Runs programs to completion at the same time. They and their data take their pages from `warm`."""
    if warm:
        warm.begin()
    with contextlib.ExitStack() as stack:
        programs = [Watched(stack, command, folder / f"output{index}") for index, command in enumerate(commands)]
        active = programs
        while active := [program for program in active if program.sample(seconds)]:
            if warm:
                warm.feed(int(sum(program.peak for program in programs) * 1e6))
            time.sleep(0.01 if warm else 0.1)  # sampling every 10 ms would disturb 1% of the latencies
    return [program.finished() for program in programs]


def run_measured(command, folder, seconds=110, warm=None):
    return run_together([command], pathlib.Path(folder), seconds, warm)[0]
