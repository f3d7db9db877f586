"""The programs to explore, and what each promises. steps.sh runs the commands, and defines their functions."""

import dataclasses
import pathlib
import shlex

from klammtest import kafka, peers
from klammtest.run import ROOT

PROGRAMS = pathlib.Path(__file__).resolve().parent / "programs"
ONE_NODE = "--nodes=1"


@dataclasses.dataclass
class Case:
    name: str
    program: str
    check: str
    setup: str = "orders | fill 2; create 2 invoices"
    options: str = ""  # for klamm explore
    found_by: str = ""  # the faults that must each expose its bug; empty for a correct program
    sample: str = ONE_NODE  # further options for --sample; None leaves it out


def quoted(*words):
    return shlex.join(map(str, words))


def only(faults, apis):
    return f"{ONE_NODE} --fault={faults} --api={apis}"


SERVICE = "--until-committed billing"
EXACTLY_ONCE = "records invoices | exactly_once orders"
IDEMPOTENT = "records invoices | once_unless_repeated orders"
AT_LEAST_ONCE = "records invoices | at_least_once orders"


def other_clients():
    """Yields the programs that judge the explorer."""
    clients = {
        "confluent": (quoted(peers.confluent(), PROGRAMS / "confluent_billing.py"), ""),
        "java": (quoted(*kafka.java("Billing", class_path=peers.compile_java("billing-java", PROGRAMS))), ""),
        "franz": (quoted(peers.franz_program(PROGRAMS / "billing.go")), SERVICE),
        "kafkajs": (quoted("env", f"NODE_PATH={peers.kafkajs()}", "node", PROGRAMS / "billing.js"), SERVICE),
    }
    for client, variant, check, found_by, sample in [
        ("confluent", "at-least-once", IDEMPOTENT, "", "lose-response,crash-before,reject Produce"),
        ("confluent", "transactions", EXACTLY_ONCE, "", "reject,evict,crash-after TxnOffsetCommit"),
        ("confluent", "no-idempotence", IDEMPOTENT, "lose-response kill-node", "lose-response,kill-node Produce"),
        ("confluent", "early-commit", IDEMPOTENT, "crash-before reject", "reject Produce"),
        ("confluent", "ignored-reports", IDEMPOTENT, "reject", "reject Produce"),
        ("confluent", "no-rewind", EXACTLY_ONCE, "reject", "reject TxnOffsetCommit"),
        ("confluent", "outside-commit", EXACTLY_ONCE, "crash-before crash-after evict", "crash-after EndTxn"),
        ("java", "correct", IDEMPOTENT, "", None),
        ("java", "commit-in-finally", IDEMPOTENT, "reject", None),
        ("franz", "correct", EXACTLY_ONCE, "", "evict TxnOffsetCommit"),
        ("franz", "stale-cache", EXACTLY_ONCE, "evict reject", "evict TxnOffsetCommit"),
        ("kafkajs", "correct", AT_LEAST_ONCE, "", "lose-request OffsetCommit"),
        ("kafkajs", "missing-await", AT_LEAST_ONCE, "crash-before", "crash-before Produce"),
    ]:
        command, options = clients[client]
        if variant in ("transactions", "no-rewind"):
            options = ONE_NODE  # avoids a bug in librdkafka; see the program
        setup = "orders | fill 1; create 1 invoices"
        sample = sample and only(*sample.split())
        yield Case(f"{client}-{variant}", f"exec {command} {variant}", check, setup, options, found_by, sample)


def producer_examples():
    for name in ("simple-producer", "c-producer"):
        check = "records orders 'line %s' | once_unless_repeated seq -f 'line %g' 9"
        yield Case(name, f"seq 9 | {name} $KLAMM_BOOTSTRAP orders", check, "create 1 orders")
    check = "records orders '%o %s' | grep -Fxf out | exactly_once cat out"
    check += "; records orders %s | once_unless_repeated seq 3"
    yield Case("asio-server", "call_asio_server", check, "create 1 orders")
    program = "evolving-schema $KLAMM_BOOTSTRAP $SCHEMA_REGISTRY_URL orders > out"
    check = "grep ^new out | cut -d' ' -f3 | once_unless_repeated printf '%s\\n' tea cheese bread"
    yield Case("evolving-schema", program, check, "create 1 orders", "--registry-port=0")


def consumer_examples():
    def case(name, program, check, options=""):
        return Case(name, program, check, "orders | fill 2", options)

    for name in ("simple-consumer", "c-consumer"):
        program = f"{name} $KLAMM_BOOTSTRAP orders billing $(uncommitted billing) >> out"
        yield case(name, program, "once_unless_repeated seq 9 < out; [ $(uncommitted billing) = 0 ]")
    # A commit that fails while these two close is only logged.
    check = "[ $(uncommitted {}) = 0 ] || {{ ! is_transient && grep -E 'commit failed|not committed' log; }}"
    program = "[ $(uncommitted pool) = 0 ] || worker-pool $KLAMM_BOOTSTRAP orders $(uncommitted pool) 2> log"
    # After an eviction, it also counts the records that it repeats, and so stops early.
    yield case("worker-pool", program, "[[ $KLAMM_FAULT = evict* ]] || " + check.format("pool"))
    program = "commit-patterns $KLAMM_BOOTSTRAP orders auto 2> log"
    yield case("commit-patterns-auto", program, check.format("commit-auto"))
    for how in ("sync", "async", "partition"):
        check = f"[ $(uncommitted commit-{how}) = 0 ]"
        yield case(f"commit-patterns-{how}", f"commit-patterns $KLAMM_BOOTSTRAP orders {how}", check)
    program = "exec graceful-shutdown $KLAMM_BOOTSTRAP orders"
    yield case("graceful-shutdown", program, "[ $(uncommitted graceful) = 0 ]", "--until-committed graceful")
    # It neither produces nor commits. Its table has a primary key, so a duplicate makes it fail.
    program = "sqlite-offsets $KLAMM_BOOTSTRAP orders orders.db > out"
    yield case("sqlite-offsets", program, "grep ', 9 in all' out", "--api Fetch,ListOffsets")


def service_examples():
    yield Case(
        "job-queue",
        "exec job-queue $KLAMM_BOOTSTRAP orders invoices",
        "records invoices | sort | at_least_once orders",
        options="--until-committed workers",
        sample=only("lose-request,crash-after,reject-long", "ShareAcknowledge,Produce"),
    )
    yield Case(
        "health-check",
        "exec health-check $KLAMM_BOOTSTRAP orders 0 60",
        "records orders-copy | once_unless_repeated orders; [ $(uncommitted copier) = 0 ]",
        "orders | fill 2; create 2 orders-copy",
        "--until-committed copier",
    )
    yield Case(
        "order-service",
        "exec order-service $KLAMM_BOOTSTRAP",
        "check_billing",
        "printf '%s\\n' 'ann 1 tea' 'bob 2 water' 'kim 3 juice' | fill 2; create 1 invoices",
        SERVICE,
    )
    folder = quoted(ROOT / "examples" / "fastapi-service")
    yield Case(
        "fastapi-service",
        f"PYTHONPATH=$PYTHONPATH:{folder} exec {quoted(peers.fastapi(), '-B', PROGRAMS / 'shop.py')}",
        "check_shop",
        "create 1 orders invoices",
        "--registry-port=0",
        sample=only("crash-before", "Produce"),
    )


def loops():
    """Yields ParallelConsumer and the exactly-once loop, in C++ and Python."""
    classic, kip848 = "heartbeat.interval.ms=200", "group.protocol=consumer"
    peer = "klamm-processing-peer $KLAMM_BOOTSTRAP orders billing auto.commit.interval.ms=20"
    script = quoted(peers.pytest(), PROGRAMS / "parallel.py")
    for name, program, separator, sample in [
        ("parallel-classic", f"{peer} {classic}", " ", ""),
        ("parallel-kip848", f"{peer} {kip848}", " ", None),
        (
            "parallel-retry-topics",
            f"{peer} {classic} --retry-topic=50 --retry-topic=100",
            "-",
            only("crash-before", "Produce"),
        ),
        ("parallel-python", f"{script} threads", " ", only("reject,evict,crash-before", "Produce,OffsetCommit")),
        ("parallel-asyncio", f"{script} asyncio", "-", None),
    ]:
        yield Case(
            name, f"exec {program} >> out", f"check_plans '{separator}'", "plans | fill 2", SERVICE, sample=sample
        )
    arguments, settings = "$KLAMM_BOOTSTRAP orders invoices billing", f"max.poll.records=3 {classic}"
    example = f"exactly-once {arguments} billing consumer.max.poll.records=3"
    script = quoted(peers.pytest(), peers.SOURCES / "transactions" / "upper_case.py")
    for name, program, sample in [
        ("exactly-once-classic", f"{example} consumer.{classic}", ""),
        ("exactly-once-kip848", f"{example} consumer.{kip848}", None),
        ("exactly-once-python", f"{script} {arguments} blocking {settings}", only("reject,evict", "Produce,EndTxn")),
        ("exactly-once-asyncio", f"{script} {arguments} asyncio {settings}", None),
    ]:
        yield Case(name, f"exec {program}", EXACTLY_ONCE, options=SERVICE, sample=sample)


def all_cases():
    return [*other_clients(), *loops(), *service_examples(), *consumer_examples(), *producer_examples()]
