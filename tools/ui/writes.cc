// A write first looks up what it needs, and then makes one change. Only a failure of that last step can leave the
// outcome unknown. Writes are rare, so each has its own clients, which cannot hold stale metadata or a dead connection.

#include "ui/writes.h"

#include <klamm/admin.h>
#include <klamm/producer.h>

#include <algorithm>
#include <set>

#include "base/format.h"
#include "common/client_log.h"
#include "common/lists.h"
#include "inspect/node_monitor.h"
#include "schemas/encoder.h"
#include "ui/request.h"
#include "ui/schema_actions.h"

namespace klamm::tools::ui {
namespace {

/// Outlasts a failover. A cluster fences a silent node after 9 s, and needs more time if that node was the controller.
constexpr Millis kWriteTimeout{30'000};
constexpr Millis kStopCheckInterval{100};

/// `timeoutKey` limits a whole call. One request gets much less time, so that a retry can reach another node.
Config writeConfig(const WriteContext& context, PropertyMap properties, ClientKind kind, const char* timeoutKey) {
  // A paused node would hold up the first request, and one that is cut off would respond with stale metadata.
  if (!context.liveBrokers.empty()) {
    properties["bootstrap.servers"] = joinList(context.liveBrokers, ",");
    properties.erase("metadata.broker.list");
  }
  Config config = withWarnings(unresolvedConfig(std::move(properties), kind), nullptr);  // the page shows what fails
  const auto setUnlessGiven = [&](const char* key, Millis value) {
    if (!config.has(key)) config.set(key, value);
  };
  const auto given = [&](const char* key, Millis fallback) {
    return Millis(parseDecimal<std::int64_t>(config.find(key).value_or("")).value_or(fallback.count()));
  };
  const Millis usual = inspect::longTimeout(context.options.timeout);
  setUnlessGiven("request.timeout.ms", std::min(usual, given(timeoutKey, usual)));
  setUnlessGiven(timeoutKey, std::max(kWriteTimeout, given("request.timeout.ms", usual)));
  if (kind == ClientKind::Producer) setUnlessGiven("max.block.ms", kWriteTimeout);
  return config;
}

Config producerConfig(const WriteContext& context) {
  PropertyMap properties = context.options.client;
  properties.erase("transactional.id");
  properties["acks"] = "all";
  properties["linger.ms"] = "0";
  Config config = writeConfig(context, std::move(properties), ClientKind::Producer, "delivery.timeout.ms");
  // Without idempotence, a retry could store the record twice. More than five requests in flight would turn it off.
  config.set("max.in.flight.requests.per.connection", 1);
  if (lowerCase(config.find("enable.idempotence").value_or("")) == "false") config.set("retries", 0);
  return config;
}

/// Returns true unless the error shows that the cluster has refused the change.
bool leavesDoubt(const Error& error) {
  using enum ErrorCode;
  constexpr ErrorCode kRefusals[] = {UnknownTopicOrPartition, UnknownTopicId, ThrottlingQuotaExceeded};
  constexpr ErrorCode kBreakdowns[] = {UnknownServerError, OutOfOrderSequenceNumber, MalformedResponse, Closed,
                                       Cancelled};
  const auto isIn = [&](const auto& codes) { return std::ranges::find(codes, error.code()) != std::end(codes); };
  return error.retriable() ? !isIn(kRefusals) : isIn(kBreakdowns);
}

[[noreturn]] void failChange(const Error& error) {
  if (leavesDoubt(error)) throw UnknownOutcome(error.message());
  throwError(error);
}

class Write {
 public:
  Write(const Json& request, const WriteContext& context)
      : request_(request),
        context_(context),
        admin_(writeConfig(context, context.options.client, ClientKind::Admin, "default.api.timeout.ms")) {}

  Json sendRecord() {
    const std::string topic = requiredText(request_, "topic");
    const auto partition = maybeNumber<std::int32_t>(request_, "partition");
    // A producer would create a missing topic, and wait for a missing partition.
    const auto partitions = std::ssize(lookUp(admin_.describeTopics({topic})).at(topic).partitions);
    if (partition >= partitions) throw std::invalid_argument(formatted("partition must be 0 to {}", partitions - 1));
    std::vector<Header> headers;
    for (const Json& header : request_.at("headers"))
      headers.push_back(
          {header.at(0).get_ref<const std::string&>(), asBytes(header.at(1).get_ref<const std::string&>())});
    const auto key = maybeText(request_, "key");
    const auto value = maybeText(request_, "value");
    schemas::Encoder::Record record{
        .topic = topic, .partition = partition, .key = key, .value = value, .headers = headers};
    const auto keyEncoding = encoding("keySchema", "keyMessage");
    const auto valueEncoding = encoding("valueSchema", "valueMessage");
    std::vector<std::string> warnings;
    std::optional<schemas::Encoder> encoder;
    if (keyEncoding.schema || valueEncoding.schema) {
      encoder.emplace(registryProperties(context_.options), topic, keyEncoding, valueEncoding, nullptr,
                      [&](const std::string& warning) { warnings.push_back(warning); });
      encoder->encode(record);
    }
    Producer<std::string_view, std::string_view> producer(producerConfig(context_));
    SendFuture sent = producer.send(record);
    await(producer, sent);
    Json result = {{"warnings", warnings}};
    const Status status = inspect::whenDone(sent, [&](const RecordMetadata& stored) {
      result["partition"] = stored.partition;
      result["offset"] = exact(stored.offset < 0 ? std::nullopt : std::optional(stored.offset));
    });
    if (!status) failChange(status.error());
    return result;
  }

  Json createTopic() {
    const NewTopic topic{requiredText(request_, "topic"),
                         maybeNumber<std::int32_t>(request_, "partitions").value_or(-1),
                         maybeNumber<std::int16_t>(request_, "replicas").value_or(-1)};
    (void)lookUp(admin_.createTopics({topic}, {.validateOnly = true}));
    return change(admin_.createTopics({topic}), ErrorCode::TopicAlreadyExists);
  }

  /// Prefers the id, so that an old page cannot delete a new topic with the same name.
  Json deleteTopic() {
    const std::string topic = requiredText(request_, "topic");
    const std::string id = maybeText(request_, "id").value_or("");
    const std::string currentId = lookUp(admin_.describeTopics({topic})).at(topic).topicId;
    if (id.empty()) return change(admin_.deleteTopics({topic}), ErrorCode::UnknownTopicOrPartition);
    if (id != currentId) throw std::invalid_argument("another topic now has this name");
    return change(admin_.deleteTopicsById({id}), ErrorCode::UnknownTopicId);
  }

  Json resetGroup() {
    const std::string group = requiredText(request_, "group");
    const std::string to = requiredText(request_, "to");
    if (to != "earliest" && to != "latest") throw std::invalid_argument("to must be earliest or latest");
    const bool isShareGroup = request_.value("type", "") == "Share";
    // A partition without a commit would start wherever auto.offset.reset says, so it is reset too.
    std::map<TopicPartition, OffsetSpec> wanted;
    for (const auto& [name, topic] : lookUp(admin_.describeTopics(topicsOf(group, isShareGroup))))
      for (const TopicPartitionInfo& info : topic.partitions)
        wanted[{name, info.partition}] = to == "latest" ? OffsetSpec::latest() : OffsetSpec::earliest();
    OffsetMap commits;
    std::map<TopicPartition, std::int64_t> starts;
    for (const auto& [partition, listed] : lookUp(admin_.listOffsets(std::move(wanted)))) {
      starts[partition] = listed.offset;
      commits[partition].offset = listed.offset;
    }
    const auto result =
        isShareGroup ? admin_.alterShareGroupOffsets(group, starts) : admin_.alterConsumerGroupOffsets(group, commits);
    const Error error = errorOf(result.all);
    if (!error) return {};
    const auto moved = std::ranges::count_if(result.values, [&](const auto& entry) { return !errorOf(entry.second); });
    if (moved > 0)
      throw UnknownOutcome(formatted("only {} of {} partitions were reset: {}", moved, starts.size(), error.message()));
    if (error.code() == (isShareGroup ? ErrorCode::NonEmptyGroup : ErrorCode::UnknownMemberId))
      throw std::invalid_argument("the group has members: stop them first");
    failChange(error);
  }

  Json deleteGroup() {
    return change(admin_.deleteConsumerGroups({requiredText(request_, "group")}), ErrorCode::GroupIdNotFound);
  }

 private:
  /// Closing a client completes its futures.
  void await(auto& client, const auto& future) const {
    while (future.wait_for(kStopCheckInterval) != std::future_status::ready)
      if (context_.isStopped) client.close(Millis(0));
  }

  template <class Future>
  Error errorOf(const Future& future) {
    await(admin_, future);
    try {
      future.get();
      return {};
    } catch (const KafkaException& failure) {
      return failure.error();
    }
  }

  template <class Key, class T>
  std::map<Key, T> lookUp(const AdminResult<Key, T>& result) {
    await(admin_, result.all);
    std::map<Key, T> values;
    for (const auto& [key, value] : result.values) values.emplace(key, value.get());
    return values;
  }

  /// A retry gets the error `alreadyDone` if the first attempt succeeded but its response was lost.
  template <class Result>
  Json change(const Result& result, ErrorCode alreadyDone) {
    if (const Error error = errorOf(result.all); error && error.code() != alreadyDone) failChange(error);
    return {};
  }

  /// Returns the topics in which a group has an offset.
  std::vector<std::string> topicsOf(const std::string& group, bool isShareGroup) {
    const TopicPartitions partitions =
        isShareGroup ? keyList(lookUp(admin_.listShareGroupOffsets({{group, std::nullopt}})).at(group))
                     : keyList(lookUp(admin_.listConsumerGroupOffsets({{group, std::nullopt}})).at(group));
    if (partitions.empty()) throw std::invalid_argument("the group has no committed offsets");
    std::set<std::string> topics;
    for (const TopicPartition& partition : partitions) topics.insert(partition.topic);
    return {topics.begin(), topics.end()};
  }

  /// The form names the id that it has shown, which may no longer be the latest.
  schemas::FieldEncoding encoding(const char* schema, const char* message) const {
    const auto id = maybeNumber<std::int32_t>(request_, schema);
    if (!id) return {};
    return {schemas::SchemaChoice{.id = id, .message = maybeText(request_, message).value_or("")}};
  }

  const Json& request_;
  const WriteContext& context_;
  Admin admin_;
};

constexpr std::pair<std::string_view, Json (Write::*)()> kWrites[] = {{"send", &Write::sendRecord},
                                                                      {"create-topic", &Write::createTopic},
                                                                      {"delete-topic", &Write::deleteTopic},
                                                                      {"reset-group", &Write::resetGroup},
                                                                      {"delete-group", &Write::deleteGroup}};

}  // namespace

std::optional<Json> runWrite(std::string_view name, const Json& request, const WriteContext& context) {
  for (const auto& [known, run] : kWrites)
    if (name == known) return std::optional<Json>(std::in_place, (Write(request, context).*run)());
  return std::nullopt;
}

}  // namespace klamm::tools::ui
