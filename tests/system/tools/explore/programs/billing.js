// Copies the topic orders to invoices with kafkajs, at least once, until SIGTERM:  billing.js correct|missing-await
//
// The bug: the handler returns before its invoice is stored, so kafkajs commits too early.
const { Kafka, Partitioners, logLevel } = require('kafkajs')

async function main() {
  const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','), logLevel: logLevel.ERROR })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100, heartbeatInterval: 200 })
  consumer.on(consumer.events.CRASH, () => process.exit(1))
  let sent = Promise.resolve()
  process.on('SIGTERM', async () => {
    await consumer.disconnect()
    await sent
    await producer.disconnect()
  })
  await producer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    autoCommitThreshold: 3,
    eachMessage: async ({ message: { key, value } }) => {
      const send = () => producer.send({ topic: 'invoices', messages: [{ key, value }] })
      if (process.argv[2] === 'missing-await') sent = sent.then(send)
      else await send()
    },
  })
}

main()
