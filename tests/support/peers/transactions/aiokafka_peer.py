"""Runs the transaction commands of ../README.md with aiokafka."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError

BOOTSTRAP = sys.argv[1]


class Peer:
    async def init(self, transactional_id):
        self.producer = AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id=transactional_id)
        await self.producer.start()

    async def begin(self):
        await self.producer.begin_transaction()

    async def send(self, topic, *values):
        await asyncio.gather(*[await self.producer.send(topic, value.encode()) for value in values])

    async def offset(self, group, topic, offset):
        await self.producer.send_offsets_to_transaction({TopicPartition(topic, 0): int(offset)}, group)

    async def commit(self):
        await self.producer.commit_transaction()

    async def abort(self):
        await self.producer.abort_transaction()

    async def read(self, topic, last):
        values = []
        async with AIOKafkaConsumer(
            topic, bootstrap_servers=BOOTSTRAP, isolation_level="read_committed", auto_offset_reset="earliest"
        ) as consumer:
            while last not in values:
                values.append((await consumer.getone()).value.decode())
        return values


async def main():
    peer = Peer()
    while words := (await asyncio.to_thread(sys.stdin.readline)).split():
        try:
            print("ok", *await getattr(peer, words[0])(*words[1:]) or [], flush=True)
        except KafkaError as error:
            print("error", repr(error), flush=True)


asyncio.run(main())
