// AlterClientQuotas, key 49, and the effect of the quotas.

#include <cmath>
#include <set>

#include "conformance/api/quotas.h"
#include "protocol/19_create_topics.h"
#include "protocol/20_delete_topics.h"
#include "protocol/37_create_partitions.h"

namespace klamm::conformance {
namespace {

using testing::AllOf;
using testing::Gt;
using testing::Le;

class AlterClientQuotas : public Quotas {
 protected:
  /// Gives a new client a quota, and waits until the broker knows it.
  RawClient limitedTo(const std::string& key, double value) {
    EXPECT_EQ(alter({{"client-id", name_}}, {{key, value}}), "");
    // Kafka describes a quota before it enforces it, but applies the changes in order.
    EXPECT_TRUE(eventually([&] { return !describe({{"client-id", Exact, name_}}).empty(); }));
    EXPECT_EQ(alter({{"user", name_}}, {{key, value}}), "");
    EXPECT_TRUE(eventually([&] { return !describe({{"user", Exact, name_}}).empty(); }));
    return connect();
  }
  RawClient connect() const {
    RawClient client;
    client.clientId = name_;
    return client;
  }
  static Buffer batchOfSize(std::size_t bytes) {
    record::BatchBuilder builder;
    const std::string value(bytes, 'x');
    EXPECT_TRUE(builder.append(nowMillis(), std::nullopt, asBytes(value)));
    return builder.close({}).value();
  }
  /// Only validates the topics, which is charged too. Kafka handles them in the order of the request.
  protocol::CreateTopicsRequest creationOfTwelveAndOne() const {
    return {{{name_ + "-a", 12, 1}, {name_ + "-b", 1, 1}}, 10'000, true};
  }
  static void expectIsNotRead(RawClient& client) {
    client.send(protocol::DescribeClientQuotasRequest{.strict = true}, /*version=*/1);
    EXPECT_TRUE(client.isSilentFor(100));
  }
};

TEST_F(AlterClientQuotas, SetsChangesAndRemovesValues) {
  const Entity user{{"user", name_}};
  EXPECT_EQ(alter(user, {{"producer_byte_rate", 5}, {"controller_mutation_rate", 0.5}}, /*validateOnly=*/false,
                  /*version=*/0),
            "");
  EXPECT_EQ(alter(user, {{"request_percentage", 9}}, /*validateOnly=*/true), "");
  EXPECT_EQ(alter(user, {{"request_percentage", 9}, {"consumer_byte_rate", -1}}),
            "Quota consumer_byte_rate must be greater than 0");
  EXPECT_EQ(alter(user, {{"producer_byte_rate", 0, true}, {"unknown", 0, true}, {"controller_mutation_rate", 7}}), "");
  const Filter filter{{"user", Exact, name_}};
  EXPECT_TRUE(eventually([&] { return describe(filter) == Lines{"user=NAME controller_mutation_rate=7"}; }));
  EXPECT_EQ(alter(user, {{"controller_mutation_rate", 0, true}}), "");
  EXPECT_TRUE(eventually(
      [&] { return client_.call(protocol::DescribeClientQuotasRequest{filter}, /*version=*/1).entries->empty(); }));
}

TEST_F(AlterClientQuotas, RejectsInvalidEntitiesAndValues) {
  const Entity user{{"user", "u"}};
  const Entity ip{{"ip", "192.0.2.1"}};
  const std::pair<Entry, std::string> cases[] = {
      {{{}, {}}, "Invalid empty client quota entity"},
      {{{{"x", "u"}}, {}}, "Unhandled client quota entity type: x"},
      {{{{"user", ""}}, {}}, "Empty user not supported"},
      {{{user[0], ip[0]}, {}}, "Invalid quota entity combination, IP entity should"},
      {{{{"ip", "no such"}}, {}}, "no such is not a valid IP"},
      {{ip, {{"producer_byte_rate", 1}}}, "Invalid configuration key producer_byte_rate"},
      {{user, {{"connection_creation_rate", 1}}}, "Invalid configuration key connection_creation_rate"},
      {{user, {{"producer_byte_rate", 0}}}, "Quota producer_byte_rate must be greater than 0"},
      {{user, {{"producer_byte_rate", 1.5}}}, "producer_byte_rate cannot be a fractional value."},
      {{user, {{"consumer_byte_rate", 1e19}}}, "Proposed value for consumer_byte_rate is too large for a LONG."},
      {{user, {{"request_percentage", std::nan("")}}}, "Quota request_percentage must be a finite number"},
      {{ip, {{"connection_creation_rate", 3e9}}},
       "Proposed value for connection_creation_rate is too large for an INT."},
      {{user, {{"request_percentage", 1}, {"request_percentage", 2}}},
       "Ignoring duplicate entity ClientQuotaEntity(entries={user=u})"},
  };
  for (const auto& [entry, message] : cases) EXPECT_THAT(alter(entry.entity, entry.ops), testing::StartsWith(message));
  EXPECT_EQ(alter(ip, {{"connection_creation_rate", 3}}, /*validateOnly=*/true), "");
  EXPECT_EQ(alter({{"ip", "localhost"}}, {{"connection_creation_rate", 3}}, /*validateOnly=*/true).empty(), isKafka());
}

TEST_F(AlterClientQuotas, AnEntityThatIsListedTwiceFailsButItsFirstEntryTakesEffect) {
  stored_ = {{{{"user", name_}}, {{"producer_byte_rate", 5}}}, {{{"user", name_}}, {{"consumer_byte_rate", 6}}}};
  const auto results = client_.call(protocol::AlterClientQuotasRequest{stored_}, /*version=*/1).entries;
  ASSERT_EQ(results.size(), 1U);
  EXPECT_EQ(results[0].errorCode, ErrorCode::InvalidRequest);
  EXPECT_TRUE(
      eventually([&] { return describe({{"user", Exact, name_}}) == Lines{"user=NAME producer_byte_rate=5"}; }));
}

TEST_F(AlterClientQuotas, AProducerMayBurstTenSecondsAndIsThenThrottled) {
  RawClient client = limitedTo("producer_byte_rate", 1000);
  EXPECT_EQ(client.call(produceRequest(batchOfSize(9000)), /*version=*/12).throttleTimeMs, 0);
  const auto response = client.call(produceRequest(batchOfSize(61'000)), /*version=*/12);
  EXPECT_EQ(response.responses.at(0).partitionResponses.at(0).errorCode, ErrorCode::None);
  EXPECT_THAT(response.throttleTimeMs, AllOf(Gt(50'000), Le(61'000)));
  expectIsNotRead(client);
  EXPECT_EQ(client_.call(produceRequest(batchOfSize(61'000)), /*version=*/12).throttleTimeMs, 0) << "another client id";
}

TEST_F(AlterClientQuotas, AProducerWithoutAcksIsThrottledToo) {
  RawClient client = limitedTo("producer_byte_rate", 1000);
  auto request = produceRequest(batchOfSize(70'000));
  request.acks = 0;
  client.send(request, /*version=*/12);
  expectIsNotRead(client);
}

TEST_F(AlterClientQuotas, AConsumerIsThrottled) {
  EXPECT_EQ(produce(produceRequest(batchOfSize(70'000))).errorCode, ErrorCode::None);
  RawClient client = limitedTo("consumer_byte_rate", 1000);
  const auto response = client.call(fetchRequest(0), /*version=*/12);
  EXPECT_THAT(response.throttleTimeMs, AllOf(Gt(50'000), Le(61'000)));
  EXPECT_EQ(response.responses.empty(), isKafka()) << "Kafka never returns a batch that exceeds the burst";
  expectIsNotRead(client);
}

TEST_F(AlterClientQuotas, ARequestQuotaThrottlesForAtMostASecond) {
  RawClient client = limitedTo("request_percentage", 1e-7);
  protocol::MetadataRequest request;
  request.topics.emplace();
  (void)client.call(request, /*version=*/12);
  EXPECT_EQ(connect().call(request, /*version=*/12).throttleTimeMs, 1000);
}

TEST_F(AlterClientQuotas, AMutationQuotaRejectsTopicsOnceItIsOverdrawn) {
  RawClient client = limitedTo("controller_mutation_rate", 0.01);
  auto create = creationOfTwelveAndOne();
  create.topics.push_back({topic_, 1, 1});
  const auto created = client.call(create, /*version=*/6);
  std::multiset<ErrorCode> errors;
  for (const auto& topic : created.topics) errors.insert(topic.errorCode);
  EXPECT_EQ(errors,
            (std::multiset{ErrorCode::None, ErrorCode::ThrottlingQuotaExceeded, ErrorCode::TopicAlreadyExists}));
  EXPECT_THAT(created.throttleTimeMs, AllOf(Gt(1'100'000), Le(1'189'000)));
  expectIsNotRead(client);

  protocol::CreatePartitionsRequest grow{.topics = {{topic_, 3, std::nullopt}}, .timeoutMs = 10'000};
  EXPECT_EQ(connect().call(grow, /*version=*/3).results.at(0).errorCode, ErrorCode::ThrottlingQuotaExceeded);
  const protocol::DeleteTopicsRequest remove{.topicNames = {topic_}, .timeoutMs = 10'000};
  const auto removed = connect().call(remove, /*version=*/5);
  EXPECT_EQ(removed.responses.at(0).errorCode, ErrorCode::ThrottlingQuotaExceeded);
  EXPECT_THAT(removed.throttleTimeMs, AllOf(Gt(0), Le(created.throttleTimeMs))) << "a rejected topic costs nothing";
}

TEST_F(AlterClientQuotas, AMutationQuotaOnlyThrottlesOlderVersions) {
  const auto created = limitedTo("controller_mutation_rate", 0.01).call(creationOfTwelveAndOne(), /*version=*/5);
  for (const auto& topic : created.topics) EXPECT_EQ(topic.errorCode, ErrorCode::None);
  EXPECT_THAT(created.throttleTimeMs, AllOf(Gt(1'200'000), Le(1'289'000)));
  protocol::CreatePartitionsRequest grow{.topics = {{topic_, 4, std::nullopt}}, .timeoutMs = 10'000};
  const auto grown = connect().call(grow, /*version=*/2);
  EXPECT_EQ(grown.results.at(0).errorCode, ErrorCode::None);
  EXPECT_THAT(grown.throttleTimeMs, AllOf(Gt(1'400'000), Le(1'489'000)));
  (void)createTopic(client_, name_, 3);
  const auto removed =
      connect().call(protocol::DeleteTopicsRequest{.topicNames = {name_}, .timeoutMs = 10'000}, /*version=*/4);
  EXPECT_EQ(removed.responses.at(0).errorCode, ErrorCode::None);
  EXPECT_THAT(removed.throttleTimeMs, AllOf(Gt(1'700'000), Le(1'789'000)));
}

}  // namespace
}  // namespace klamm::conformance
