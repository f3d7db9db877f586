#include "processing/forwarder.h"

#include <optional>
#include <string>

namespace klamm::processing {

void runForwarder(Dispatcher& dispatcher, detail::ProducerBackend& producer, const Settings& settings,
                  const Clock& clock) {
  while (const std::optional<FailedRecord> failed = dispatcher.nextForward()) {
    const PendingRecord& pending = *failed->pending;
    const BytesRecord record =
        pending.record.view(pending.assignment->partition.partition, pending.assignment->stage->isRetry());
    const FailureReport failure{.group = settings.group,
                                .attempts = pending.attempts,
                                .exceptionType = failed->outcome.exceptionType,
                                .message = failed->outcome.message};
    const Stage* retry = failed->retry;
    const std::string& topic = retry != nullptr ? retry->topic : settings.options.deadLetterTopic;
    const std::int64_t now = clock.wallMillis();  // with its old timestamp, retention could delete the record at once
    const HeaderList headers = retry != nullptr ? retryHeaders(record, failure, now + retry->delay.count())
                                                : deadLetterHeaders(record, failure, settings.options.springHeaders);
    const auto done = [&dispatcher, &topic, sent = *failed](const RecordMetadata&, const Error& error) {
      dispatcher.runGuarded([&] { dispatcher.onForwarded(sent, topic, error); });
    };
    const Status queued = producer.send(
        {.topic = topic, .timestamp = now, .key = record.key, .value = record.value, .headers = headers}, done);
    if (!queued) done({}, queued.error());
  }
}

}  // namespace klamm::processing
