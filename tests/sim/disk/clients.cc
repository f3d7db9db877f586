#include "sim/disk/clients.h"

#include <iterator>

#include "base/format.h"
#include "coordinator/group_coordinator.h"
#include "replica/replica_manager.h"

namespace klamm::disk_sim {
namespace {

constexpr Millis kTimeout{40'000};
constexpr const char* kGroups[] = {"readers", "auditors"};

}  // namespace

// --- topics ----------------------------------------------------------------------------------------------------------

void Clients::createTopic(Random& random) {
  ExpectedBroker& expected = context_.expected;
  const std::string name = formatted("t{}", random.below(4));
  const auto partitions = 1 + static_cast<std::int32_t>(random.below(3));
  if (expected.topics.contains(name) || expected.requested.contains(name)) return;
  context_.trace.logEvent("topic {} with {} partitions is created", name, partitions);
  protocol::CreateTopicsRequest request;
  auto& topic = request.topics.emplace_back();
  topic.name = name;
  topic.numPartitions = partitions;
  topic.replicationFactor = 1;
  request.timeoutMs = 30'000;
  expected.requested.insert(name);
  context_.broker.context().controller.createTopics(
      std::move(request), [this, name = std::string(name), partitions](protocol::CreateTopicsResponse response) {
        if (context_.isSilent()) return;
        context_.expected.requested.erase(name);
        const auto& result = response.topics.front();
        if (result.errorCode != ErrorCode::None) {
          context_.expected.uncertain.insert(name);
          context_.rejected("CreateTopics of " + name, Error(result.errorCode, result.errorMessage.value_or("")));
          return;
        }
        context_.expected.topics[name] = {
            .id = result.topicId, .partitions = std::vector<ExpectedPartition>(static_cast<std::size_t>(partitions))};
        context_.broker.makeSegmentsTiny(name);
      });
  if (random.below(5) == 0) {
    context_.broker.pass(Millis(random.below(10)));  // the next event may be a kill
    return;
  }
  const bool isComplete = context_.broker.await([&] { return !expected.requested.contains(name); }, kTimeout);
  if (!isComplete && !context_.isSilent())
    context_.trace.reportViolation("every request gets a response", "CreateTopics of " + name);
}

void Clients::deleteTopic(Random& random) {
  const Target target = choose(random);
  if (target.partition == nullptr) return;
  const std::string& name = target.topic;
  context_.trace.logEvent("topic {} is deleted", name);
  protocol::DeleteTopicsRequest request;
  request.topicNames.push_back(name);
  request.timeoutMs = 30'000;
  context_.expected.topics.at(name).mayBeGone = true;
  const auto hasResponse = std::make_shared<bool>(false);
  context_.broker.context().controller.deleteTopics(
      std::move(request),
      [this, name = std::string(name), hasResponse](const protocol::DeleteTopicsResponse& response) {
        if (context_.isSilent()) return;
        *hasResponse = true;
        const auto& result = response.responses.front();
        if (result.errorCode == ErrorCode::None)
          context_.expected.topics.erase(name);
        else
          context_.rejected("DeleteTopics of " + name, Error(result.errorCode, result.errorMessage.value_or("")));
      });
  if (random.below(5) == 0) {
    context_.broker.pass(Millis(random.below(10)));
    return;
  }
  const bool isComplete = context_.broker.await([&] { return *hasResponse; }, kTimeout);
  if (!isComplete && !context_.isSilent())
    context_.trace.reportViolation("every request gets a response", "DeleteTopics of " + name);
}

Clients::Target Clients::choose(Random& random) {
  auto& topics = context_.expected.topics;
  const std::uint64_t chosen = random.below(topics.size());
  const std::uint64_t partition = random.next();
  if (topics.empty()) return {};
  const auto topic = std::next(topics.begin(), static_cast<std::ptrdiff_t>(chosen));
  if (topic->second.mayBeGone) return {};
  const std::size_t index = partition % topic->second.partitions.size();
  const Target target{
      .topic = topic->first, .index = static_cast<std::int32_t>(index), .partition = &topic->second.partitions[index]};
  // A partition that was unreadable at startup must be compared first.
  if (!target.partition->log.isCertain()) compareLog(target, random);
  return target.partition->log.isCertain() ? target : Target();
}

// --- records ---------------------------------------------------------------------------------------------------------

SentBatch Clients::nextBatch(Random& random, ExpectedProducer* producer) {
  ++lastBatch_;
  SentBatch batch{.number = lastBatch_,
                  .records = 1 + static_cast<std::int32_t>(random.below(5)),
                  .padding = static_cast<std::int32_t>(random.below(5) == 0 ? random.below(900) : random.below(40)),
                  .timestamp = context_.broker.wallMillis()};
  if (random.below(4) == 0) batch.timestamp -= static_cast<std::int64_t>(random.below(100'000));
  if (producer != nullptr) {
    if (producer->id < 0) producer->id = ++lastProducer_;
    batch.producerId = producer->id;
    batch.sequence = producer->nextSequence;
  }
  return batch;
}

bool Clients::produceOne(const Target& target, Random& random, bool idempotent) {
  ExpectedPartition& partition = *target.partition;
  const SentBatch batch = nextBatch(random, idempotent ? &partition.producer : nullptr);
  const auto result = context_.broker.append(target.name(), batch.encode());
  if (context_.isSilent() || result.error) {
    partition.log.markUncertain(batch);
    if (idempotent) partition.producer = {};
    if (result.error) context_.rejected("Produce to " + target.name().toString(), result.error);
    return false;
  }
  if (result.duplicate || result.offset != partition.log.end()) {
    context_.trace.reportViolation(
        "records get the next offsets",
        formatted("batch {} gets offset {} of {}{}; due was {}", batch.number, result.offset, target.name().toString(),
                  result.duplicate ? ", as a duplicate" : "", partition.log.end()));
    return false;
  }
  partition.log.acknowledged(result.offset, batch);
  if (idempotent) {
    partition.producer.nextSequence += batch.records;
    partition.producer.stored.emplace_back(result.offset, batch);
  }
  return true;
}

void Clients::produce(Random& random) {
  const Target target = choose(random);
  if (target.partition == nullptr) return;
  const std::uint64_t batches = 1 + random.below(random.below(4) == 0 ? 30 : 4);
  const bool idempotent = random.below(3) == 0;
  std::uint64_t stored = 0;
  while (stored < batches && produceOne(target, random, idempotent)) ++stored;
  context_.trace.logEvent("{}{} batches are appended to {}, which ends at {} now", stored,
                          idempotent ? " idempotent" : "", target.name().toString(), target.partition->log.end());
}

void Clients::retry(Random& random) {
  const Target target = choose(random);
  if (target.partition == nullptr || target.partition->producer.stored.empty()) return;
  const auto& stored = target.partition->producer.stored;
  constexpr std::size_t kKnownAgain = 5;
  const std::size_t back = 1 + random.below(std::min(kKnownAgain, stored.size()));
  const auto& [offset, batch] = stored[stored.size() - back];
  if (offset < target.partition->log.start()) return;  // the broker may forget deleted batches
  context_.trace.logEvent("the batch at offset {} of {} is sent again", offset, target.name().toString());
  const auto result = context_.broker.append(target.name(), batch.encode());
  if (context_.isSilent()) return;
  if (result.error && context_.mayReject()) {
    context_.rejected("Produce to " + target.name().toString(), result.error);
    return;
  }
  if (result.error || !result.duplicate || result.offset != offset) {
    context_.trace.reportViolation("a batch that is sent twice is stored once",
                                   formatted("that of offset {} in {} gets offset {}: {}", offset,
                                             target.name().toString(), result.offset, result.error.message()));
  }
}

void Clients::deleteRecords(Random& random) {
  const Target target = choose(random);
  if (target.partition == nullptr) return;
  ExpectedLog& log = target.partition->log;
  const std::int64_t offset =
      log.start() + static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(log.end() - log.start() + 1)));
  context_.trace.logEvent("records below {} of {} are deleted", offset, target.name().toString());
  const auto start = context_.broker.context().replicas.deleteRecords(target.name(), offset);
  if (start && !context_.isSilent()) {
    log.deletedBefore(offset);
    return;
  }
  log.markDeletionUncertain(offset);
  if (!start) context_.rejected("DeleteRecords in " + target.name().toString(), start.error());
}

// --- offsets ---------------------------------------------------------------------------------------------------------

bool Clients::hasOffsetsTopic() {
  const std::string name(broker::coordinator::kOffsetsTopic);
  auto& context = context_.broker.context();
  if (context.image->topic(name) == nullptr) {
    const auto isDone = std::make_shared<bool>(false);
    context.topicCreator.create({name}, [isDone] { *isDone = true; });
    (void)context_.broker.await([&] { return *isDone; }, kTimeout);
    if (!context_.isSilent()) context_.broker.makeSegmentsTiny(name);
  }
  return !context_.isSilent() && context.image->topic(name) != nullptr;
}

void Clients::commitOffset(Random& random) {
  const Target target = choose(random);
  const std::string group = kGroups[random.below(std::size(kGroups))];
  if (target.partition == nullptr) return;
  const std::int64_t offset = ++lastOffset_;
  context_.trace.logEvent("group {} commits offset {} of {}", group, offset, target.name().toString());
  const Uuid topicId = context_.expected.topics.at(target.topic).id;
  const ExpectedOffsets::Key key{group, topicId, target.index};
  if (!hasOffsetsTopic()) {
    context_.rejected("__consumer_offsets", Error(ErrorCode::CoordinatorNotAvailable));
    return;
  }
  protocol::OffsetCommitRequest request;
  request.groupId = group;
  auto& topic = request.topics.emplace_back();
  topic.name = target.topic;
  topic.topicId = topicId;
  auto& partition = topic.partitions.emplace_back();
  partition.partitionIndex = target.index;
  partition.committedOffset = offset;
  ErrorCode error = ErrorCode::CoordinatorLoadInProgress;
  for (int tries = 0; tries < 50 && isRetriable(error) && !context_.isSilent(); ++tries) {
    const auto outcome = std::make_shared<std::optional<ErrorCode>>();
    context_.broker.context().groups.commitOffsets({.version = 9}, request,
                                                   [outcome](const protocol::OffsetCommitResponse& response) {
                                                     *outcome = response.topics.front().partitions.front().errorCode;
                                                   });
    (void)context_.broker.await([&] { return outcome->has_value(); }, kTimeout);
    error = outcome->value_or(ErrorCode::RequestTimedOut);
    if (error != ErrorCode::None) context_.broker.pass(Millis(100));
  }
  if (error != ErrorCode::None || context_.isSilent()) {
    context_.expected.offsets.markUncertain(key, offset);
    if (error != ErrorCode::None) context_.rejected("OffsetCommit", Error(error));
    return;
  }
  const broker::Partition* log = context_.broker.context().replicas.find(TopicPartition{"__consumer_offsets", 0});
  context_.expected.offsets.acknowledged(key, offset, log == nullptr ? 0 : log->logEndOffset());
}

void Clients::compareOffsets(const std::string& group) {
  using Group = protocol::OffsetFetchRequest::OffsetFetchRequestGroup;
  using Response = protocol::OffsetFetchResponse::OffsetFetchResponseGroup;
  Group request;
  request.groupId = group;
  request.topics.emplace();
  for (const auto& [name, topic] : context_.expected.topics) {
    if (topic.mayBeGone) continue;
    auto& requested = request.topics->emplace_back();
    requested.name = name;
    for (std::size_t i = 0; i < topic.partitions.size(); ++i) requested.partitionIndexes.push_back(static_cast<int>(i));
  }
  const auto response = std::make_shared<std::optional<Response>>();
  for (int tries = 0; tries < 50 && !context_.isSilent(); ++tries) {
    context_.broker.context().groups.fetchOffsets(
        {request}, [response](std::vector<Response> groups) { *response = std::move(groups.front()); });
    (void)context_.broker.await([&] { return response->has_value(); }, kTimeout);
    if (*response && !isRetriable((*response)->errorCode)) break;
    context_.broker.pass(Millis(100));
  }
  if (context_.isSilent()) return;
  if (!*response || (*response)->errorCode != ErrorCode::None) {
    context_.rejected("OffsetFetch", Error(*response ? (*response)->errorCode : ErrorCode::RequestTimedOut));
    return;
  }
  for (const auto& topic : (*response)->topics) {
    for (const auto& partition : topic.partitions) {
      const ExpectedOffsets::Key key{group, context_.expected.topics.at(topic.name).id, partition.partitionIndex};
      if (const auto mismatch = context_.expected.offsets.compare(key, partition.committedOffset))
        context_.trace.reportViolation("committed offsets are kept",
                                       formatted("group {} {} of topic {}", group, *mismatch, topic.name));
    }
  }
}

// --- comparison ------------------------------------------------------------------------------------------------------

void Clients::compareLog(const Target& target, Random& random) {
  const std::string name = target.name().toString();
  const auto read = context_.broker.readAll(target.name());
  if (context_.isSilent()) return;
  if (!read) {
    context_.rejected("reading " + name, read.error());
    return;
  }
  ExpectedLog& log = target.partition->log;
  if (const auto mismatch = log.compare(*read)) {
    context_.trace.reportViolation("what was acknowledged is there, and nothing else", name + " " + *mismatch);
    return;
  }
  if (log.batches().empty()) return;
  const auto any = std::next(log.batches().begin(), static_cast<std::ptrdiff_t>(random.below(log.batches().size())));
  const std::int64_t timestamp = any->second.timestamp + static_cast<std::int64_t>(random.below(3)) - 1;
  const auto found = context_.broker.context().replicas.listOffset(target.name(), timestamp,
                                                                   broker::IsolationLevel::ReadUncommitted, {});
  if (!found) {
    context_.rejected("ListOffsets of " + name, found.error());
    return;
  }
  if (found->offset != log.offsetFor(timestamp)) {
    context_.trace.reportViolation("records are found by their time",
                                   formatted("the first of {} that is not older than {} is at offset {}, not at {}",
                                             name, timestamp, log.offsetFor(timestamp), found->offset));
  }
}

void Clients::compareAll(Random& random) {
  for (auto& [name, topic] : context_.expected.topics) {
    if (topic.mayBeGone) continue;
    for (std::size_t i = 0; i < topic.partitions.size() && !context_.isOver(); ++i)
      compareLog({.topic = name, .index = static_cast<std::int32_t>(i), .partition = &topic.partitions[i]}, random);
  }
  if (context_.isOver() || context_.broker.context().image->topic(broker::coordinator::kOffsetsTopic) == nullptr)
    return;
  for (const char* group : kGroups) compareOffsets(group);
}

}  // namespace klamm::disk_sim
