#include "fuzz/hostile/client_steps.h"

#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/share_consumer.h>

#include <chrono>

#include "fuzz/hostile/proxy.h"

namespace klamm::hostile {
namespace {

/// Waits for a call that a correct broker rejects with this exception.
template <class Refusal, class Future>
void allow(Future result) {
  try {
    result.get();
  } catch (const Refusal&) {
  }
}

using namespace std::chrono_literals;
using TextProducer = Producer<std::string, std::string>;
using TextConsumer = Consumer<std::string, std::string>;

const TopicPartition kPartition{kTopic, 0};

constexpr auto kRequest = 800ms;
constexpr auto kCall = 1500ms;  ///< timeout for one client call
constexpr auto kRecords = 2s;   ///< how long to wait for records
constexpr auto kClose = 1s;

std::string text(const StepContext& context, std::chrono::milliseconds limit) {
  return std::to_string(context.timeoutFactor * limit.count());
}

/// Returns the settings shared by the three clients.
Config clientConfig(const StepContext& context) {
  return {{"bootstrap.servers", context.bootstrap},
          {"request.timeout.ms", text(context, kRequest)},
          {"retry.backoff.ms", "20"},
          {"socket.connection.setup.timeout.ms", text(context, kRequest)}};
}
Config producerConfig(const StepContext& context) {
  return clientConfig(context)
      .set("delivery.timeout.ms", text(context, kCall))
      .set("max.block.ms", text(context, kCall));
}
Config consumerConfig(const StepContext& context, const std::string& group = {}) {
  Config config = clientConfig(context);
  config.merge({{"default.api.timeout.ms", text(context, kCall)},
                {"fetch.max.wait.ms", "100"},
                {"auto.offset.reset", "earliest"},
                {"max.poll.interval.ms", text(context, 6s)},
                {"enable.auto.commit", "false"}});
  if (!group.empty()) config.set("group.id", group);
  return config;
}
Admin adminOf(const StepContext& context) {
  return Admin(clientConfig(context).set("default.api.timeout.ms", text(context, kCall)));
}
/// Returns the same stage without the proxy.
StepContext around(const StepContext& context) {
  return {.bootstrap = context.direct,
          .direct = context.direct,
          .fresh = context.fresh,
          .timeoutFactor = context.timeoutFactor};
}

/// Throws if no record arrives in time.
template <class AnyConsumer>
void pollSome(const StepContext& context, AnyConsumer& consumer) {
  const auto deadline = std::chrono::steady_clock::now() + context.timeoutFactor * kRecords;
  while (consumer.poll(100ms).empty()) {
    if (std::chrono::steady_clock::now() > deadline)
      throw TimeoutException(Error(ErrorCode::RequestTimedOut, "no records"));
  }
}

void makeGroup(const StepContext& context) {
  adminOf(around(context)).alterConsumerGroupOffsets(context.fresh, {{kPartition, {.offset = 1}}}).all.get();
}
void makeTopic(const StepContext& context) {
  adminOf(around(context)).createTopics({{.name = context.fresh, .partitions = 1, .replicationFactor = 1}}).all.get();
}

void produce(const StepContext& context) {
  TextProducer producer(producerConfig(context));
  (void)producer.partitionsFor(kTopic);
  auto first = producer.send({.topic = kTopic, .key = "k", .value = "v"});
  auto second = producer.send({.topic = kTopic, .key = "k", .value = "w"});
  producer.flush();
  (void)first.get();
  (void)second.get();
  producer.close(context.timeoutFactor * kClose);
}

void transact(const StepContext& context, const char* clientId) {
  TextProducer producer(producerConfig(context).set("transactional.id", context.fresh).set("client.id", clientId));
  producer.initTransactions();
  producer.beginTransaction();
  (void)producer.send({.topic = kTopic, .key = "k", .value = "v"}).get();
  producer.sendOffsetsToTransaction({{kPartition, {.offset = 1}}}, {.groupId = context.fresh});
  producer.commitTransaction();
  producer.close(context.timeoutFactor * kClose);
}

void inspectTransactions(const StepContext& context) {
  Admin admin = adminOf(context);
  admin.fenceProducers({context.fresh}).all.get();
  admin.describeTransactions({context.fresh}).all.get();
  (void)admin.listTransactions({.transactionalIdPattern = context.fresh}).get();
}

void inspectProducers(const StepContext& context) {
  makeTopic(context);
  const TopicPartition partition{context.fresh, 0};
  Admin admin = adminOf(context);
  admin.abortTransaction({.partition = partition, .producerId = 1, .producerEpoch = 0}).get();
  admin.describeProducers({partition}).all.get();
}

void trimTopic(const StepContext& context) {
  makeTopic(context);
  Admin admin = adminOf(context);
  admin.deleteRecords({{{context.fresh, 0}, RecordsToDelete::beforeOffset(0)}}).all.get();
  (void)admin.listConfigResources({ConfigResource::Type::Broker}).get();
}

void manageAcls(const StepContext& context) {
  const AclBinding acl{{ResourceType::Topic, context.fresh}, {"User:ann", "*", AclOperation::Read}};
  Admin admin = adminOf(context);
  allow<SecurityDisabledException>(admin.createAcls({acl}).all);
  allow<SecurityDisabledException>(admin.describeAcls(acl.toFilter()));
  allow<SecurityDisabledException>(admin.deleteAcls({acl.toFilter()}).all);
}

void manageShareGroup(const StepContext& context) {
  Admin admin = adminOf(context);
  admin.alterShareGroupOffsets(context.fresh, {{kPartition, 0}}).all.get();
  admin.describeShareGroups({context.fresh}).all.get();
  admin.listShareGroupOffsets({{context.fresh, std::nullopt}}).all.get();
  admin.deleteShareGroupOffsets(context.fresh, {kTopic}).all.get();
}

void manageQuotas(const StepContext& context) {
  const ClientQuotaEntity entity{{{ClientQuotaEntity::kUser, context.fresh}}};
  Admin admin = adminOf(context);
  admin.alterClientQuotas({{entity, {{"producer_byte_rate", 1e9}}}}).all.get();
  (void)admin.describeClientQuotas({{ClientQuotaFilterComponent::ofEntity(ClientQuotaEntity::kUser, context.fresh)}})
      .get();
}

void manageUsers(const StepContext& context) {
  Admin admin = adminOf(context);
  admin
      .alterUserScramCredentials({UserScramCredentialUpsertion{context.fresh, {ScramMechanism::ScramSha256}, "secret"}})
      .all.get();
  (void)admin.describeUserScramCredentials({context.fresh}).get();
}

void consumeAssigned(const StepContext& context) {
  TextConsumer consumer(consumerConfig(context));
  consumer.assign({kPartition});
  pollSome(context, consumer);
  (void)consumer.position(kPartition);
  consumer.seekToEnd({kPartition});
  (void)consumer.position(kPartition);
  (void)consumer.beginningOffsets({kPartition});
  (void)consumer.endOffsets({kPartition});
  (void)consumer.offsetsForTimes({{kPartition, 0}});
  (void)consumer.listTopics();
  (void)consumer.partitionsFor(kTopic);
  consumer.close(context.timeoutFactor * kClose);
}

void consumeAsMember(const StepContext& context, TextConsumer& consumer) {
  pollSome(context, consumer);
  for (int i = 0; i < 3; ++i) (void)consumer.poll(100ms);  // heartbeats
  consumer.commitSync();
  (void)consumer.committed({kPartition});
  consumer.close(context.timeoutFactor * kClose);
}

void consumeInGroup(const StepContext& context) {
  TextConsumer consumer(consumerConfig(context, context.fresh)
                            .set("session.timeout.ms", text(context, 6s))
                            .set("heartbeat.interval.ms", "50"));
  consumer.subscribe({kTopic});
  consumeAsMember(context, consumer);
}

void consumeInConsumerGroup(const StepContext& context) {
  TextConsumer consumer(consumerConfig(context, context.fresh).set("group.protocol", "consumer"));
  consumer.subscribe(SubscriptionPattern{kTopic});
  consumeAsMember(context, consumer);
}

void consumeInShareGroup(const StepContext& context) {
  adminOf(around(context)).alterShareGroupOffsets(context.fresh, {{kPartition, 0}}).all.get();
  ShareConsumer<std::string, std::string> consumer(
      clientConfig(context).set("group.id", context.fresh).set("fetch.max.wait.ms", 100));
  consumer.setAcknowledgementCommitCallback([](const AcknowledgedOffsets&, const Error&) {});
  consumer.subscribe({kTopic});
  pollSome(context, consumer);
  for (const auto& [partition, error] : consumer.commitSync(context.timeoutFactor * kCall)) throwIfError(error);
  consumer.close(context.timeoutFactor * kClose);
}

void consumeFromAnEpoch(const StepContext& context) {
  TextConsumer consumer(consumerConfig(context));
  consumer.assign({kPartition});
  consumer.seek(kPartition, {.offset = 0, .leaderEpoch = 0});
  pollSome(context, consumer);
  consumer.close(context.timeoutFactor * kClose);
}

void listAndDescribe(const StepContext& context) {
  Admin admin = adminOf(context);
  (void)admin.listTopics().get();
  (void)admin.describeTopics({kTopic}).all.get();
  (void)admin.listOffsets({{kPartition, OffsetSpec::latest()}}).all.get();
}

constexpr std::int32_t kNobody = 77;
constexpr const char* kDirectory = "stN7rU_S-GZODVJ7fx4YSg";

}  // namespace

void prepare(const std::string& bootstrap, int timeoutFactor) {
  const StepContext context{.bootstrap = bootstrap, .direct = bootstrap, .fresh = {}, .timeoutFactor = timeoutFactor};
  adminOf(context).createTopics({{.name = kTopic, .partitions = 1, .replicationFactor = 1}}).all.get();
  TextProducer producer(producerConfig(context));
  for (int i = 0; i < 10; ++i) (void)producer.send({.topic = kTopic, .key = "key", .value = std::to_string(i)}).get();
}

const std::vector<Step>& clientSteps() {
  static const std::vector<Step> steps{
      {"produce", 4 * kCall + kClose, produce},
      {"consume, assigned", kRecords + 7 * kCall + kClose, consumeAssigned},
      {"consume, in a group", kRecords + 3 * 100ms + 2 * kCall + kClose, consumeInGroup},
      {"consume, in a consumer group", kRecords + 3 * 100ms + 2 * kCall + kClose, consumeInConsumerGroup},
      {"consume, in a share group", kRecords + 2 * kCall + kClose, consumeInShareGroup},
      {"consume, from an epoch", kRecords + kClose, consumeFromAnEpoch},
      {"list and describe topics", 3 * kCall, listAndDescribe},
      {"log in", kCall,
       [](const StepContext& context) {
         const Config login{{"default.api.timeout.ms", text(context, kCall)},
                            {"security.protocol", "SASL_PLAINTEXT"},
                            {"sasl.mechanism", "PLAIN"},
                            {"sasl.jaas.config", "M required username=a password=b;"}};
         (void)Admin(clientConfig(context).merge(login)).listTopics().get();
       }},
      {"createTopics", kCall,
       [](const StepContext& context) {
         adminOf(context).createTopics({{.name = context.fresh, .partitions = 1, .replicationFactor = 1}}).all.get();
       }},
      {"deleteTopics", 2 * kCall,
       [](const StepContext& context) {
         makeTopic(context);
         adminOf(context).deleteTopics({context.fresh}).all.get();
       }},
      {"createPartitions", 2 * kCall,
       [](const StepContext& context) {
         makeTopic(context);
         adminOf(context).createPartitions({{context.fresh, {.totalCount = 2}}}).all.get();
       }},
      {"listPartitionReassignments", kCall,
       [](const StepContext& context) { (void)adminOf(context).listPartitionReassignments().get(); }},
      {"electLeaders", kCall,
       [](const StepContext& context) {
         (void)adminOf(context).electLeaders(ElectionType::Preferred, TopicPartitions{kPartition}).get();
       }},
      {"alterPartitionReassignments", kCall,
       [](const StepContext& context) {
         adminOf(context).alterPartitionReassignments({{kPartition, NewPartitionReassignment{{1}}}}).all.get();
       }},
      {"describeReplicaLogDirs", kCall,
       [](const StepContext& context) { adminOf(context).describeReplicaLogDirs({{kTopic, 0, 1}}).all.get(); }},
      {"alterReplicaLogDirs", kCall,
       [](const StepContext& context) {
         allow<LogDirNotFoundException>(adminOf(context).alterReplicaLogDirs({{{kTopic, 0, 1}, "/missing"}}).all);
       }},
      {"incrementalAlterConfigs", kCall,
       [](const StepContext& context) {
         const std::vector<AlterConfigOp> changes{{"retention.bytes", "-1"}};
         adminOf(context).incrementalAlterConfigs({{{.name = kTopic}, changes}}, {.validateOnly = true}).all.get();
       }},
      {"describeConfigs", kCall,
       [](const StepContext& context) {
         adminOf(context).describeConfigs({{ConfigResource::Type::Topic, kTopic}}, {.includeSynonyms = true}).all.get();
       }},
      {"describeCluster", kCall, [](const StepContext& context) { (void)adminOf(context).describeCluster().get(); }},
      {"describeMetadataQuorum", kCall,
       [](const StepContext& context) { (void)adminOf(context).describeMetadataQuorum().get(); }},
      {"unregisterBroker", kCall,
       [](const StepContext& context) {
         allow<BrokerIdNotRegisteredException>(adminOf(context).unregisterBroker(kNobody));
       }},
      {"unregisterController", kCall,
       [](const StepContext& context) {
         allow<ControllerIdNotRegisteredException>(adminOf(context).unregisterController(kNobody));
       }},
      {"addRaftVoter", kCall,
       [](const StepContext& context) {
         allow<UnsupportedVersionException>(
             adminOf(context).addRaftVoter(kNobody, kDirectory, {{"CONTROLLER", "localhost", 1}}));
       }},
      {"removeRaftVoter", kCall,
       [](const StepContext& context) {
         allow<UnsupportedVersionException>(adminOf(context).removeRaftVoter(kNobody, kDirectory));
       }},
      {"updateFeatures", kCall,
       [](const StepContext& context) {
         adminOf(context).updateFeatures({{"metadata.version", {.maxVersionLevel = 33}}}).all.get();
       }},
      {"listGroups", 2 * kCall,
       [](const StepContext& context) {
         makeGroup(context);
         (void)adminOf(context).listGroups().get();
       }},
      {"describeConsumerGroups", 2 * kCall,
       [](const StepContext& context) {
         makeGroup(context);
         adminOf(context).describeConsumerGroups({context.fresh}).all.get();
       }},
      {"listConsumerGroupOffsets", 2 * kCall,
       [](const StepContext& context) {
         makeGroup(context);
         adminOf(context).listConsumerGroupOffsets({{context.fresh, std::nullopt}}).all.get();
       }},
      {"alterConsumerGroupOffsets", kCall,
       [](const StepContext& context) {
         adminOf(context).alterConsumerGroupOffsets(context.fresh, {{kPartition, {.offset = 1}}}).all.get();
       }},
      {"deleteConsumerGroupOffsets", 2 * kCall,
       [](const StepContext& context) {
         makeGroup(context);
         adminOf(context).deleteConsumerGroupOffsets(context.fresh, {kPartition}).all.get();
       }},
      {"deleteConsumerGroups", 2 * kCall,
       [](const StepContext& context) {
         makeGroup(context);
         adminOf(context).deleteConsumerGroups({context.fresh}).all.get();
       }},
      {"transactions v2", 5 * kCall + kClose, [](const StepContext& context) { transact(context, "v2"); }},
      {"transactions v1", 5 * kCall + kClose,
       [](const StepContext& context) { transact(context, kClientWithoutFeatures); }},
      {"inspect transactions", 3 * kCall, inspectTransactions},
      {"inspect producers", 3 * kCall, inspectProducers},
      {"trim a topic", 3 * kCall, trimTopic},
      {"manage a share group", 4 * kCall, manageShareGroup},
      {"manage ACLs", 3 * kCall, manageAcls},
      {"manage quotas", 2 * kCall, manageQuotas},
      {"manage users", 2 * kCall, manageUsers},
  };
  return steps;
}

}  // namespace klamm::hostile
