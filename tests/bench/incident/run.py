"""Takes the programs of all clients through one incident, at the same time."""

import collections
import contextlib
import re
import signal
import subprocess
import threading
import time

from klammtest.run import wait_until

from . import checker, clients
from .cluster import SPREAD

RECOVERY_SECONDS = 150  # a client that has not caught up by then is stuck
EVENT = re.compile(r"([a-z]+) (\d{9,}) (.*)")
RECORD_KINDS = {"acknowledged", "read", "copied", "stored", "copy"}
Event = collections.namedtuple("Event", "time program kind text")
# `ages` has an Age or None for each of Team.stages(). `errors` counts what the application has seen.
Result = collections.namedtuple("Result", "harm ages errors")


class Program:
    """A process. Its events go to on_event(), on another thread. A line of its log is an event too."""

    def __init__(self, name, command, on_event):
        self.name, self.on_event = name, on_event
        self.expected_codes = {0} if name == "auditor" else set()
        output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "errors": "replace"}
        self.process = subprocess.Popen([str(word) for word in command], stdin=subprocess.DEVNULL, **output)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        with self.process:
            for line in self.process.stdout:
                if event := EVENT.match(line):
                    self.on_event(Event(int(event[2]) / 1e9, self.name, event[1], event[3]))
                else:
                    self.on_event(Event(time.monotonic(), self.name, "log", line.rstrip()))
        if self.process.returncode not in self.expected_codes:
            self.on_event(Event(time.monotonic(), self.name, "restart", f"exited with {self.process.returncode}"))

    def signal(self, number):
        self.expected_codes |= {0, 128 + number, -number}  # a JVM exits with the second
        self.on_event(Event(time.monotonic(), self.name, "signal", number.name))
        self.process.send_signal(number)

    def await_end(self, seconds):
        """Returns whether the process has ended in time. Kills it otherwise."""
        self.reader.join(seconds)
        if not self.reader.is_alive():
            return True
        self.signal(signal.SIGKILL)
        self.reader.join()
        return False


class Team:
    """The programs of one client, with their topic and their events."""

    def __init__(self, client, incident, protocol, bootstrap):
        self.client, self.incident, self.protocol, self.bootstrap = client, incident, protocol, bootstrap
        self.topic = f"{incident.name}-{client.name.lower()}"
        self.programs, self.events, self.is_stuck = {}, [], False
        self.records = {kind: [] for kind in RECORD_KINDS}
        self.newest = {kind: {} for kind in RECORD_KINDS}  # for each partition, its (due, number)
        self.active = set()  # the programs that have reported a record
        self.lock = threading.Lock()

    def client_id(self, name):
        return f"{self.topic}-{name}"

    def options(self, name):
        """Returns the settings of a program's producer, those of its consumer, and its other options."""
        client, incident = self.client, self.incident
        if name == "producer":
            idempotence = {} if incident.is_idempotent else {"enable.idempotence": "false"}
            options = {"rate": incident.rate, "burst": incident.burst} | incident.producer_options
            return client.for_producers | idempotence, {}, options

        group = client.group_settings(self.protocol) | {"auto.offset.reset": "earliest"}
        if name == "copier":
            group |= {"group.id": f"{self.topic}-copy", "enable.auto.commit": "false"}
            group |= client.for_copiers | {"isolation.level": "read_committed"}
            producer = client.for_producers | {"transactional.id": self.topic}
            return producer, group, {"pause.ms": incident.copier_pause_ms}
        return {}, group | client.for_members | {"group.id": self.topic}, {"pause.ms": incident.member_pause_ms}

    def start(self, name):
        producer, consumer, options = self.options(name)
        common = {"bootstrap.servers": self.bootstrap, "client.id": self.client_id(name)}
        common |= self.client.common_settings(self.incident)
        for prefix, settings in ("producer", producer), ("consumer", consumer):
            options |= {f"{prefix}.{key}": value for key, value in (common | settings).items()}
        self.launch(name, self.client, options)

    def start_auditor(self, bootstrap):
        settings = {"bootstrap.servers": bootstrap, "auto.offset.reset": "earliest"}
        settings |= {"isolation.level": "read_committed"}
        self.launch("auditor", clients.Java(), {f"consumer.{key}": value for key, value in settings.items()})

    def launch(self, name, client, options):
        words = [name.partition("-")[0], self.topic, *(f"{key}={value}" for key, value in options.items())]
        self.programs[name] = Program(name, [*client.command(), *words], self.on_event)

    def on_event(self, event):
        with self.lock:
            self.events.append(event)
            if event.kind not in RECORD_KINDS:
                return
            due, *place = map(int, event.text.split())
            record, newest = checker.Record(due / 1e9, *place, event.time), self.newest[event.kind]
            self.records[event.kind].append(record)
            newest[record.partition] = max(record[:2], newest.get(record.partition, ()))
            self.active.add(event.program)

    def stages(self):
        """Returns the kinds of event that each record must cause."""
        readers = ["copied" if name == "copier" else "read" for name in self.incident.readers]
        return list(dict.fromkeys(["acknowledged", *readers]))

    def has_passed(self, moment):
        """Returns whether a record that was due after `moment` has come through, on every partition."""
        with self.lock:
            partitions = {*range(len(SPREAD)), *self.newest["acknowledged"]}
            return all(self.newest[stage].get(at, ()) >= (moment,) for stage in self.stages() for at in partitions)

    def is_drained(self):
        with self.lock:
            ends = self.newest["acknowledged"].items()
            return all(self.newest[stage].get(at, ()) >= end for stage in self.stages() for at, end in ends)

    def texts(self, kind):
        return [event.text for event in self.events if event.kind == kind]

    def result(self, begin):
        records = self.records | {stage: None for stage in ("read", "copied") if stage not in self.stages()}
        history = checker.History(
            sent=max(map(int, self.texts("sent")), default=0),
            failed={int(text.split()[1]) for text in self.texts("failed")},
            acknowledged=records["acknowledged"],
            read=records["read"] and sorted(records["read"], key=lambda record: record.time),
            copied=records["copied"],
            stored=records["stored"],
            stored_copies=records["copy"],
            restarts=len(self.texts("restart")),
            is_stuck=self.is_stuck,
        )
        ages = {stage: checker.age(getattr(history, stage), begin) for stage in self.stages()}
        return Result(checker.harm(history), ages, len(self.texts("error") + self.texts("failed")))


class Run:
    def __init__(self, cluster, incident, chosen_clients, protocol):
        self.cluster, self.incident, self.begin = cluster, incident, time.monotonic()
        bootstrap = cluster.bootstrap_of(incident.route)
        self.teams = [Team(client, incident, incident.protocol or protocol, bootstrap) for client in chosen_clients]
        self.topics = [team.topic + suffix for team in self.teams for suffix in ("", "-copy")]

    def start(self, name):
        for team in self.teams:
            team.start(name)

    def signal(self, name, number):
        for team in self.teams:
            team.programs[name].signal(number)

    def play(self):
        """Returns a Result for each client's name."""
        self.cluster.create_topics(self.topics, SPREAD, self.incident.topic_settings)
        self.start_programs()

        self.begin = time.monotonic()
        self.incident.play(self)
        self.await_recovery()
        self.cluster.await_healthy()
        time.sleep(3)  # or the run could end before the clients notice that the preferred leaders are back
        self.await_recovery()

        self.stop_programs()
        self.audit()
        self.cluster.delete_topics(self.topics)
        return {team.client.name: team.result(self.begin) for team in self.teams}

    def start_programs(self):
        names = {"producer", *self.incident.readers}
        for name in sorted(names):
            self.start(name)
        wait_until(lambda: all(team.active == names for team in self.teams), "all programs have records", 180)
        self.await_recovery()
        time.sleep(3)  # or records that the start has delayed could count towards the incident

    def await_teams(self, condition):
        """Marks the teams that do not meet the condition in time as stuck."""
        with contextlib.suppress(AssertionError):
            wait_until(lambda: all(team.is_stuck or condition(team) for team in self.teams), "", RECOVERY_SECONDS)
        for team in self.teams:
            team.is_stuck |= not condition(team)

    def await_recovery(self):
        now = time.monotonic()
        self.await_teams(lambda team: team.has_passed(now))

    def stop(self, names):
        programs = [(team, team.programs[name]) for team in self.teams for name in names]
        for _, program in programs:
            program.signal(signal.SIGTERM)
        for team, program in programs:
            team.is_stuck |= not program.await_end(60)

    def stop_programs(self):
        self.stop(["producer"])
        self.await_teams(Team.is_drained)
        if any(team.is_stuck for team in self.teams):
            time.sleep(5)  # or their healthy programs would seem to skip the last records
        self.stop(self.teams[0].programs)

    def audit(self):
        for team in self.teams:
            team.start_auditor(self.cluster.bootstrap)
        for auditor in [team.programs["auditor"] for team in self.teams]:
            assert auditor.await_end(120) and auditor.process.returncode == 0, "cannot read the topics back"

    def close(self, timeline):
        """Kills the programs, and writes all their events to the file `timeline`."""
        for team in self.teams:
            for program in team.programs.values():
                program.await_end(0)
        events = sorted((event, team.client.name) for team in self.teams for event in team.events)
        with open(timeline, "w") as file:
            for event, client in events:
                print(f"{event.time - self.begin:8.3f}", client, *event[1:], file=file)
