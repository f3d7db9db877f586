#include "copy/ordered_writer.h"

#include "base/format.h"
#include "common/terminal.h"

namespace klamm::tools::copy {
namespace {

Config writerConfig(const Cluster& cluster) {
  constexpr std::size_t kMaxRecordBytes = 64 << 20;  // the topic's own limit decides
  Config config{{"max.request.size", kMaxRecordBytes}, {"buffer.memory", kMaxRecordBytes}};
  config.merge(cluster.config(ClientKind::Producer));
  if (config.has("transactional.id")) throw UsageError("klamm copy uses no transactions: remove transactional.id");
  // With more in flight, a batch could be stored after the one before it has failed.
  for (const auto& [key, value] : {std::pair("acks", "all"), std::pair("max.in.flight.requests.per.connection", "1")}) {
    const std::string given = config.find(key).value_or(value);
    if (given != value && given != "-1") say(formatted("A copy needs {}={}, and uses that instead.", key, value));
    config.set(key, value);
  }
  // Without idempotence, a retry after a lost response would store the batch twice.
  if (!config.get(klamm::config::enableIdempotence, ClientKind::Producer)) {
    say("With enable.idempotence=false, a copy needs retries=0, and stops at the first failure.");
    config.set("retries", 0).set("message.send.max.retries", "");  // an empty value unsets librdkafka's key
  }
  const Millis oneAttempt = config.get(klamm::config::lingerMs, ClientKind::Producer) +
                            config.get(klamm::config::requestTimeoutMs, ClientKind::Producer);
  for (const char* key : {"delivery.timeout.ms", "max.block.ms"})
    if (!config.has(key)) config.set(key, std::max(cluster.timeout(), oneAttempt));
  return config;
}

std::string_view cureFor(const Error& error) {
  if (error.code() == ErrorCode::MessageTooLarge)
    return ". Raise the topic's max.message.bytes, or set compression.type for the target's client";
  return "";
}

}  // namespace

OrderedWriter::OrderedWriter(const Cluster& cluster, bool isShared)
    : topic_(cluster.topic()), isShared_(isShared), producer_(writerConfig(cluster)) {}

OrderedWriter::~OrderedWriter() { producer_.close(Millis(0)); }

void OrderedWriter::send(const Record& record, std::int64_t expectedOffset) {
  throwIfFailed();
  const auto check = [this, expectedOffset](const RecordMetadata& sent, const Error& error) {
    if (error)
      fail(std::make_exception_ptr(
          std::runtime_error(formatted("cannot write to topic '{}': {}{}", topic_, error.message(), cureFor(error)))));
    else if (!isShared_ && sent.hasOffset() && sent.offset != expectedOffset)
      fail(std::make_exception_ptr(SpoiledTarget(formatted(
          "another producer has written to partition {} of topic '{}'. Stop that producer, and copy to a new topic",
          sent.partition, topic_))));
  };
  try {
    producer_.send({.topic = topic_,
                    .partition = record.partition,
                    .timestamp = record.timestamp >= 0 ? std::optional(record.timestamp) : std::nullopt,
                    .key = record.key,
                    .value = record.value,
                    .headers = record.headers},
                   check);
  } catch (const KafkaException&) {
    throwIfFailed();  // the cause, if it has closed the producer
    throw;
  }
}

void OrderedWriter::flush() {
  try {
    producer_.flush();
  } catch (const KafkaException&) {
    throwIfFailed();
    throw;
  }
  throwIfFailed();
}

void OrderedWriter::fail(std::exception_ptr failure) {
  {
    const std::lock_guard lock(mutex_);
    if (hasFailed_) return;
    failure_ = std::move(failure);
    hasFailed_ = true;
  }
  producer_.close(Millis(0));  // otherwise it would go on with the partition's next batch
}

void OrderedWriter::throwIfFailed() {
  if (!hasFailed_) return;
  const std::lock_guard lock(mutex_);
  std::rethrow_exception(failure_);
}

}  // namespace klamm::tools::copy
