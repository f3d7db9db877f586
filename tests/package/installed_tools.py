"""The checks of installed.py that concern the command line tools."""

import gzip
import os
import pathlib
import pty
import re
import select
import shutil
import subprocess
import sys

from commands import expect, run

HERE = pathlib.Path(__file__).resolve().parent


def check_tools(installed, work):
    """Runs the tools under each of their names against the installed broker."""
    with installed.broker() as address:
        server = ("--bootstrap-server", address)
        run(installed.program("klamm"), "topics", *server, "--create", "--topic", "t")
        run(installed.program("klamm-console-producer"), *server, "--topic", "t", input="one\ntwo\n")
        kafka = installed.prefix / "libexec" / "klamm" / "kafka"
        lines = run(
            kafka / "kafka-console-consumer.sh", *server, "--topic", "t", "--from-beginning", "--max-messages", "2"
        )
        expect("one\ntwo\n" in lines, f"the consumer printed {lines!r}")
        expect("t" in run(kafka / "kafka-topics", *server, "--list").split(), "kafka-topics does not list the topic")
        described = run(
            kafka / "kafka-run-class.sh", "kafka.admin.ConfigCommand", *server, "--describe", "--topic", "t"
        )
        expect("Dynamic configs for topic t" in described, f"kafka-run-class printed {described!r}")
    environment = {**os.environ, "XDG_STATE_HOME": str(work / "state")}
    run(kafka / "kafka-server-start.sh", "-daemon", "--port", "0", "--data", work / "daemon", env=environment)
    run(kafka / "kafka-server-stop.sh", env=environment)
    expect(len(run(kafka / "kafka-storage.sh", "random-uuid").strip()) == 22, "kafka-storage makes no id")
    expect(
        run(kafka / "kafka-server-start.sh", "--version").startswith("klamm-broker "),
        "kafka-server-start is not the broker",
    )
    for link in [*installed.program("").iterdir(), *kafka.iterdir()]:
        expect(link.exists(), f"{link} points nowhere")


def read_until(reader, words):
    """Reads from the descriptor until `words` appear or the input ends."""
    shown = ""
    while words is None or words not in shown:
        ready, _, _ = select.select([reader], [], [], 30)
        expect(ready, f"{words!r} does not come after {shown!r}")
        try:
            part = os.read(reader, 4096)
        except OSError:  # how a terminal signals EOF
            part = b""
        if not part:
            expect(words is None, f"{words!r} is not in {shown!r}")
            break
        shown += part.decode()
    return shown


def check_habits(installed, work):
    """Hints and colours appear only on a terminal, and a mistyped word gets a suggestion."""
    for on_terminal in (True, False):
        try:
            reader, writer = pty.openpty() if on_terminal else os.pipe()
        except OSError as error:  # a bare chroot has no /dev/pts
            print(f"SKIPPED: no terminal is available: {error}", file=sys.stderr)
            continue
        process = subprocess.Popen([installed.program("klamm"), "broker", "--port", "0"], stdout=writer, stderr=writer)
        os.close(writer)
        last = "Ctrl-C stops the broker." if on_terminal else "ready "
        shown = read_until(reader, last)
        process.terminate()
        expect(process.wait(30) == 0, "the broker failed")
        shown += read_until(reader, None)
        address = re.search(r"^ready (\S+)", shown, re.M).group(1)
        expect(
            (f"klamm topics --bootstrap-server {address} --create" in shown) == on_terminal,
            f"terminal {on_terminal}: {shown!r}",
        )
    klamm = installed.program("klamm")
    tools = re.findall(r"^  ([a-z0-9-]+(?: [a-z]+)?)  +[a-z]", run(klamm, "help", "--all"), re.M)
    expect({"cluster start", "completion"} <= set(tools), f"klamm help --all shows {tools}")
    for tool in tools:
        expect("Examples:\n  " in run(klamm, *tool.split(), "--help"), f"klamm {tool} --help has no example")
    for words, guess in (
        (["topcis"], "topics"),
        (["topics", "--creat3"], "--create"),
        (["broker", "--prot", "1"], "--port"),
        (["completion", "bsh"], "bash"),
    ):
        done = subprocess.run([klamm, *words], stderr=subprocess.PIPE, text=True)
        expect(done.returncode == 1 and f"Did you mean {guess}?" in done.stderr, f"{words}: {done.stderr!r}")
        expect("\x1b" not in done.stderr, "colours in a pipe")
    alone = shutil.copy(klamm, work / "klamm")
    done = subprocess.run([alone, "broker"], stderr=subprocess.PIPE, text=True)
    expect(
        done.returncode == 1 and "same folder as klamm" in done.stderr, f"without the broker's program: {done.stderr!r}"
    )


def completed(script, line):
    """Returns bash's tab completions for `line`."""
    words = line.split(" ")
    bash = (
        f"source {script}; COMP_WORDS=({' '.join(repr(word) for word in words)}); COMP_CWORD={len(words) - 1}; _klamm; "
        "printf '%s\\n' \"${COMPREPLY[@]}\""
    )
    return run("bash", "-c", bash).split()


def check_completion(installed, work):
    """bash offers commands, options and files; zsh and fish, where they are installed, read their scripts."""
    share = installed.prefix / "share"
    script = share / "bash-completion" / "completions" / "klamm"
    for line, offered in (
        ("klamm top", ["top", "topics"]),
        ("klamm topics --cre", ["--create"]),
        ("klamm-topics --cre", ["--create"]),
        ("klamm cluster sta", ["start"]),
        ("klamm cluster start --nod", ["--nodes"]),
        ("klamm-cluster run --port ", []),
        ("klamm help con", None),
        ("klamm completion f", ["fish"]),
        ("klamm topics --topic ", []),
        (f"klamm topics --command-config {HERE}/ins", None),
        (f"klamm server-start -daemon {HERE}/ins", None),
    ):
        expected = {
            "klamm help con": [
                "configs",
                "console-producer",
                "console-consumer",
                "console-share-consumer",
                "consumer-groups",
                "consumer-perf-test",
            ]
        }.get(line, offered)
        expected = [str(path) for path in HERE.glob("ins*")] if expected is None else expected
        found = completed(script, line)
        expect(sorted(found) == sorted(expected), f"{line!r} is completed by {found}, not {expected}")
    for tool in (
        "topics",
        "console-producer",
        "dump-log",
        "producer-perf-test",
        "broker",
        "leader-election",
        "reassign-partitions",
        "log-dirs",
        "get-offsets",
        "transactions",
        "configs",
        "acls",
        "delete-records",
        "redrive",
        "copy",
        "registry",
        "status",
        "top",
        "lag",
        "doctor",
        "e2e-latency",
        "share-groups",
        "server-start",
        "server-stop",
    ):
        options = set(re.findall(r"^  (--[A-Za-z0-9-]+)", run(installed.program("klamm"), "help", tool), re.M)) - {
            "--config"
        }
        offered = set(completed(script, f"klamm {tool} --"))
        expect(
            options and options <= offered | {"--help", "--version"}, f"{tool}: {options - offered} are never offered"
        )
    expect(
        run(installed.program("klamm"), "completion", "bash") == script.read_text(),
        "klamm completion bash prints another script",
    )
    for shell, path in (
        ("zsh", share / "zsh" / "site-functions" / "_klamm"),
        ("fish", share / "fish" / "vendor_completions.d" / "klamm.fish"),
    ):
        expect("--create" in path.read_text() or "-l create" in path.read_text(), f"{path} does not know --create")
        if shutil.which(shell):
            run(shell, "-n", path)


def check_manual(installed, work):
    """Each program has a man page that renders without warnings and lists every option from --help."""
    pages = installed.prefix / "share" / "man" / "man1"
    for program in installed.program("").iterdir():
        page = pages / f"{program.name}.1.gz"
        expect(page.exists(), f"{program.name} has no manual page")
        text = gzip.decompress(page.read_bytes()).decode()
        for option in re.findall(r"^  (--[A-Za-z0-9-]+)", run(program, "--help"), re.M):
            expect(option.replace("-", "\\-") in text, f"{page.name} does not mention {option}")
        if shutil.which("man") and shutil.which("groff"):
            shown = subprocess.run(
                ["man", "--warnings=w", "-l", str(page)],
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
                env={**os.environ, "LC_ALL": "C.UTF-8", "MANPAGER": "cat", "MANWIDTH": "100"},
            )
            expect(shown.returncode == 0 and not shown.stderr, f"{page.name}: {shown.stderr}")
            expect("SYNOPSIS" in shown.stdout, f"{page.name} shows {shown.stdout[:200]!r}")
