"""Tests the explorer's verdict on programs whose result depends on how long a fault lasts, or on what follows it."""

import json
import os
import subprocess
import sys
import textwrap

import pytest
from klammtest.run import BIN

SETUP = "for t in orders invoices own; do klamm topics --create --topic $t; done; klamm send orders tea"
CHECK = 'found=$(klamm tail invoices --from-beginning | xargs); echo "invoices: [$found]"; [ "$found" = tea ]'
PRELUDE = """
import json, os, sys, time
from confluent_kafka import *
os.chdir(os.environ["KLAMM_RUN_DIR"])
config = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}

def read(topics, settings={}):
    global consumer
    usual = {"group.id": "g", "auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 10}
    consumer = Consumer(config | usual | settings)
    consumer.subscribe(topics)
    while True:
        if (record := consumer.poll(0.1)) is not None and not record.error():
            yield record

def send(value, topic="invoices", settings={}):
    errors, producer = [], Producer(config | settings)
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return errors[0] is None
"""
SERVICE = "--until-committed=g"


def explore(program, *options, nodes=1, check=CHECK):
    command = [BIN / "klamm", "explore", "--json", "--repeat=1", "--jobs=2", f"--nodes={nodes}", *options]
    command += ["--setup", SETUP, "--check", check, "--", sys.executable, "-c", PRELUDE + textwrap.dedent(program)]
    environment = os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}"}
    return json.loads(subprocess.run(command, env=environment, stdout=subprocess.PIPE, timeout=200).stdout)


def losses(report):
    return [finding["fault"].split()[0] for finding in report["findings"] if "invoices: []" in finding["output"]]


def test_a_hang_outlasts_the_timer_of_automatic_commits():
    program = """
        for order in read(["orders"], {"enable.auto.commit": True}):
            send(order.value()) or os._exit(1)
            consumer.commit(order)
        """
    report = explore(program, SERVICE, "--api=Produce")
    assert losses(report) == ["crash-in-hang"], report
    assert "the program is killed" in str(report["findings"][-1]["timeline"])  # and not stopped for having no lag


def test_a_program_that_gives_up_during_a_hang_gets_no_second_chance():
    program = "producer = Producer(config); producer.produce('invoices', 'tea'); producer.flush(2); os._exit(0)"
    assert losses(explore(program, "--replay=crash-in-hang Produce#1")) == ["crash-in-hang"]


def test_a_rejection_outlasts_three_retries():
    report = explore("any(send('tea') for attempt in range(3))", "--fault=reject,reject-long")
    assert losses(report) == ["reject-long"], report


def test_a_program_may_retry_for_ever_even_with_a_timeout_below_the_fault():
    report = explore("while not send('tea'): time.sleep(0.1)", "--fault=reject-long", "--timeout=5s")
    assert report["result"] == "passed" and "the longest lasted 6" in report["untried"][-1], report


def test_a_repeat_after_an_eviction_is_shown_as_such():
    program = """
        settings = {"heartbeat.interval.ms": 100, "session.timeout.ms": 2000, "max.poll.interval.ms": 2000}
        for order in read(["orders"], settings):
            os.system("echo >> charges")
            send(order.value())
            consumer.commit(order)
        """
    check = '[ $(wc -l < "$KLAMM_RUN_DIR/charges") = 1 ]'
    options = SERVICE, "--replay=crash-in-hang Produce#1", "--override=group.min.session.timeout.ms=1"
    (finding,) = explore(program, *options, check=check)["findings"]
    assert "evicted from group g" in finding["summary"] and "max.poll.interval.ms" in finding["hint"], finding


@pytest.mark.parametrize("nodes", [2, 3])
def test_a_write_with_acks_1_dies_with_its_leader(nodes):
    report = explore("assert send('tea', settings={'acks': 1})", "--fault=kill-leader", nodes=nodes)
    assert losses(report) == ["kill-leader"], report


def test_a_pass_names_the_writes_that_it_could_not_lose():
    program = "send('', 'own', {'acks': 0}); assert send('tea', settings={'acks': 1})"
    report = explore(program, "--fault=reject,kill-leader")
    assert report["result"] == "passed", report
    assert "acks=0 to own" in str(report["untried"]) and "acks=1 to invoices" in str(report["untried"])


@pytest.mark.parametrize("seems_to_wait", [False, True])
def test_a_successor_may_commit_a_checkpointed_transaction(seems_to_wait):
    program = f"""
        from klammtest.wire import Wire
        wire = Wire(config["bootstrap.servers"])
        if not os.path.exists("checkpoint"):
            producer = Producer(config | {{"transactional.id": "sink"}})
            producer.init_transactions()
            producer.begin_transaction()
            producer.produce("invoices", "tea")
            producer.flush()
            (state,) = wire.call("DescribeTransactions", 0, transactionalIds=["sink"])["transactionStates"]
            with open("checkpoint", "w") as file:
                json.dump(dict(producerId=state["producerId"], producerEpoch=state["producerEpoch"]), file)
        elif {seems_to_wait}:
            wire.end_offsets("invoices", 1)
            time.sleep(0.5)
        saved = json.load(open("checkpoint"))
        sys.exit(wire.call("EndTxn", 2, transactionalId="sink", committed=True, **saved)["errorCode"])
        """
    report = explore(program, "--api=EndTxn", "--fault=crash-before,reject")
    assert (report["result"], report["runs"]) == ("passed", 2), report


def test_a_successor_with_a_new_id_does_not_wait_for_the_transaction_timeout():
    program = """
        producer = Producer(config | {"transactional.id": str(os.getpid()), "transaction.timeout.ms": 900000})
        producer.init_transactions()
        for order in read(["orders"]):
            producer.begin_transaction()
            producer.produce("invoices", order.value())
            producer.send_offsets_to_transaction([TopicPartition("orders", 0, 1)], consumer.consumer_group_metadata())
            producer.commit_transaction()
        """
    options = SERVICE, "--replay=crash-before EndTxn#1", "--timeout=10m"
    (finding,) = explore(program, *options, check=CHECK + " && exit 7")["findings"]  # only a finding has a timeline
    assert finding["failure"] == "the check exited with code 7"
    for event in "in group g expire", "is aborted, as after its timeout of 900 s":
        assert event in str(finding["timeline"])


def test_the_transaction_of_a_replaced_producer_does_not_hide_the_result():
    program = """
        for name in "first", "second":
            producer = Producer(config | {"transactional.id": name})
            producer.init_transactions()
            producer.begin_transaction()
            try:
                for topic in "invoices", "own":
                    producer.produce(topic, "tea")
                    producer.flush()
                sys.exit(producer.commit_transaction())
            except KafkaException:
                pass
        """
    report = explore(program, "--replay=reject Produce#2")
    assert report["result"] == "passed", report


def test_a_service_that_meets_the_fault_while_it_stops_may_finish_at_its_next_start():
    program = """
        import signal
        def empty_outbox(*_):
            time.sleep(0.01)
            send(open("outbox").read())
            os._exit(0)
        signal.signal(signal.SIGTERM, empty_outbox)
        for order in read(["orders"]):
            with open("outbox", "wb") as outbox:
                outbox.write(order.value())
            consumer.commit(order)
        """
    report = explore(program, SERVICE, "--fault=lose-request,reject,reject-long", "--api=Produce")
    assert (report["result"], report["runs"]) == ("passed", 3), report


def test_a_changelog_is_not_input():
    program = """
        for record in read(["orders", "own"]):
            if record.topic() == "orders":
                assert send("billed", "own") and send(record.value())
                consumer.commit(record)
        """
    report = explore(program, SERVICE, "--fault=crash-before", "--api=Produce", "--timeout=15s")
    assert report["result"] == "passed" and "Waiting longer for own" in str(report["untried"]), report


def test_a_slow_retry_topic_is_input_even_if_only_a_fault_fills_it():
    program = """
        for record in read(["orders", "own"]):
            time.sleep(4 if record.topic() == "own" else 0)
            assert send(record.value(), settings={"retries": 0}) or send(record.value(), "own")
            consumer.commit(record, asynchronous=False)
        """
    report = explore(program, SERVICE, "--fault=lose-response,reject", "--api=Produce", "--timeout=20s")
    assert (report["runs"], [finding["output"] for finding in report["findings"]]) == (
        2,
        ["invoices: [tea tea]"],
    ), report
