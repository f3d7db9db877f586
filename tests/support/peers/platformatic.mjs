// The @platformatic/kafka peer. It has only the `member` command of tests/support/peers/README.md, for KIP-848.
// The library has no rebalance listener, so this program watches the assignment and reports it a little late.
import { createRequire } from 'node:module'

const { Consumer, stringDeserializers } = await import(createRequire(import.meta.url).resolve('@platformatic/kafka'))

const [, bootstrap, topic, ...words] = process.argv.slice(2)
const settings = Object.fromEntries(words.map(word => word.split('=')))
const emit = (name, fields) => console.log(JSON.stringify({ name, timestamp: Date.now(), ...fields }))

const consumer = new Consumer({
  clientId: 'platformatic',
  bootstrapBrokers: bootstrap.split(','),
  groupId: settings['group.id'],
  groupProtocol: settings['group.protocol'],
  deserializers: stringDeserializers
})

let held = []
function reportAssignment () {
  const now = (consumer.assignments ?? []).flatMap(one => one.partitions)
  for (const [name, from, to] of [['partitions_revoked', held, now], ['partitions_assigned', now, held]]) {
    const partitions = from.filter(number => !to.includes(number)).map(partition => ({ topic, partition }))
    if (partitions.length > 0) emit(name, { partitions })
  }
  held = now
}
setInterval(reportAssignment, 20)

let committed = Promise.resolve()
process.on('SIGTERM', async () => {
  await committed
  await consumer.close(true)
  emit('shutdown_complete')
  process.exit(128 + 15)
})

emit('startup_complete')
const options = { topics: [topic], mode: 'committed', fallbackMode: 'earliest', autocommit: false, maxWaitTime: 200 }
for await (const record of await consumer.consume(options)) {
  const { partition, key = null, value } = record
  committed = record.commit()
  emit('record_data', { topic, partition, offset: Number(record.offset), key, value })
  await committed
}
