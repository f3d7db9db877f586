"""Runs examples/fastapi-service with one caller, who posts the orders that the file `accepted` does not list yet.

It exits when the service has committed all orders, or with an error when the health check fails.
"""

import json
import os
import time

from fastapi.testclient import TestClient

import klamm
from service import app

config = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
os.environ["KAFKA_CONFIG"] = json.dumps(config | {"auto.commit.interval.ms": 20, "heartbeat.interval.ms": 200})
os.environ["REGISTRY_URL"] = os.environ["SCHEMA_REGISTRY_URL"]
ORDERS = ("orders", 0)

with TestClient(app) as caller, open("accepted", "a+", buffering=1) as accepted:
    accepted.seek(0)
    for number, item in list(enumerate(["tea", "gold", "cake"], 1))[len(accepted.readlines()) :]:
        while caller.post("/orders", json={"id": f"<{number}>", "customer": "ann", "item": item}).status_code != 202:
            pass
        print(number, file=accepted)
    with klamm.Consumer(config | {"group.id": "billing", "enable.auto.commit": False}) as observer:
        end = observer.end_offsets([ORDERS])[ORDERS]
        while getattr(observer.committed([ORDERS]).get(ORDERS), "offset", 0) < end:
            caller.get("/health").raise_for_status()
            time.sleep(0.05)
