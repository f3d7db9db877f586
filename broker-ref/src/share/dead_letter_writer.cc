#include "share/dead_letter_writer.h"

#include "base/check.h"
#include "base/peer_text.h"
#include "base/text.h"
#include "controller/control.h"
#include "controller/effective_config.h"
#include "protocol/00_produce.h"
#include "record/batch_builder.h"

namespace klamm::broker::share {
namespace {

constexpr std::size_t kMaxDecompressed = 32 * 1024 * 1024;
constexpr std::size_t kMaxKeptBatchBytes = 2 * kMaxDecompressed;
constexpr char kEnableDeadLetters[] = "errors.deadletterqueue.group.enable";
constexpr Millis kCreationTimeout{5'000};

ErrorCode errorOfProduce(const Result<protocol::ProduceResponse>& response) {
  if (!response || response->responses.empty() || response->responses[0].partitionResponses.empty())
    return ErrorCode::NetworkException;
  return response->responses[0].partitionResponses[0].errorCode;
}

}  // namespace

std::int32_t deadLetterPartitionOf(const ShareKey& key, const image::TopicImage* topic) {
  if (topic == nullptr || topic->partitions.empty()) return -1;
  return static_cast<std::int32_t>(key.partition.index % std::ssize(topic->partitions));
}

Result<record::RecordView> OriginalReader::read(log::PartitionLog& log, std::int64_t offset) {
  if (offset < log.logStartOffset()) return record::RecordView();
  if (offset < offsets_.first || offset >= offsets_.end) KLAMM_TRY(openBatch(log, offset));
  if (offset < lastRead_) rewind();  // a batch of letters is being retried
  lastRead_ = offset;
  while (current_.offset < offset) {
    if (!records_.next(current_)) current_.offset = INT64_MAX;
  }
  return current_.offset == offset ? current_ : record::RecordView();
}

Status OriginalReader::openBatch(log::PartitionLog& log, std::int64_t offset) {
  dropBatch();
  const Status read = log.forEachBatch(offset, [&](const record::RecordBatchView& batch) {
    offsets_ = {.first = std::min(offset, batch.header().baseOffset), .end = batch.header().lastOffset() + 1};
    if (!batch.header().isControl()) batch_ = batch.records(kMaxDecompressed).value_or(record::RecordReader());
    return Status(fail(ErrorCode::Cancelled));  // one batch is enough
  });
  *totalBytes_ += batch_.bytes().size();
  rewind();
  return read || read.error().code() != ErrorCode::KafkaStorageError ? Status() : read;
}

bool OriginalReader::hasRoom() const noexcept {
  const std::size_t others = *totalBytes_ - batch_.bytes().size();
  return others + kMaxDecompressed <= kMaxKeptBatchBytes;
}

void OriginalReader::limitMemory() {
  if (!hasRoom()) dropBatch();
}

void OriginalReader::dropBatch() {
  *totalBytes_ -= batch_.bytes().size();
  batch_ = {};
  offsets_ = {};
  rewind();
}

void OriginalReader::rewind() {
  records_ = batch_;
  current_ = {.offset = -1};
}

Result<const image::TopicImage*> DeadLetterWriter::findTopic() {
  const image::ClusterImage& image = *environment_.image;
  const controller::ConfigView view(environment_.config, image, environment_.brokerId);
  const std::string& name = settings_.deadLetterTopic;
  KLAMM_TRY(controller::checkTopicName(name));
  const std::string prefix = view.brokerConfig("errors.deadletterqueue.topic.name.prefix").value.value_or("");
  if (name.starts_with("__") || !name.starts_with(prefix))
    return fail(ErrorCode::InvalidConfig, "its name does not start with errors.deadletterqueue.topic.name.prefix");
  if (const image::TopicImage* topic = image.topic(name); topic != nullptr && !topic->partitions.empty()) {
    if (lowerCase(view.topicText("errors.deadletterqueue.group.enable", image.topicConfigs(name))) == "true")
      return topic;
    return fail(ErrorCode::InvalidConfig, formatted("it needs {}=true", kEnableDeadLetters));
  }
  if (view.brokerConfig("errors.deadletterqueue.auto.create.topics.enable").value != "true")
    return fail(ErrorCode::InvalidConfig, "it does not exist");
  if (environment_.loop.now() >= nextCreation_) createTopic();
  return fail(ErrorCode::UnknownTopicOrPartition, "it could not be created");
}

void DeadLetterWriter::createTopic() {
  nextCreation_ = environment_.loop.now() + kCreationTimeout;
  protocol::CreateTopicsRequest request{.timeoutMs = static_cast<std::int32_t>(kCreationTimeout.count())};
  request.topics.push_back({.name = settings_.deadLetterTopic,
                            .numPartitions = -1,
                            .replicationFactor = -1,
                            .configs = {{kEnableDeadLetters, "true"}, {"message.timestamp.type", "CreateTime"}}});
  environment_.createTopics(std::move(request));
}

Result<Buffer> DeadLetterWriter::buildBatch(Partition& source, std::size_t maxBytes) {
  const TimePoint until = environment_.loop.now() + coordinator::kYieldInterval;
  const std::string partition = std::to_string(key_.partition.index);
  record::BatchBuilder builder;
  bool hasKeys = false;
  for (const DeadLetters& letters : letters_) {
    const std::string deliveries = std::to_string(letters.deliveries);
    const std::string_view cause =
        letters.wereRejected ? "Offset rejected by client." : "Offset delivery count exceeded the threshold.";
    for (std::int64_t offset = letters.first; offset < letters.end; ++offset) {
      const std::string number = std::to_string(offset);
      const Header headers[] = {{"__dlq.errors.topic", asBytes(source.topicPartition().topic)},
                                {"__dlq.errors.partition", asBytes(partition)},
                                {"__dlq.errors.offset", asBytes(number)},
                                {"__dlq.errors.group", asBytes(key_.group.text())},
                                {"__dlq.errors.delivery.count", asBytes(deliveries)},
                                {"__dlq.errors.message", asBytes(cause)}};
      record::RecordView copy;
      if (settings_.copiesDeadLetters) {
        KLAMM_TRY_ASSIGN(copy, originals_.read(source.log(), offset));
      }
      if (record::BatchHeader::kSize + record::maxRecordSize(copy.key, copy.value, headers) > maxBytes) copy = {};
      const bool fits = builder.hasRoomFor(record::maxRecordSize(copy.key, copy.value, headers), maxBytes);
      // A compacted topic rejects a whole batch for one record without a key.
      const bool mayJoin = fits && hasKeys == copy.key.has_value();
      if (!builder.empty() && (!mayJoin || environment_.loop.now() >= until)) {
        batchEnd_ = offset;
        return builder.close({});
      }
      hasKeys = copy.key.has_value();
      if (!builder.append(environment_.loop.clock().wallMillis(), copy.key, copy.value, headers))
        return fail(ErrorCode::MessageTooLarge);
    }
  }
  return builder.close({});
}

void DeadLetterWriter::attempt() {
  originals_.limitMemory();  // or writers could wait for each other's batches
  const TimePoint now = environment_.loop.now();
  const bool needsRoom = settings_.copiesDeadLetters && !originals_.hasRoom();
  if (needsRoom && now < progressAt_ + kRoomTimeout) {
    attempts_.runBy(now + kRetryDelay);
    return;
  }
  if (const Status sent = send(); !sent) finish(sent.error());
}

Status DeadLetterWriter::send() {
  batchEnd_ = letters_.back().end;
  Partition* source = environment_.replicas.find(key_.partition.topic, key_.partition.index);
  if (source == nullptr) return fail(ErrorCode::NotLeaderOrFollower);
  KLAMM_TRY_ASSIGN(const image::TopicImage* const topic, findTopic());
  const std::int32_t index = deadLetterPartitionOf(key_, topic);
  const std::int32_t leader = topic->partitions[static_cast<std::size_t>(index)].leader;
  if (leader < 0) return fail(ErrorCode::LeaderNotAvailable);
  const controller::ConfigView view(environment_.config, *environment_.image, environment_.brokerId);
  const auto& configs = environment_.image->topicConfigs(topic->name);
  const std::int64_t maxBytes =
      std::min(view.topicNumber("max.message.bytes", configs), view.topicNumber("segment.bytes", configs));
  const Result<Buffer> batch = buildBatch(*source, static_cast<std::size_t>(maxBytes));
  originals_.limitMemory();
  if (!batch) return fail(batch.error());
  produce(*topic, index, leader, *batch);
  return {};
}

void DeadLetterWriter::produce(const image::TopicImage& topic, std::int32_t partition, std::int32_t leader,
                               const Buffer& batch) {
  const auto timeout = static_cast<std::int32_t>(environment_.config.number("request.timeout.ms"));
  if (leader == environment_.brokerId) {
    const auto onAppended = [this](const log::AppendResult& result) { finish(result.error); };
    environment_.replicas.append({topic.name, partition}, batch, {.timeout = Millis(timeout), .topicId = topic.id},
                                 lifetime_.guard(onAppended));
    return;
  }
  protocol::ProduceRequest request{.acks = -1, .timeoutMs = timeout};
  request.topicData.push_back({.name = topic.name,
                               .topicId = topic.id,
                               .partitionData = {{.index = partition, .records = BufferChain(batch)}}});
  const auto onResponse = [this](const Result<protocol::ProduceResponse>& response) {
    finish(errorOfProduce(response));
  };
  environment_.send(leader, client::Channel::General, std::move(request), lifetime_.guard(onResponse));
}

void DeadLetterWriter::finish(const Error& error) {
  KLAMM_CHECK(batchEnd_ > letters_.front().first);  // or the writer would never end
  const TimePoint now = environment_.loop.now();
  if (error.retriable()) retryUntil_ = std::min<TimePoint>(retryUntil_, now + kRetryTimeout);
  if (error.retriable() && now < retryUntil_) {
    attempts_.runBy(now + kRetryDelay);
    return;
  }
  if (error) {
    environment_.log.error(
        "share partition {}: the dead letters between offsets {} and {} cannot be written to '{}': {}",
        shortened(key_.toString()), letters_.front().first, batchEnd_ - 1, shortened(settings_.deadLetterTopic),
        error.message());
  } else {
    progressAt_ = now;
    retryUntil_ = TimePoint::max();
  }
  std::erase_if(letters_, [this](const DeadLetters& letters) { return letters.end <= batchEnd_; });
  if (letters_.empty()) {
    const auto callDone = [this] {
      const std::function<void()> done = std::move(done_);  // it may destroy the writer
      done();
    };
    (void)environment_.loop.post(lifetime_.guard(callDone));
    return;
  }
  letters_.front().first = std::max(letters_.front().first, batchEnd_);
  attempts_.post();
}

}  // namespace klamm::broker::share
