"""Live traffic for the tests of services."""

import concurrent.futures
import contextlib
import itertools
import threading
from functools import partial

import klamm


@contextlib.contextmanager
def traffic(kafka, order_of):
    """Sends about 500 orders a second, whose key and value are order_of(number).

    Yields a list, which has (key, value, metadata) for each of them after the block.
    """
    orders, is_over = [], threading.Event()

    def report(key, value, sent, error):
        assert not error, error
        orders.append((key, value, sent))

    def send():
        with klamm.Producer(kafka.client_config()) as producer:
            for key, value in map(order_of, itertools.count()):
                producer.send("orders", value, key=key, on_delivery=partial(report, key, value))
                if is_over.wait(0.002):
                    return

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sending = pool.submit(send)
        try:
            yield orders
        finally:
            is_over.set()
            sending.result()
