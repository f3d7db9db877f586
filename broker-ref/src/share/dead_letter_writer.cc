#include "share/dead_letter_writer.h"

#include "base/peer_text.h"
#include "base/text.h"
#include "controller/control.h"
#include "controller/effective_config.h"
#include "protocol/00_produce.h"
#include "record/batch_builder.h"

namespace klamm::broker::share {

Result<const image::TopicImage*> DeadLetterWriter::findTopic() {
  constexpr char kEnable[] = "errors.deadletterqueue.group.enable";
  const image::ClusterImage& image = *environment_.image;
  const controller::ConfigView view(environment_.config, image, environment_.brokerId);
  const std::string& name = settings_.deadLetterTopic;
  KLAMM_TRY(controller::checkTopicName(name));
  if (name.starts_with("__") ||
      !name.starts_with(view.brokerConfig("errors.deadletterqueue.topic.name.prefix").value.value_or("")))
    return fail(ErrorCode::InvalidConfig, "its name does not start with errors.deadletterqueue.topic.name.prefix");
  if (const image::TopicImage* topic = image.topic(name); topic != nullptr && !topic->partitions.empty()) {
    if (lowerCase(view.topicText("errors.deadletterqueue.group.enable", image.topicConfigs(name))) == "true")
      return topic;
    return fail(ErrorCode::InvalidConfig, fmt::format("it needs {}=true", kEnable));
  }
  if (view.brokerConfig("errors.deadletterqueue.auto.create.topics.enable").value != "true")
    return fail(ErrorCode::InvalidConfig, "it does not exist");
  if (environment_.loop.now() >= nextCreation_) {
    nextCreation_ = environment_.loop.now() + Millis(5'000);
    protocol::CreateTopicsRequest request{.timeoutMs = 5'000};
    request.topics.push_back({name, -1, -1, {}, {{kEnable, "true"}, {"message.timestamp.type", "CreateTime"}}});
    environment_.createTopics(std::move(request));
  }
  return fail(ErrorCode::UnknownTopicOrPartition, "it could not be created");
}

/// A record that is gone, unreadable or too large for the topic gets a dead letter without its key and value.
Result<Buffer> DeadLetterWriter::buildBatch(Partition& source, std::size_t maxBytes) {
  constexpr std::size_t kMaxDecompressed = 32 * 1024 * 1024;
  record::RecordReader originals;
  if (settings_.copiesDeadLetters) {
    (void)source.log().forEachBatch(std::max(letters_.first, source.logStartOffset()),
                                    [&](const record::RecordBatchView& batch) {
                                      letters_.end = std::min(letters_.end, batch.header().lastOffset() + 1);
                                      if (!batch.header().isControl())
                                        originals = batch.records(kMaxDecompressed).value_or(record::RecordReader());
                                      return Status(fail(ErrorCode::Cancelled));
                                    });
  }
  const std::string partition = std::to_string(key_.partition.index);
  const std::string deliveries = std::to_string(letters_.deliveries);
  const std::string_view cause =
      letters_.wereRejected ? "Offset rejected by client." : "Offset delivery count exceeded the threshold.";
  record::BatchBuilder builder;
  record::RecordView original{.offset = -1};
  for (std::int64_t offset = letters_.first; offset < letters_.end; ++offset) {
    while (original.offset < offset)
      if (!originals.next(original)) original.offset = INT64_MAX;
    const std::string number = std::to_string(offset);
    const Header headers[] = {{"__dlq.errors.topic", asBytes(source.topicPartition().topic)},
                              {"__dlq.errors.partition", asBytes(partition)},
                              {"__dlq.errors.offset", asBytes(number)},
                              {"__dlq.errors.group", asBytes(key_.group.text())},
                              {"__dlq.errors.delivery.count", asBytes(deliveries)},
                              {"__dlq.errors.message", asBytes(cause)}};
    const bool isCopied =
        original.offset == offset && offset >= source.logStartOffset() &&
        record::BatchHeader::kSize + record::maxRecordSize(original.key, original.value, headers) <= maxBytes;
    const record::RecordView copy = isCopied ? original : record::RecordView();
    if (!builder.hasRoomFor(record::maxRecordSize(copy.key, copy.value, headers), std::min(maxBytes, kMaxDecompressed)))
      break;
    if (!builder.append(environment_.loop.clock().wallMillis(), copy.key, copy.value, headers))
      return fail(ErrorCode::MessageTooLarge);
  }
  letters_.end = letters_.first + builder.count();
  return builder.close({});
}

Status DeadLetterWriter::send() {
  Partition* source = environment_.replicas.find(key_.partition.topic, key_.partition.index);
  if (source == nullptr) return fail(ErrorCode::NotLeaderOrFollower);
  KLAMM_TRY_ASSIGN(const image::TopicImage* const topic, findTopic());
  const controller::ConfigView view(environment_.config, *environment_.image, environment_.brokerId);
  const std::int64_t maxBytes = view.topicNumber("max.message.bytes", environment_.image->topicConfigs(topic->name));
  KLAMM_TRY_ASSIGN(const Buffer batch, buildBatch(*source, static_cast<std::size_t>(maxBytes)));
  const auto index = static_cast<std::int32_t>(key_.partition.index % std::ssize(topic->partitions));
  const std::int32_t leader = topic->partitions[static_cast<std::size_t>(index)].leader;
  const auto timeout = static_cast<std::int32_t>(environment_.config.number("share.coordinator.write.timeout.ms"));
  if (leader == environment_.brokerId) {
    environment_.replicas.append({topic->name, index}, batch, {.timeout = Millis(timeout), .topicId = topic->id},
                                 lifetime_.guard([this](const log::AppendResult& result) { finish(result.error); }));
    return {};
  }
  protocol::ProduceRequest request{.acks = -1, .timeoutMs = timeout};
  request.topicData.push_back({topic->name, topic->id, {{index, Parts(batch)}}});
  const auto take = [this](const Result<protocol::ProduceResponse>& response) {
    const bool isAnswered =
        response && !response->responses.empty() && !response->responses[0].partitionResponses.empty();
    finish(isAnswered ? response->responses[0].partitionResponses[0].errorCode : ErrorCode::NetworkException);
  };
  environment_.send(leader, client::Channel::General, std::move(request), lifetime_.guard(take));
  return {};
}

void DeadLetterWriter::finish(const Error& error) {
  const TimePoint now = environment_.loop.now();
  if (error.retriable() && now < deadline_) return attempts_.runBy(now + kRetryDelay);
  if (error) {
    environment_.log.error("share partition {}: offsets {} to {} are archived without dead letters in '{}': {}",
                           shortened(key_.toString()), letters_.first, letters_.end - 1,
                           shortened(settings_.deadLetterTopic), error.message());
  }
  (void)environment_.loop.post(lifetime_.guard([this] { std::exchange(done_, {})(letters_); }));
}

}  // namespace klamm::broker::share
