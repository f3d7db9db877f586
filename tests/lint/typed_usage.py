"""Uses the package, for check_types.py. mypy must find each marked mistake, because it reports an unused `ignore`."""

import klamm


async def use(p: klamm.Producer, c: klamm.Consumer, a: klamm.aio.Consumer) -> int:
    p.send("t", 1)  # type: ignore[arg-type]
    c.commit(timeout="1")  # type: ignore[arg-type]
    n: int | None = klamm.Consumer({}, value_deserializer=len).poll()[0].value
    n = klamm.Consumer({}).poll()[0].value  # type: ignore[assignment]
    klamm.Producer({}, value_serializer=hex).send("t", n, key=b"")
    n = klamm.ShareConsumer({}, value_deserializer=len).poll()[0].value
    n = (await klamm.aio.ShareConsumer({}).poll())[0].value  # type: ignore[assignment]
    klamm.ShareConsumer({}).acknowledge(c.poll()[0], 1)  # type: ignore[arg-type]
    c.commit(a.positions())
    return (await a.poll())[0].offset + c.end_offsets([("t", 0)])[klamm.TopicPartition("t", 0)]
