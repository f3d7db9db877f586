// Runs the transaction commands of ../README.md with kafkajs.
const readline = require('readline')
const { Kafka, logLevel } = require('kafkajs')

const kafka = new Kafka({ brokers: process.argv[2].split(','), logLevel: logLevel.NOTHING, connectionTimeout: 30000, retry: { retries: 10 } })
let producer, transaction

const commands = {
  async init(transactionalId) {
    producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
  },
  async begin() {
    transaction = await producer.transaction()
  },
  async send(topic, ...values) {
    await transaction.send({ topic, messages: values.map(value => ({ value })) })
  },
  async offset(consumerGroupId, topic, offset) {
    await transaction.sendOffsets({ consumerGroupId, topics: [{ topic, partitions: [{ partition: 0, offset }] }] })
  },
  commit: () => transaction.commit(),
  abort: () => transaction.abort(),
  async read(topic, last) {
    const consumer = kafka.consumer({ groupId: `kafkajs-${topic}`, readUncommitted: false, maxWaitTimeInMs: 50 })
    const values = []
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await new Promise(resolve => consumer.run({
      autoCommit: false,
      async eachMessage({ message }) {
        values.push(message.value.toString())
        if (values.includes(last)) resolve()
      },
    }))
    await consumer.disconnect()
    return values
  },
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [command, ...args] = line.split(' ')
    try {
      console.log('ok', ...(await commands[command](...args) ?? []))
    } catch (error) {
      console.log('error', error.type, error.message)
    }
  }
  process.exit(0)
}

main()
