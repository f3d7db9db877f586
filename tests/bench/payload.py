"""Generates seeded JSON log lines, the same for every client.

All lines are distinct and have exactly the requested size.
"""

import json
import random

WORDS = (
    "timeout connection refused retry accepted user session order payment cart inventory shipped queue worker cache "
    "miss hit index rebuilt replica lag leader elected snapshot written disk full warning request served "
    "upstream closed token expired renewed partition assigned revoked commit offset reset schema "
    "upgraded metric flushed trace sampled"
).split()
LEVELS = ["DEBUG", "INFO", "INFO", "INFO", "INFO", "WARN", "ERROR"]
SERVICES = ["checkout", "billing", "search", "catalog", "gateway", "auth", "mailer"]


def line(rng, moment, size):
    """Returns one line of `size` bytes, which must be at least 70."""
    fields = {"ts": moment, "level": rng.choice(LEVELS), "svc": rng.choice(SERVICES)}
    if size >= 300:
        fields.update(
            host=f"node-{rng.randrange(40)}",
            trace=f"{rng.getrandbits(64):016x}",
            path=f"/v1/{rng.choice(WORDS)}/{rng.randrange(10 ** 6)}",
            status=rng.choice([200, 200, 200, 204, 301, 404, 500]),
            ms=round(rng.expovariate(0.05), 3),
        )
    room = size - len(json.dumps({**fields, "msg": ""}, separators=(",", ":")))
    text = ""
    while len(text) < room:
        text += rng.choice(WORDS) + (f"={rng.randrange(10 ** 4)} " if rng.random() < 0.2 else " ")
    return json.dumps({**fields, "msg": text[:room]}, separators=(",", ":"))


def write(path, size, lines, seed=7):
    rng, moment = random.Random(seed * 1_000_003 + size), 1_700_000_000_000
    with open(path, "w", encoding="ascii") as file:
        for number in range(lines):
            moment += rng.randrange(50)
            text = line(rng, moment, size)
            assert len(text) == size, (size, text)
            file.write(text + ("\n" if number + 1 < lines else ""))
