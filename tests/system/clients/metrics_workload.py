"""The command `measure` of TablePeer.java, with Klamm's clients: metrics_workload.py FROM TO KEY=VALUE..."""

import sys

import klamm


def print_metrics(stage, metrics):
    for group, name, tags, value in metrics:
        print(stage, group, name, ",".join(f"{key}={tags[key]}" for key in sorted(tags)), value, sep=";")


def measure(source, target, *pairs):
    config = dict(pair.split("=") for pair in pairs)
    with klamm.Consumer(config) as consumer, klamm.Producer(config) as producer, klamm.Admin(config) as admin:
        consumer.subscribe([source])
        records = consumer.poll(60)
        print_metrics("first", consumer.metrics())
        while True:
            for record in records:
                producer.send(target, record.value)
            consumer.commit()
            if records[-1].key == b"last":
                break
            records = consumer.poll(60)
        producer.send(target, "x" * 2_000_000, on_delivery=lambda *_: None)
        producer.flush()
        admin.describe_cluster()
        print_metrics("last", consumer.metrics() + producer.metrics() + admin.metrics())


if __name__ == "__main__":
    measure(*sys.argv[1:])
