"""Takes and verifies one sample of a case."""

import contextlib
import dataclasses
import json
import time
from collections.abc import Callable

from klammtest.cluster import Cluster
from klammtest.run import run

import cases
import clients
import everyday
import machine
import payload
import startup
import threads
from brokers import Brokers, ManyTopics, Topic, VerificationError
from clients import words

MAX_BYTES = 2_400_000_000  # of one sample; a faster client gets a shorter window
PAYLOAD_BYTES = {False: 400_000, True: 2_000_000}  # more for a codec, so that a batch has few repeated lines
CORES_PAYLOAD_BYTES = 8_000_000  # even a batch of 1 MB repeats only 6 % of its lines
FEW_PARTITIONS = 24  # more partitions are too slow to create for each sample, and too many files for huge pages
BACKLOG_RECORDS, BACKLOG_KEYS = 1_000_000, 100_000  # more records would take too long to compress
BACKLOG_PRODUCER = {"batch.size": 16_384, "linger.ms": 1000}  # full batches of Kafka's default size
LINK_WARM_UP, LINK_WINDOW = (1, 30), (2, 60)  # at most this many seconds or round trips, whichever is longer
TRANSFER_LIMIT = 100  # as a multiple of --seconds; one connection needs 60
MAX_COMPILING, MAX_ATTEMPTS = 5, 5  # the JIT compiler's percentage of Apache Kafka's CPU time in a sample
TRANSFER_FIELDS = ("cpu_ns", "memory_mb", "connections")
LATENCY_FIELDS = ("p50_us", "p99_us")


def check_stored(result, stored):
    """A producer exits with records in flight, so the topic may have more records than were acknowledged."""
    if not result["done"] <= stored <= result["sent"]:
        raise VerificationError(
            f"{result['sent']} records sent and {result['done']} acknowledged, but {stored} in the topic"
        )


def check_timed(result, options, stored):
    if (result["records"], stored) != (options["count"], options["count"] + options["warmup"]):
        raise VerificationError(
            f"{result['records']} of {options['count']} records timed; {stored} stored, with the warm-up"
        )


def final_record_count(topic):
    """Returns the number of records once the broker has appended the last requests of a client that has exited."""
    before, now = None, topic.records()
    while now != before:
        time.sleep(0.02)
        before, now = now, topic.records()
    return now


def result_of(finished: machine.Finished) -> dict:
    """Returns the figures that a client's program has printed, and those of its process."""
    if finished.code != 0:
        raise VerificationError(f"exit code {finished.code}: {finished.errors[-600:]} {finished.out[-300:]}")
    process = {"memory_mb": finished.peak, "seconds": finished.seconds, "connections": finished.connections}
    return process | json.loads(finished.out.splitlines()[-1])


def transfer_sample(result: dict, count: int) -> dict:
    if result["done"] < count:
        raise VerificationError(f"only {result['done']} of {count} records after {result['seconds']:.0f} s")
    return {"rate": result["done"] / result["seconds"]} | {field: result[field] for field in TRANSFER_FIELDS}


def durations(case, client):
    """Returns the warm-up and the window, as multiples of --seconds. Both end early once they have their records."""
    if case.round_trip:
        return [max(seconds, trips * case.round_trip / 1000) for seconds, trips in (LINK_WARM_UP, LINK_WINDOW)]
    starts_slowly = case.times_threads or case.mode == "produce" and case.partitions > FEW_PARTITIONS
    warm_up = max(client.warm_up, 1 if starts_slowly else 0)
    return warm_up, max(case.window, client.read_window if case.reads_backlog else 1)


def without_compiling(take: Callable[[], dict]) -> dict:
    """Repeats a sample while the broker's JIT compiler is busy, because it takes a processor from the others."""
    for _ in range(MAX_ATTEMPTS):
        if (sample := take())["compiling_percent"] <= MAX_COMPILING:
            break
    return sample


class Runner:
    """Owns the brokers, and the topic that the samples of one case share. Threading: one thread."""

    def __init__(self, bin_folder, found, seconds):
        self.bin, self.clients, self.seconds = bin_folder, {client.name: client for client in found}, seconds
        self.max_bytes = int(MAX_BYTES * min(1, seconds))
        self.brokers, self.warm = Brokers(bin_folder), machine.WarmMemory(self.max_bytes * 5 // 4)
        self.shared, self.stack = None, contextlib.ExitStack()
        self.taken = {}  # by subject: the samples that were taken together with another subject's

    def sample(self, case, subject):
        if case == cases.START:
            return startup.start(subject, self.bin, self.warm, self.seconds)
        if case == cases.IDLE:
            return startup.idle_partitions(self.bin, self.seconds)
        if subject == cases.BARE_TCP:
            size, from_start = self.count(case) * case.size, case.mode == "tcp-from-start"
            return {"rate": self.brokers.link.bare_rate(case.round_trip, size, from_start) / case.size}
        broker, client = self.broker(case.broker), self.clients[subject]
        machine.use_huge_pages(case.partitions <= FEW_PARTITIONS and case.topics == 1 and not case.rate)
        if case.is_transfer:
            return self.transfer(case, subject, broker)
        if case.is_everyday:
            with Topic(broker, case.partitions) as topic:
                return self.everyday(case, client, topic)
        if case.reads_backlog:
            return self.consume(case, client, self.shared_topic(case, broker))
        if case.topics > 1:
            return self.first_sends(case, client, self.shared_topic(case, broker))
        if case.broker == cases.STEADY_KAFKA:
            return without_compiling(lambda: self.write(self.produce_to_jvm, case, client, broker))
        return self.write(self.latency if case.is_latency else self.produce, case, client, broker)

    def write(self, measure: Callable[..., dict], case: cases.Case, client: clients.Client, broker: Cluster) -> dict:
        """Calls measure(case, client, topic), with a new topic unless that takes too long to create."""
        if case.partitions > FEW_PARTITIONS:
            return measure(case, client, self.shared_topic(case, broker))
        with Topic(broker, case.partitions) as topic:
            return measure(case, client, topic)

    def end_case(self):
        self.shared, self.taken = None, {}
        self.stack.close()
        self.warm.hold()

    def recover(self, case):
        """Discards the broker after a failure, so that the next sample gets a fresh one."""
        try:
            self.brokers.release(case.broker)
        finally:
            self.end_case()

    def close(self):
        self.brokers.close()

    def broker(self, name):
        is_new = name not in self.brokers.running
        machine.use_huge_pages(False)
        broker = self.brokers.get(name)
        if is_new and name in cases.KAFKAS:  # for its JIT compiler, with many small requests and then large ones
            ours = clients.Klamm(self.bin)
            loads = [(cases.PARTITIONS[1], ours), (dataclasses.replace(cases.LARGE, pinned=True), ours)]
            for case, client in [(cases.PARTITIONS[1], self.clients.get(cases.LIBRDKAFKA, ours)), *loads]:
                with Topic(broker, case.partitions) as topic:
                    self.run(case, client, topic, self.window(case, 1, 3))
        return broker

    def shared_topic(self, case, broker):
        if self.shared is None:
            topic = ManyTopics(broker, case.topics) if case.topics > 1 else Topic(broker, case.partitions)
            self.shared = self.stack.enter_context(topic)
            if case.mode == "consume":
                filling = dataclasses.replace(case, mode="produce", pinned=True, round_trip=0)
                self.run(filling, clients.Klamm(self.bin), self.shared, self.window(case, 0, 100))
            elif case.reads_backlog:
                self.fill_small_batches(case, self.shared)
        return self.shared

    def count(self, case):
        """Returns the maximum number of records in a sample."""
        if case.megabytes:
            return min(int(case.megabytes * 1e6 * self.seconds), self.max_bytes) // case.size
        if case.reads_backlog and case.mode != "consume":
            return int(BACKLOG_RECORDS * min(1, self.seconds))
        return self.max_bytes // (case.size + 20)

    def fill_small_batches(self, case, topic):
        options = {"bootstrap": topic.broker.bootstrap, "topic": topic.name, "payload": self.payload(case)}
        options |= {"size": case.size, "count": self.count(case), "keys": BACKLOG_KEYS}
        settings = BACKLOG_PRODUCER | {"compression.type": case.codec}
        run(*clients.Klamm(self.bin).command("fill"), *words(options, settings))
        topic.expect(options["count"])

    def window(self, case, warm_up, length=1):
        millis, count = 1000 * self.seconds, self.count(case)
        return {"count": count, "warmup-millis": round(warm_up * millis), "millis": round(length * millis)}

    def payload(self, case):
        size = CORES_PAYLOAD_BYTES if case.times_threads else PAYLOAD_BYTES[case.codec != "none"]
        lines = max(2, size // case.size)
        path = self.brokers.folder / f"payload-{case.size}-{lines}"
        if not path.exists():
            payload.write(path, case.size, lines)
        return path

    def command(self, case, client, topic, options):
        broker, settings = topic.broker, client.settings(case) | dict(case.settings)
        options = options | client.options(case) | {"bootstrap": broker.bootstrap, "topic": topic.name}
        options |= {"payload": self.payload(case), "size": case.size, "partitions": case.partitions}
        options |= {"keys": int(case.keys), "threads": case.threads, "pace": case.pace}
        if case.times_threads:
            options["thread-times"] = 1
        if case.broker in (cases.WITH_TLS, cases.THREE_WITH_TLS):
            options["bootstrap"], settings = broker.tls_bootstrap, settings | client.tls(broker.authority)
        if case.reads_backlog:
            options["group"] = next(Topic.names)
        return [*client.command(case.mode), *words(options, settings)]

    def run(self, case, client, topic, options):
        return self.run_together(case, [self.command(case, client, topic, options)], 10)[0]

    def run_together(self, case: cases.Case, commands: list[list], limit: float) -> list[dict]:
        """Returns the result of each program. They get 30 s, and `limit` times --seconds."""
        warm = None if case.is_latency else self.warm
        with self.brokers.link.round_trip(case.round_trip) if case.round_trip else contextlib.nullcontext():
            finished = machine.run_together(commands, self.brokers.folder, 30 + limit * self.seconds, warm)
        return [result_of(program) for program in finished]

    def transfer(self, case: cases.Case, subject: str, broker: Cluster) -> dict:
        """Measures the peers at the same time, because each needs a minute and almost no CPU."""
        if subject not in self.taken:
            peers = [peer for peer in cases.TRANSFER_PEERS if peer in self.clients]
            subjects = peers if subject in peers else [subject]
            self.taken |= zip(subjects, self.transfer_together(case, subjects, broker))
        return self.taken.pop(subject)

    def transfer_together(self, case: cases.Case, subjects: list[str], broker: Cluster) -> list[dict]:
        options = self.window(case, 0, TRANSFER_LIMIT + 10 / self.seconds)  # 10 s to start, even in a short run
        with contextlib.ExitStack() as stack:
            if case.reads_backlog:
                topics = [self.shared_topic(case, broker)] * len(subjects)
            else:
                topics = [stack.enter_context(Topic(broker, case.partitions)) for _ in subjects]
            commands = [self.command(case, self.clients[name], topic, options) for name, topic in zip(subjects, topics)]
            results = self.run_together(case, commands, TRANSFER_LIMIT)
            for result, topic in zip(results, topics):
                stored = final_record_count(topic)
                check_stored(result | {"sent": stored} if case.reads_backlog else result, stored)
        return [transfer_sample(result, options["count"]) for result in results]

    def throughput(self, case, client, topic):
        result = self.run(case, client, topic, self.window(case, *durations(case, client)))
        fields = ["rate", "cpu_ns", "memory_mb", *["connections"] * bool(case.round_trip)]
        sample = {field: result[field] for field in fields}
        return result, sample | (threads.client_figures(result) if result.get("threads") else {})

    def produce(self, case, client, topic):
        before, cpu = topic.records(), machine.cluster_cpu(topic.broker)
        result, sample = self.throughput(case, client, topic)
        stored = final_record_count(topic) - before
        cpu = machine.cluster_cpu(topic.broker) - cpu
        check_stored(result, stored)
        if case.times_threads:
            sample["stored_bytes"] = topic.stored_bytes() / stored
        return sample | {"broker_us_per_mb": cpu * 1e6 / (stored * case.size / 1e6)}

    def produce_to_jvm(self, case: cases.Case, client: clients.Client, topic: Topic) -> dict:
        """Starts when the broker has finished its earlier work, and leaves its JIT compiler out of its CPU time."""

        def clocks() -> list[float]:
            pid, parts = topic.broker.processes[1].pid, (threads.COMPILERS, threads.COLLECTORS)
            return [machine.cluster_cpu(topic.broker), *(threads.seconds_of(pid, names) for names in parts)]

        machine.await_quiet(topic.broker, 10 * self.seconds)
        before, sample = clocks(), self.produce(case, client, topic)
        total, compiling, collecting = (now - then for now, then in zip(clocks(), before))
        sample["broker_us_per_mb"] *= 1 - compiling / total
        return sample | {"compiling_percent": 100 * compiling / total, "collecting_percent": 100 * collecting / total}

    def first_sends(self, case: cases.Case, client: clients.Client, topics: ManyTopics) -> dict:
        before = topics.records()
        result = self.run(case, client, topics, {"count": case.topics})
        topics.expect(before + len(topics.members))
        return {"cpu_ms": result["cpu_ms"]}

    def consume(self, case, client, topic):
        result, sample = self.throughput(case, client, topic)
        if result["done"] > topic.records():
            raise VerificationError(f"{result['done']} records read, but only {topic.records()} in the topic")
        if case.round_trip:  # a clock that starts at the first record would flatter a large first fetch
            sample["rate"] = result["done"] / result["seconds"]
        return sample

    def latency(self, case, client, topic):
        count = int(case.rate * self.seconds)
        options = {"rate": case.rate, "count": count, "warmup": int(count * max(1, client.warm_up))}
        with machine.sharp_timers():
            result = self.run(case, client, topic, options | {"warmup-rate": case.rate})
        check_timed(result, options, topic.records())
        return {field: result[field] for field in LATENCY_FIELDS}

    def everyday(self, case, client, topic):
        options = everyday.options(case, client, self.seconds)
        result, requests = everyday.run(self.command(case, client, topic, options), topic.broker)
        check_timed(result, options, topic.records())
        if requests <= 0 or result["cpu_us"] <= 0:
            raise VerificationError(
                f"impossible figures: {requests} Produce requests, and {result['cpu_us']} µs per record"
            )
        return everyday.sample(result, requests)
