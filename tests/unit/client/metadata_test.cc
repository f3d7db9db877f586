#include <gtest/gtest.h>

#include "client/metadata/coordinator_driver.h"
#include "client/metadata/metadata_core.h"
#include "client/metadata/metadata_driver.h"
#include "support/fakes/mock_network_client.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::client {
namespace {

using klamm::test::MockNetworkClient;
using klamm::test::VirtualLoop;
using protocol::FindCoordinatorRequest;
using protocol::FindCoordinatorResponse;
using protocol::MetadataRequest;
using protocol::MetadataResponse;

MetadataResponse clusterOf(std::vector<NodeId> nodes) {
  MetadataResponse response;
  response.clusterId = "cluster";
  response.controllerId = nodes.empty() ? -1 : nodes.front();
  for (const NodeId id : nodes) {
    auto& broker = response.brokers.emplace_back();
    broker.nodeId = id;
    broker.host = "host" + std::to_string(id);
    broker.port = 9000 + id;
  }
  return response;
}

void addTopic(MetadataResponse& response, const std::string& name, Uuid id,
              std::vector<std::pair<NodeId, std::int32_t>> leadersAndEpochs) {
  auto& topic = response.topics.emplace_back();
  topic.name = name;
  topic.topicId = id;
  for (const auto& [leader, epoch] : leadersAndEpochs) {
    auto& partition = topic.partitions.emplace_back();
    partition.partitionIndex = static_cast<std::int32_t>(topic.partitions.size()) - 1;
    partition.leaderId = leader;
    partition.leaderEpoch = epoch;
    partition.replicaNodes = {leader};
    partition.isrNodes = {leader};
  }
}

MetadataResponse failedTopic(const std::string& name, ErrorCode code) {
  MetadataResponse response = clusterOf({1});
  auto& topic = response.topics.emplace_back();
  topic.name = name;
  topic.errorCode = code;
  return response;
}

MetadataResponse withTopic(const std::string& name, Uuid id) {
  MetadataResponse response = clusterOf({1});
  addTopic(response, name, id, {{1, 0}});
  return response;
}

std::vector<std::string> namesIn(const MetadataRequest& request) {
  std::vector<std::string> names;
  if (!request.topics) return {"(all)"};
  for (const auto& topic : *request.topics) names.push_back(topic.name.value_or(""));
  return names;
}

constexpr Uuid kIdA{0, 1};
constexpr Uuid kIdB{0, 2};

class MetadataCoreTest : public ::testing::Test {
 protected:
  using Names = std::vector<std::string>;
  /// Returns the request that is due now, if any.
  std::optional<MetadataRequest> poll() {
    if (!core_.shouldSend(now_)) return std::nullopt;
    return core_.request(now_);
  }
  MetadataCore::Outcome respond(const MetadataResponse& response) { return core_.onResponse(response, now_, *random_); }
  void know(const MetadataResponse& response) {
    core_.requestUpdate();
    now_ += std::chrono::seconds(2);
    ASSERT_TRUE(poll());
    ASSERT_EQ(respond(response), MetadataCore::Outcome::Updated);
  }

  ClientSettings settings_;
  MetadataCore core_{settings_};
  std::unique_ptr<Random> random_ = seededRandom(5);
  TimePoint now_ = TimePoint(std::chrono::hours(1));
};

TEST_F(MetadataCoreTest, SendsNoRequestUntilUpdateIsNeeded) {
  EXPECT_FALSE(poll());
  EXPECT_EQ(core_.nextAttempt(), TimePoint::max());
  core_.requestUpdate();
  EXPECT_EQ(namesIn(*poll()), Names{});  // brokers only
  EXPECT_FALSE(poll());                  // only one request at a time
}

TEST_F(MetadataCoreTest, NewTopicTriggersImmediateRequestForAllTopicsInUse) {
  know(clusterOf({1}));
  EXPECT_TRUE(core_.touch("b", now_));
  EXPECT_FALSE(core_.touch("b", now_));
  EXPECT_EQ(namesIn(*poll()), Names{"b"});
  core_.setTopics({"a", "b"});  // a request is in flight, so this change needs a second one
  MetadataResponse response = clusterOf({1});
  addTopic(response, "b", kIdB, {{1, 0}});
  EXPECT_EQ(respond(response), MetadataCore::Outcome::Updated);
  EXPECT_EQ(namesIn(*poll()), (Names{"a", "b"}));
}

TEST_F(MetadataCoreTest, AProducersNewTopicIsRequestedAloneAndPostponesNoRefresh) {
  MetadataResponse first = clusterOf({1});
  addTopic(first, "a", kIdA, {{1, 0}});
  core_.touch("a", now_);
  know(first);
  const TimePoint refresh = core_.nextAttempt();
  now_ += std::chrono::minutes(1);
  for (const char* topic : {"a", "b"}) core_.touch(topic, now_);
  EXPECT_EQ(namesIn(*poll()), Names{"b"});
  MetadataResponse second = clusterOf({1});
  addTopic(second, "b", kIdB, {{1, 0}});
  respond(second);
  EXPECT_TRUE(core_.snapshot()->topic(kIdA) && core_.snapshot()->topic(kIdB));
  ASSERT_EQ(core_.nextAttempt(), refresh);
  now_ = refresh;
  core_.touch("c", now_);
  EXPECT_EQ(namesIn(*poll()), (Names{"a", "b", "c"}));
}

TEST_F(MetadataCoreTest, APatternRetriesOnlyForTopicsThatMatch) {
  core_.setAllTopics(true);
  know(failedTopic("a", ErrorCode::LeaderNotAvailable));
  EXPECT_EQ(core_.nextAttempt(), now_ + settings_.metadataMaxAge);
  core_.setTopics({"a"});
  ASSERT_TRUE(poll());
  respond(failedTopic("a", ErrorCode::LeaderNotAvailable));
  EXPECT_LT(core_.nextAttempt(), now_ + std::chrono::seconds(1));
}

TEST_F(MetadataCoreTest, ANewTopicDoesNotWaitForTheBackoffOfAMissingOne) {
  const MetadataResponse missing = failedTopic("typo", ErrorCode::UnknownTopicOrPartition);
  core_.touch("typo", now_);
  ASSERT_TRUE(poll());
  core_.touch("new", now_);
  respond(missing);
  ASSERT_TRUE(poll());
  respond(missing);
  EXPECT_FALSE(poll());
}

TEST_F(MetadataCoreTest, ATopicThatIsBeingCreatedIsRetriedAlone) {
  core_.touch("a", now_);
  know(withTopic("a", kIdA));
  core_.touch("b", now_);
  EXPECT_EQ(namesIn(*poll()), Names{"b"});
  respond(failedTopic("b", ErrorCode::UnknownTopicOrPartition));
  EXPECT_FALSE(poll());
  now_ += Millis(300);
  EXPECT_EQ(namesIn(poll().value()), Names{"b"});
  respond(withTopic("b", kIdB));
  EXPECT_TRUE(core_.snapshot()->topic(kIdA) && core_.snapshot()->topic(kIdB));
  EXPECT_GT(core_.nextAttempt(), now_ + std::chrono::minutes(1));
}

TEST_F(MetadataCoreTest, AfterAFullResponseOnlyAConsumersTopicCausesAFullRetry) {
  MetadataResponse response = failedTopic("typo", ErrorCode::UnknownTopicOrPartition);
  addTopic(response, "a", kIdA, {{1, 0}});
  for (const char* topic : {"a", "typo"}) core_.touch(topic, now_);
  know(response);
  now_ = core_.nextAttempt();
  EXPECT_EQ(namesIn(*poll()), Names{"typo"});

  core_.setTopics({"typo"});
  respond(failedTopic("typo", ErrorCode::UnknownTopicOrPartition));
  now_ = core_.nextAttempt();
  EXPECT_EQ(namesIn(*poll()), (Names{"a", "typo"}));
}

TEST_F(MetadataCoreTest, NewTopicsNeitherCarryNorPostponeAPendingUpdate) {
  core_.touch("a", now_);
  know(withTopic("a", kIdA));
  core_.requestUpdate();
  const TimePoint due = core_.nextAttempt();
  for (const char* topic : {"b", "c"}) {
    now_ += Millis(30);
    core_.touch(topic, now_);
    EXPECT_EQ(namesIn(poll().value()), Names{topic});
    respond(withTopic(topic, {}));
    EXPECT_EQ(core_.nextAttempt(), due);
  }
  now_ = due;
  core_.touch("d", now_);
  EXPECT_EQ(namesIn(*poll()), (Names{"a", "b", "c", "d"}));
}

TEST_F(MetadataCoreTest, APartialResponseDropsOnlyTheTopicsThatAreStillIdle) {
  MetadataResponse both = withTopic("a", kIdA);
  addTopic(both, "b", kIdB, {{1, 0}});
  for (const char* topic : {"a", "b"}) core_.touch(topic, now_);
  know(both);
  const Snapshot before = core_.snapshot();
  now_ += settings_.metadataMaxIdle - std::chrono::seconds(1);
  core_.touch("c", now_);
  EXPECT_EQ(namesIn(*poll()), Names{"c"});
  EXPECT_TRUE(core_.touch("b", now_));
  respond(withTopic("c", {}));
  EXPECT_FALSE(core_.snapshot()->topic("a") || core_.snapshot()->topic(kIdA));
  EXPECT_TRUE(core_.snapshot()->topic(kIdB) && before->topic(kIdA));

  // The topic was recreated meanwhile.
  EXPECT_EQ(namesIn(*poll()), Names{"b"});
  respond(withTopic("b", kIdA));
  EXPECT_EQ(core_.snapshot()->topic(kIdA)->name, "b");
  EXPECT_EQ(core_.snapshot()->topic(kIdB), nullptr);
}

TEST_F(MetadataCoreTest, RequestsAllTopicsForPatternSubscriptions) {
  core_.setAllTopics(true);
  EXPECT_EQ(namesIn(*poll()), Names{"(all)"});
}

TEST_F(MetadataCoreTest, ForgetsIdleTopics) {
  core_.touch("old", now_);
  now_ += settings_.metadataMaxIdle - std::chrono::seconds(1);
  core_.touch("new", now_);
  now_ += std::chrono::seconds(1);
  EXPECT_EQ(namesIn(*poll()), Names{"new"});
}

TEST_F(MetadataCoreTest, RefreshesAfterMetadataMaxAge) {
  know(clusterOf({1}));
  EXPECT_EQ(core_.nextAttempt(), now_ + settings_.metadataMaxAge);
  now_ += settings_.metadataMaxAge - Millis(1);
  EXPECT_FALSE(poll());
  now_ += Millis(1);
  EXPECT_TRUE(poll());
}

TEST_F(MetadataCoreTest, OnDemandUpdatesAreRateLimited) {
  know(clusterOf({1}));
  core_.requestUpdate();
  EXPECT_FALSE(poll());
  now_ += Millis(120);
  EXPECT_TRUE(poll());
}

TEST_F(MetadataCoreTest, FailuresAreRetriedWithGrowingBackoff) {
  core_.requestUpdate();
  Duration before = {};
  for (int i = 0; i < 4; ++i) {
    ASSERT_TRUE(poll());
    EXPECT_EQ(core_.onFailure(now_, *random_), MetadataCore::Outcome::Failed);
    const Duration wait = core_.nextAttempt() - now_;
    EXPECT_GT(wait, before);
    before = wait;
    now_ = core_.nextAttempt();
  }
}

TEST_F(MetadataCoreTest, ResponseResetsFailureCount) {
  core_.requestUpdate();
  for (int i = 0; i < 4; ++i) {
    ASSERT_TRUE(poll());
    ASSERT_EQ(core_.onFailure(now_, *random_), MetadataCore::Outcome::Failed);
    now_ = core_.nextAttempt();
  }
  ASSERT_TRUE(poll());
  ASSERT_EQ(respond(clusterOf({1})), MetadataCore::Outcome::Updated);
  now_ += settings_.rebootstrapTrigger;
  core_.requestUpdate();
  ASSERT_TRUE(poll());
  EXPECT_EQ(core_.onFailure(now_, *random_), MetadataCore::Outcome::Failed)
      << "a response should reset the failure count";
  EXPECT_LE(core_.nextAttempt(), now_ + Millis(120));
}

TEST_F(MetadataCoreTest, OnlyTransientTopicErrorsAreRetried) {
  const TimePoint refresh = now_ + settings_.metadataMaxAge;  // the retry is partial, and does not postpone it
  core_.touch("t", now_);
  ASSERT_TRUE(poll());
  respond(failedTopic("t", ErrorCode::UnknownTopicOrPartition));
  EXPECT_EQ(core_.snapshot()->topic("t")->error, ErrorCode::UnknownTopicOrPartition);
  EXPECT_LT(core_.nextAttempt(), now_ + std::chrono::seconds(1));
  now_ = core_.nextAttempt();
  ASSERT_TRUE(poll());
  respond(failedTopic("t", ErrorCode::TopicAuthorizationFailed));
  EXPECT_EQ(core_.nextAttempt(), refresh);
}

TEST_F(MetadataCoreTest, AsksAgainAboutADeniedTopicOfAConsumer) {
  core_.setTopics({"t"});
  ASSERT_TRUE(poll());
  respond(failedTopic("t", ErrorCode::TopicAuthorizationFailed));
  EXPECT_EQ(core_.nextAttempt(), now_ + std::chrono::seconds(5));
}

TEST_F(MetadataCoreTest, IgnoresStaleLeaderEpoch) {
  MetadataResponse fresh = clusterOf({1, 2});
  addTopic(fresh, "t", kIdA, {{2, 7}, {1, 3}});
  know(fresh);
  MetadataResponse stale = clusterOf({1, 2});
  addTopic(stale, "t", kIdA, {{1, 6}, {2, 4}});
  know(stale);
  EXPECT_EQ(core_.snapshot()->partition("t", 0)->leader, 2);
  EXPECT_EQ(core_.snapshot()->partition("t", 1)->leader, 2);
  MetadataResponse remade = clusterOf({1, 2});
  addTopic(remade, "t", kIdB, {{1, 0}});
  know(remade);
  EXPECT_EQ(core_.snapshot()->partition("t", 0)->leaderEpoch, 0);
  EXPECT_EQ(core_.snapshot()->topic(kIdB)->name, "t");
  EXPECT_EQ(core_.snapshot()->topic(kIdA), nullptr);
}

TEST_F(MetadataCoreTest, AppliesNewerLeaderHintsImmediately) {
  MetadataResponse response = clusterOf({1, 2});
  addTopic(response, "t", kIdA, {{1, 3}});
  know(response);
  const auto version = core_.snapshot()->version;
  EXPECT_FALSE(core_.applyHints({{"t", 0, 2, 3}, {"t", 1, 2, 9}, {"other", 0, 2, 9}, {"t", 0, 9, 9}}, {}));
  EXPECT_TRUE(core_.applyHints({{.topic = "t", .partition = 0, .leader = 3, .leaderEpoch = 4}},
                               {{.id = 3, .host = "host3", .port = 9003}}));
  EXPECT_EQ(core_.snapshot()->version, version + 1);
  EXPECT_EQ(core_.snapshot()->partition("t", 0)->leader, 3);
  EXPECT_EQ(core_.snapshot()->partitionInfos("t").front().leader->host, "host3");
}

TEST_F(MetadataCoreTest, IgnoresResponseWithoutBrokers) {
  know(clusterOf({1}));
  core_.requestUpdate();
  now_ += std::chrono::seconds(1);
  ASSERT_TRUE(poll());
  EXPECT_EQ(respond(MetadataResponse()), MetadataCore::Outcome::Failed);
  EXPECT_EQ(core_.snapshot()->nodes.size(), 1U);
}

TEST_F(MetadataCoreTest, RebootstrapsOnBrokerRequestOrProlongedFailure) {
  core_.requestUpdate();
  ASSERT_TRUE(poll());
  MetadataResponse response = clusterOf({1});
  response.errorCode = ErrorCode::RebootstrapRequired;
  EXPECT_EQ(respond(response), MetadataCore::Outcome::Rebootstrap);
  now_ = core_.nextAttempt() + settings_.rebootstrapTrigger;
  ASSERT_TRUE(poll());
  EXPECT_EQ(core_.onFailure(now_, *random_), MetadataCore::Outcome::Rebootstrap);
}

TEST_F(MetadataCoreTest, TruncatesPartitionListAtFirstGap) {
  MetadataResponse response = clusterOf({1});
  addTopic(response, "t", kIdA, {{1, 0}, {1, 0}, {1, 0}});
  response.topics[0].partitions[1].partitionIndex = 1'000'000;
  know(response);
  EXPECT_EQ(core_.snapshot()->topic("t")->partitions.size(), 1U);
  EXPECT_EQ(core_.snapshot()->partition("t", 1), nullptr);
  EXPECT_EQ(core_.snapshot()->partition("t", -1), nullptr);
}

class MetadataDriverTest : public ::testing::Test {
 protected:
  Metadata::Waiter note() {
    return [this](Result<Snapshot> result) {
      results_.push_back(result ? "v" + std::to_string((*result)->version)
                                : std::string(errorName(result.error().code())));
      if (!result) last_ = result.error();
    };
  }
  TimePoint in(Duration time) { return loop_.now() + time; }

  VirtualLoop loop_{VirtualLoop::Realistic};
  MockNetworkClient network_;
  ClientSettings settings_;
  std::unique_ptr<Random> random_ = seededRandom(6);
  MetadataDriver metadata_{settings_, loop_, network_, *random_, Log()};
  std::vector<std::string> results_;
  Error last_;
};

TEST_F(MetadataDriverTest, NotifiesListenersFirstAndThenWaiters) {
  metadata_.addListener(
      [this](const Snapshot& snapshot) { results_.push_back("listener v" + std::to_string(snapshot->version)); });
  metadata_.await(0, in(std::chrono::seconds(1)), note());
  metadata_.await(1, in(std::chrono::seconds(1)), note());
  loop_.runPosted();
  network_.take<MetadataRequest>().respond(clusterOf({1, 2}));
  loop_.runPosted();
  EXPECT_EQ(results_, (std::vector<std::string>{"listener v1", "v1"}));
  EXPECT_EQ(metadata_.version(), 1U);
  EXPECT_EQ(network_.nodes().at(2).host, "host2");
  metadata_.await(0, in(std::chrono::seconds(1)), note());
  loop_.runPosted();
  EXPECT_EQ(results_, (std::vector<std::string>{"listener v1", "v1",
                                                "v1"}));  // answered immediately, without notifying listeners
}

TEST_F(MetadataDriverTest, AResponseWithoutBrokersIsNoUpdate) {
  metadata_.addListener([this](const Snapshot&) { results_.emplace_back("listener"); });
  metadata_.await(0, in(std::chrono::seconds(1)), note());
  loop_.runPosted();
  network_.take<MetadataRequest>().respond(clusterOf({}));
  loop_.advance(std::chrono::seconds(1));
  EXPECT_EQ(results_, std::vector<std::string>{"REQUEST_TIMED_OUT"});
}

TEST_F(MetadataDriverTest, IgnoresTheLeaderEpochsOfBrokersBeforeVersion9) {
  MetadataResponse response = clusterOf({1});
  addTopic(response, "t", kIdA, {{1, 7}});
  for (const auto& [version, epoch] : {std::pair(8, -1), std::pair(9, 7)}) {
    network_.setVersion(kAnyNode, protocol::ApiKey::Metadata, static_cast<std::int16_t>(version));
    metadata_.requestUpdate("test");
    loop_.advance(std::chrono::seconds(1));
    network_.take<MetadataRequest>().respond(response);
    EXPECT_EQ(metadata_.snapshot()->partition("t", 0)->leaderEpoch, epoch);
  }
}

TEST_F(MetadataDriverTest, TimeoutReportsLastFailure) {
  metadata_.await(0, in(std::chrono::seconds(1)), note());
  loop_.runPosted();
  network_.take<MetadataRequest>().fail(Error(ErrorCode::NetworkException, "connecting to a:1: refused"));
  loop_.advance(std::chrono::seconds(1));
  EXPECT_EQ(results_, std::vector<std::string>{"REQUEST_TIMED_OUT"});
  EXPECT_NE(last_.message().find("refused"), std::string::npos);
  EXPECT_FALSE(network_.pending().empty());  // the request was retried
}

TEST_F(MetadataDriverTest, PermanentErrorFailsWaitersImmediately) {
  metadata_.await(0, in(std::chrono::seconds(60)), note());
  loop_.runPosted();
  network_.take<MetadataRequest>().fail(ErrorCode::SaslAuthenticationFailed);
  loop_.runPosted();
  EXPECT_EQ(results_, std::vector<std::string>{"SASL_AUTHENTICATION_FAILED"});
}

TEST_F(MetadataDriverTest, ANameThatCannotBeEncodedIsInvalidAndDoesNotAffectOtherTopics) {
  const std::string sentTo(32'768, 'p'), subscribed(32'768, 'c');
  metadata_.touch(sentTo);
  metadata_.setTopics({subscribed, "t"});
  loop_.runPosted();
  auto taken = network_.take<MetadataRequest>();
  ASSERT_EQ(namesIn(taken.request).size(), 1U);
  taken.respond(clusterOf({1}));
  for (const std::string& name : {sentTo, subscribed})
    EXPECT_EQ(metadata_.snapshot()->topic(name)->error, ErrorCode::InvalidTopicException);
}

TEST_F(MetadataDriverTest, ShutdownFailsAllWaiters) {
  metadata_.await(0, in(std::chrono::seconds(60)), note());
  metadata_.shutDown(ErrorCode::Closed);
  metadata_.await(0, in(std::chrono::seconds(60)), note());
  EXPECT_EQ(results_, (std::vector<std::string>{"CLOSED", "CLOSED"}));
}

class CoordinatorDriverTest : public ::testing::Test {
 protected:
  void find(const std::string& group, Duration timeout = std::chrono::seconds(30)) {
    finder_.find(CoordinatorType::Group, group, loop_.now() + timeout, [this](Result<NodeId> found) {
      results_.push_back(found ? std::to_string(*found) : std::string(errorName(found.error().code())));
    });
    loop_.runPosted();
  }
  static FindCoordinatorResponse at(NodeId node) {
    FindCoordinatorResponse response;
    auto& coordinator = response.coordinators.emplace_back();
    coordinator.nodeId = node;
    coordinator.host = "host";
    coordinator.port = 9;
    return response;
  }
  static FindCoordinatorResponse failed(ErrorCode code) {
    FindCoordinatorResponse response = at(-1);
    response.coordinators[0].host.clear();
    response.coordinators[0].errorCode = code;
    return response;
  }

  VirtualLoop loop_{VirtualLoop::Realistic};
  MockNetworkClient network_;
  ClientSettings settings_;
  std::unique_ptr<Random> random_ = seededRandom(6);
  CoordinatorDriver finder_{settings_, loop_, network_, *random_, Log()};
  std::vector<std::string> results_;
};

using Results = std::vector<std::string>;

TEST_F(CoordinatorDriverTest, SharesOneLookupBetweenCallersAndRemembersTheResult) {
  find("g");
  find("g");
  auto request = network_.take<FindCoordinatorRequest>();
  EXPECT_EQ(request.request.coordinatorKeys, std::vector<std::string>{"g"});
  EXPECT_TRUE(network_.pending().empty());
  request.respond(at(3));
  EXPECT_EQ(results_, (Results{"3", "3"}));
  EXPECT_EQ(network_.nodes().at(3).host, "host");
  finder_.markUnknown(CoordinatorType::Group, "g", 2);  // ignored, because node 2 is not the coordinator
  EXPECT_EQ(finder_.known(CoordinatorType::Group, "g"), 3);
  finder_.markUnknown(CoordinatorType::Group, "g", 3);
  EXPECT_FALSE(finder_.known(CoordinatorType::Group, "g"));
  find("g");
  network_.take<FindCoordinatorRequest>().respond(at(4));
  EXPECT_EQ(results_.back(), "4");
}

TEST_F(CoordinatorDriverTest, LearnsTheNewAddressOfAKnownNode) {
  network_.learn({{.id = 3, .host = "old", .port = 9}});
  find("g");
  network_.take<FindCoordinatorRequest>().respond(at(3));
  EXPECT_EQ(network_.nodes().at(3).host, "host");
}

TEST_F(CoordinatorDriverTest, UsesSingleKeyRequestForOldBrokers) {
  network_.setVersion(kAnyNode, protocol::ApiKey::FindCoordinator, /*version=*/2);
  find("g");
  auto request = network_.take<FindCoordinatorRequest>();
  EXPECT_EQ(request.request.key, "g");
  EXPECT_TRUE(request.request.coordinatorKeys.empty());
  FindCoordinatorResponse response;
  response.nodeId = 5;
  response.host = "old";
  response.port = 1;
  request.respond(response);
  EXPECT_EQ(results_, Results{"5"});
}

TEST_F(CoordinatorDriverTest, RetriesTransientErrorsUntilTheDeadline) {
  find("g", std::chrono::seconds(1));
  network_.take<FindCoordinatorRequest>().respond(failed(ErrorCode::CoordinatorNotAvailable));
  EXPECT_TRUE(network_.pending().empty());
  loop_.advance(Millis(130));
  network_.take<FindCoordinatorRequest>().fail(ErrorCode::NetworkException);
  EXPECT_TRUE(results_.empty());
  loop_.advance(std::chrono::seconds(1));
  EXPECT_EQ(results_, Results{"REQUEST_TIMED_OUT"});
}

TEST_F(CoordinatorDriverTest, ALaterWaiterMayTimeOutFirst) {
  find("g", std::chrono::seconds(30));
  find("g", std::chrono::seconds(1));
  loop_.advance(std::chrono::seconds(1));
  EXPECT_EQ(results_, Results{"REQUEST_TIMED_OUT"});
  network_.take<FindCoordinatorRequest>().respond(at(3));
  EXPECT_EQ(results_.back(), "3");
}

TEST_F(CoordinatorDriverTest, GivesUpOnPermanentErrors) {
  find("g");
  network_.take<FindCoordinatorRequest>().respond(failed(ErrorCode::GroupAuthorizationFailed));
  EXPECT_EQ(results_, Results{"GROUP_AUTHORIZATION_FAILED"});
  finder_.shutDown();
  find("g");
  EXPECT_EQ(results_.back(), "CLOSED");
}

TEST_F(MetadataCoreTest, TheBackoffGrowsUntilALeaderChanges) {
  const auto waitAfter = [&](std::int32_t epoch) {
    MetadataResponse response = clusterOf({1});
    addTopic(response, "t", kIdA, {{1, epoch}});
    EXPECT_TRUE(poll());
    respond(response);
    core_.requestUpdate();
    const TimePoint before = std::exchange(now_, core_.nextAttempt());
    return now_ - before;
  };
  core_.touch("t", now_);
  for (int i = 0; i < 6; ++i) waitAfter(1);
  EXPECT_GE(waitAfter(1), Millis(800));
  EXPECT_LE(waitAfter(2), Millis(120));
}

TEST_F(MetadataCoreTest, ALeaderThatIsNotListedIsNoLeader) {
  MetadataResponse response = clusterOf({1});
  addTopic(response, "t", kIdA, {{2, 0}});
  know(response);
  EXPECT_EQ(core_.snapshot()->partition("t", 0)->leader, -1);
}

TEST_F(MetadataCoreTest, TheRebootstrapTriggerCountsFromTheRequest) {
  core_.requestUpdate();
  ASSERT_TRUE(poll());
  EXPECT_EQ(core_.onFailure(now_ + settings_.rebootstrapTrigger, *random_), MetadataCore::Outcome::Rebootstrap);
}

TEST_F(MetadataDriverTest, AHintThatIsIgnoredChangesNoAddress) {
  metadata_.applyHints({{.topic = "unknown", .partition = 0, .leader = 1, .leaderEpoch = 1}}, {{1, "old", 1}});
  EXPECT_FALSE(network_.node(1));
}

TEST_F(MetadataCoreTest, AcceptsALowerEpochOnceAfterARebootstrap) {
  for (const auto& [epoch, expected] : {std::pair(7, 7), std::pair(2, 2), std::pair(1, 2)}) {
    if (epoch == 2) core_.forgetEpochs();
    MetadataResponse response = clusterOf({1});
    addTopic(response, "t", kIdA, {{1, epoch}});
    know(response);
    EXPECT_EQ(core_.snapshot()->partition("t", 0)->leaderEpoch, expected);
  }
}

}  // namespace
}  // namespace klamm::client
