// Every refusal that can end, at every request of every client, for three seconds of virtual time.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/errors/reaction.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {
namespace {

using namespace std::chrono_literals;
using protocol::ApiKey;

enum class ClientKind { Plain, Idempotent, Transactional, Consumer, Admin };
constexpr const char* kKindNames[] = {"Plain", "Idempotent", "Transactional", "Consumer", "Admin"};

/// The refusal begins when a broker gets this request. A failed handshake also resets the connections, so the request's
/// retry meets it. With ApiVersions, it is thus there from the start.
struct RefusalCase {
  ClientKind kind;
  ApiKey api;
  ErrorCode error;
  bool isFatal = false;  ///< it also ends Java's client
};

std::vector<RefusalCase> allRows() {
  using enum ApiKey;
  constexpr ErrorCode topic = ErrorCode::TopicAuthorizationFailed, group = ErrorCode::GroupAuthorizationFailed,
                      id = ErrorCode::TransactionalIdAuthorizationFailed, fenced = ErrorCode::ProducerFenced;
  std::vector<RefusalCase> rows;
  const auto add = [&rows](ClientKind kind, const std::vector<std::pair<ApiKey, ErrorCode>>& denials) {
    for (const auto& [api, denial] : denials) {
      for (const ErrorCode error : {ErrorCode::TlsFailed, ErrorCode::SaslAuthenticationFailed, denial})
        if (error != ErrorCode::None) rows.push_back({kind, api, error});
    }
  };
  constexpr ErrorCode none = ErrorCode::None;
  for (const ClientKind kind :
       {ClientKind::Plain, ClientKind::Idempotent, ClientKind::Transactional, ClientKind::Consumer, ClientKind::Admin})
    add(kind, {{ApiVersions, none}, {Metadata, kind == ClientKind::Admin ? none : topic}});
  add(ClientKind::Plain, {{Produce, topic}});
  add(ClientKind::Idempotent, {{InitProducerId, ErrorCode::ClusterAuthorizationFailed}, {Produce, topic}});
  add(ClientKind::Transactional, {{FindCoordinator, id},
                                  {InitProducerId, id},
                                  {AddPartitionsToTxn, topic},
                                  {Produce, topic},
                                  {AddOffsetsToTxn, group},
                                  {TxnOffsetCommit, group},
                                  {EndTxn, none}});
  add(ClientKind::Consumer, {{FindCoordinator, group},
                             {JoinGroup, group},
                             {SyncGroup, group},
                             {Heartbeat, group},
                             {OffsetFetch, group},
                             {ListOffsets, topic},
                             {Fetch, topic},
                             {OffsetCommit, group}});
  add(ClientKind::Admin, {{CreateTopics, topic}, {ListOffsets, topic}, {FindCoordinator, group}, {OffsetFetch, group}});
  for (const ApiKey api : {AddPartitionsToTxn, Produce, AddOffsetsToTxn, TxnOffsetCommit, EndTxn}) {
    for (const ErrorCode error : {id, fenced})
      rows.push_back({.kind = ClientKind::Transactional, .api = api, .error = error, .isFatal = true});
  }
  return rows;
}

/// Threading: only the simulation's thread.
class PassingRefusal : public ::testing::TestWithParam<RefusalCase> {
 protected:
  using TextProducer = Producer<std::string, std::string>;
  /// One round of an application's work, which throws if it fails.
  using Round = std::function<void()>;
  static constexpr auto kLasts = 3s;

  void refuse() {
    const RefusalCase row = GetParam();
    begunAt_ = world_.now();
    if (client::isAuthenticationFailure(row.error))
      cluster_.failHandshakes(row.error);
    else
      cluster_.denials[row.api] = row.error;
    world_.in(kLasts, [this] {
      cluster_.failHandshakes(ErrorCode::None);
      cluster_.denials.clear();
    });
  }

  Config config() { return Config{{"bootstrap.servers", cluster_.bootstrap()}}.setLogger({}, LogLevel::Error); }

  /// Returns the record's result, and notes it if it came after send() had accepted the record.
  Error deliver(TextProducer& producer) {
    std::optional<Error> result;
    producer.send({.topic = "t", .value = "x"}, [&](const RecordMetadata&, const Error& error) { result = error; });
    if (result) return *result;
    producer.flush();
    if (*result) acceptedFailures_.push_back(result->code());
    return *result;
  }

  Round producing(bool isIdempotent) {
    const auto producer =
        std::make_shared<TextProducer>(config().set("enable.idempotence", isIdempotent ? "true" : "false"));
    return [this, producer] { throwIfError(deliver(*producer)); };
  }

  Round transacting() {
    const auto producer = std::make_shared<TextProducer>(config().set("transactional.id", "id"));
    return [this, producer, isReady = false]() mutable {
      if (!isReady) producer->initTransactions();
      isReady = true;
      producer->beginTransaction();
      try {
        throwIfError(deliver(*producer));
        producer->sendOffsetsToTransaction({{{"t", 0}, {.offset = 1}}}, {.groupId = "g"});
        producer->commitTransaction();
      } catch (const KafkaException&) {
        producer->abortTransaction();
        throw;
      }
    };
  }

  /// Each round reads the log again. The position must not move without its record.
  Round consuming() {
    const auto consumer =
        std::make_shared<Consumer<std::string, std::string>>(config()
                                                                 .set("group.id", "g")
                                                                 .set("auto.offset.reset", "earliest")
                                                                 .set("enable.auto.commit", "false")
                                                                 .set("heartbeat.interval.ms", "100"));
    consumer->subscribe({"t"});
    return [consumer] {
      if (!consumer->assignment().empty()) consumer->seekToBeginning({{"t", 0}});
      if (consumer->poll(10s).empty()) throwIfError({ErrorCode::RequestTimedOut, "poll() returned nothing"});
      consumer->commitSync();
    };
  }

  Round administering() {
    const auto admin = std::make_shared<Admin>(config());
    const auto await = [this](auto future) {
      while (future.wait_for(0ms) != std::future_status::ready) world_.sleep(20ms);  // get() would block every thread
      (void)future.get();
    };
    return [admin, await, count = 0]() mutable {
      ++count;
      const std::string name = "new-" + std::to_string(count);
      await(admin->createTopics({{.name = name, .partitions = 1, .replicationFactor = 1}}).all);
      await(admin->listOffsets({{{"t", 0}, OffsetSpec::latest()}}).all);
      await(admin->listConsumerGroupOffsets({{"g", std::nullopt}}).all);
    };
  }

  Round start(ClientKind kind) {
    if (kind == ClientKind::Consumer) return consuming();
    if (kind == ClientKind::Admin) return administering();
    return kind == ClientKind::Transactional ? transacting() : producing(kind == ClientKind::Idempotent);
  }

  /// Repeats the round until one that began after the refusal succeeds. Returns the last one's error.
  Error work(const Round& round) {
    for (const TimePoint end = world_.now() + 15s;; world_.sleep(300ms)) {
      const bool isOver = begunAt_ && world_.now() > *begunAt_ + kLasts;
      Error error;
      try {
        round();
      } catch (const KafkaException& thrown) {
        error = thrown.error();
        if (!firstError_) {
          firstError_ = error;
          firstErrorAt_ = world_.now();
        }
      }
      if ((isOver && !error) || world_.now() > end) return error;
    }
  }

  World world_{1};
  Cluster cluster_{world_, {.brokers = 2}};
  std::optional<TimePoint> begunAt_;
  Error firstError_;
  TimePoint firstErrorAt_;
  std::vector<ErrorCode> acceptedFailures_;
};

TEST_P(PassingRefusal, IsForgottenOnceItEnds) {
  const RefusalCase row = GetParam();
  cluster_.createTopic("t", 1);
  Error last;
  world_.start("application", [&] {
    world_.sleep(100ms);
    if (row.kind == ClientKind::Consumer) producing(/*isIdempotent=*/false)();
    cluster_.onRequest = [&](const Request& request) {
      if (request.api() == row.api && !begunAt_) refuse();
    };
    last = work(start(row.kind));
  });
  ASSERT_EQ(world_.run(1h), World::StopReason::AllDone) << world_.waitingThreadNames();
  ASSERT_TRUE(begunAt_) << "the client never sent the request";
  EXPECT_TRUE(row.isFatal ? last.fatal() : !last) << last;
  const bool isHandshake = client::isAuthenticationFailure(row.error);
  if (isHandshake) {
    EXPECT_EQ(acceptedFailures_, std::vector<ErrorCode>());
  }
  if (!isHandshake && row.api == ApiKey::Heartbeat) {
    EXPECT_FALSE(firstError_) << "as in Java, a heartbeat is only retried";
  } else if (!isHandshake || row.api == ApiKey::ApiVersions) {
    EXPECT_NE(firstError_.message().find(errorName(row.error)), std::string::npos) << firstError_;
    EXPECT_LT(firstErrorAt_, *begunAt_ + 500ms) << "the application should hear of it at once";
  }
}

std::string rowName(const ::testing::TestParamInfo<RefusalCase>& info) {
  const RefusalCase& row = info.param;
  return formatted("{}_{}_{}", kKindNames[static_cast<int>(row.kind)], protocol::apiInfo(row.api).name,
                   errorName(row.error));
}

INSTANTIATE_TEST_SUITE_P(Table, PassingRefusal, ::testing::ValuesIn(allRows()), rowName);

}  // namespace
}  // namespace klamm::sim
