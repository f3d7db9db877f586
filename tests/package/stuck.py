"""Reports what a stuck command is doing. ./dev test prints these reports at the end."""

import os
import pathlib
import shutil
import subprocess
import time

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "build" / "stuck"


def descendants(pid):
    """Lists a process and its descendants as (pid, state, CPU seconds, command line)."""
    lines = subprocess.run(
        ["ps", "-eo", "pid=,ppid=,stat=,cputimes=,args="], stdout=subprocess.PIPE, text=True
    ).stdout.splitlines()
    rows = [line.split(None, 4) for line in lines]
    wanted = {str(pid)}
    for row in rows:  # parents usually have smaller pids
        if row[1] in wanted:
            wanted.add(row[0])
    return [(int(row[0]), *row[2:]) for row in rows if row[0] in wanted]


def stacks(pid):
    if not shutil.which("gdb"):
        return "(no gdb)"
    return subprocess.run(
        ["gdb", "-p", str(pid), "-batch", "-ex", "thread apply all backtrace 25"],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        timeout=120,
    ).stdout


def report(words, pid):
    """Writes a diagnostic report for the command to a file."""
    lines = [f"{' '.join(words)[:300]}: takes too long, {time.strftime('%H:%M:%S')}, load {os.getloadavg()[0]:.1f}"]
    processes = descendants(pid)
    lines += ["  " + " ".join(map(str, process))[:300] for process in processes]
    if processes:
        lines.append(stacks(processes[-1][0]))
    FOLDER.mkdir(parents=True, exist_ok=True)
    (FOLDER / f"{pid}.txt").write_text("\n".join(lines) + "\n")
