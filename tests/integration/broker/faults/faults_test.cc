// Checks the effect of each fault on a running cluster.
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>

#include "faults/journal.h"
#include "fixture.h"
#include "protocol/00_produce.h"
#include "protocol/03_metadata.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/12_heartbeat.h"
#include "protocol/16_list_groups.h"
#include "protocol/18_api_versions.h"
#include "protocol/19_create_topics.h"
#include "protocol/22_init_producer_id.h"

namespace klamm::broker {
namespace {

using namespace protocol;

class FaultTest : public ClusterTest {
 protected:
  auto ping(int node, const std::string& clientId = "test") {
    return send(node, ApiVersionsRequest{"test", "1"}, clientId);
  }
  auto create(const std::string& topic, std::vector<std::int32_t> replicas = {1},
              const std::string& clientId = "test") {
    return send(
        1,
        CreateTopicsRequest{
            {{.name = topic, .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, std::move(replicas)}}}}},
        clientId);
  }
  static ErrorCode errorOf(const Call<CreateTopicsRequest>& call) { return call.get().topics.at(0).errorCode; }
  auto describe(int node, const std::string& topic) {
    MetadataRequest request{.allowAutoTopicCreation = false};
    request.topics.emplace().push_back({.name = topic});
    return send(node, request).get();
  }
  bool exists(const std::string& topic, Millis timeout = 0ms) {
    try {
      return cluster().leader(topic, 0, timeout) > 0;
    } catch (const TimeoutException&) {
      return false;
    }
  }
  /// Writes one record to the topic "t" with acks=all and returns its offset.
  std::int64_t produce(const char* retries = "0") {
    Producer<std::string, std::string> producer(
        {{"bootstrap.servers", servers}, {"enable.idempotence", "false"}, {"retries", retries}, {"linger.ms", "0"}});
    return producer.send({.topic = "t", .value = "v"}).get().offset;
  }
  static Duration timeOf(const std::function<void()>& work) {
    const TimePoint start = systemClock().now();
    work();
    return systemClock().now() - start;
  }
};

/// The parameters say whether the nodes are processes, and how commands reach the cluster.
class EveryWay : public FaultTest, public testing::WithParamInterface<std::tuple<bool, std::string>> {
 protected:
  ~EveryWay() override { std::remove(file_.c_str()); }
  void start(int nodes) { startCluster(nodes, std::get<bool>(GetParam())); }

  template <class ApiCall>
  auto inject(const std::string& line, ApiCall call) -> decltype(call()) {
    const std::string& way = std::get<std::string>(GetParam());
    if (way == "Api") return call();
    if (way == "File") std::ofstream(file_) << "# a comment\n\n" << line << "\n";
    const std::string output = way == "File" ? cluster().runScenarioFile(file_) : remote->runScenario(line);
    return static_cast<decltype(call())>(output.empty() ? -1 : std::stoi(output));
  }

 private:
  std::string file_ = formatted("{}klamm-scenario-{}", testing::TempDir(), ::getpid());
};

/// Injects a fault, given both as a text command and as the equivalent API call.
#define INJECT(line, ...) inject(line, [&] { return cluster().__VA_ARGS__; })

const auto kWays = testing::Values("Api", "Http", "File");
const auto kWayName = [](const auto& test) { return std::get<std::string>(test.param); };
INSTANTIATE_TEST_SUITE_P(Embedded, EveryWay, testing::Combine(testing::Values(false), kWays), kWayName);
INSTANTIATE_TEST_SUITE_P(Processes, EveryWay, testing::Combine(testing::Values(true), kWays), kWayName);

TEST_P(EveryWay, KillsStopsRestartsAndPausesANode) {
  start(1);
  create("t").get();
  EXPECT_EQ(produce(), 0);
  INJECT("kill 1", kill(1));
  EXPECT_TRUE(ping(1).isDisconnected());
  INJECT("restart 1", restart(1));
  EXPECT_EQ(produce(), 1);

  INJECT("pause 1", pause(1));
  INJECT("pause 1", pause(1));
  const auto frozen = ping(1);
  EXPECT_TRUE(frozen.isStalled());
  INJECT("resume 1", resume(1));
  frozen.get();

  INJECT("pause 1", pause(1));
  EXPECT_LT(timeOf([&] { INJECT("stop 1", stop(1)); }), 20s);
  EXPECT_TRUE(ping(1).isDisconnected());
}

TEST_P(EveryWay, CutsALinkInEitherDirection) {
  start(1);
  INJECT("cut-one-way clients 1", cutOneWay(kClients, 1));
  const auto inbound = create("in");
  EXPECT_TRUE(inbound.isStalled());
  EXPECT_FALSE(exists("in"));
  INJECT("heal-link 1 clients", healLink(1, kClients));
  EXPECT_EQ(errorOf(inbound), ErrorCode::None);

  INJECT("cut-one-way 1 clients", cutOneWay(1, kClients));
  const auto outbound = create("out");
  EXPECT_TRUE(exists("out", 30s));
  EXPECT_TRUE(outbound.isStalled());

  INJECT("cut 1 clients", cut(1, kClients));
  const auto both = create("both");
  EXPECT_TRUE(both.isStalled());
  EXPECT_FALSE(exists("both"));
  INJECT("heal", heal());
  EXPECT_EQ(errorOf(outbound), ErrorCode::None);
  EXPECT_EQ(errorOf(both), ErrorCode::None);
}

TEST_P(EveryWay, DelaysALink) {
  start(1);
  INJECT("delay clients 1 25ms", delay(kClients, 1, 25ms));
  EXPECT_GE(timeOf([&] { ping(1).get(); }), 50ms);
  create("sent-before-closing").hangUp();
  EXPECT_TRUE(exists("sent-before-closing", 30s));

  INJECT("delay-one-way 1 clients 600s", delayOneWay(1, kClients, 600s));
  const auto late = create("t");
  EXPECT_TRUE(exists("t", 30s));
  EXPECT_TRUE(late.isStalled());
  INJECT("heal-link 1 clients", healLink(1, kClients));
  late.get();
}

TEST_P(EveryWay, SlowsFillsAndFailsADisk) {
  start(1);
  create("t").get();
  EXPECT_EQ(produce(), 0);
  INJECT("slow-disk 1 50ms", slowDisk(1, 50ms));
  EXPECT_GE(timeOf([&] { produce(); }), 50ms);
  INJECT("heal", heal());

  INJECT("fill-disk 1", fillDisk(1));
  EXPECT_THROW(produce(), KafkaStorageException);
  INJECT("heal-disk 1", healDisk(1));
  EXPECT_EQ(produce(), 2);

  INJECT("fail-disk 1", failDisk(1));
  create("other");
  for (const auto end = systemClock().now() + 30s; !ping(1).isDisconnected(); std::this_thread::sleep_for(10ms))
    ASSERT_LT(systemClock().now(), end) << "the node should have shut down";
  EXPECT_THROW(INJECT("restart 1", restart(1)), KafkaException);
  INJECT("heal-disk 1", healDisk(1));
  INJECT("restart 1", restart(1));
  EXPECT_EQ(produce(), 3);
}

TEST_P(EveryWay, FailsRequestsBeforeOrAfterApplyingThem) {
  start(1);
  INJECT("fail-requests CreateTopics POLICY_VIOLATION count=2",
         failRequests("CreateTopics", ErrorCode::PolicyViolation, {.count = 2}));
  INJECT("fail-responses CreateTopics REQUEST_TIMED_OUT", failResponses("CreateTopics", ErrorCode::RequestTimedOut));
  EXPECT_EQ(errorOf(create("t")), ErrorCode::PolicyViolation);
  EXPECT_EQ(errorOf(create("t")), ErrorCode::PolicyViolation);
  EXPECT_FALSE(exists("t"));
  EXPECT_EQ(errorOf(create("t")), ErrorCode::RequestTimedOut);
  EXPECT_EQ(errorOf(create("t")), ErrorCode::TopicAlreadyExists);
}

TEST_P(EveryWay, HoldsRequestsAndResponses) {
  start(1);
  INJECT("hold-requests CreateTopics count=all client=slow",
         holdRequests("CreateTopics", {.count = kAllRequests, .clientId = "slow"}));
  EXPECT_EQ(errorOf(create("fast")), ErrorCode::None);
  const auto first = create("a", {1}, "slow");
  EXPECT_THROW(INJECT("await-held CreateTopics count=2 timeout=10ms", awaitHeld("CreateTopics", 2, 10ms)),
               TimeoutException);
  const auto second = create("b", {1}, "slow");
  EXPECT_EQ(INJECT("await-held CreateTopics count=2", awaitHeld("CreateTopics", 2)), 1);
  INJECT("release Produce", release("Produce"));
  EXPECT_TRUE(first.isStalled());
  EXPECT_FALSE(exists("a"));
  INJECT("release CreateTopics", release("CreateTopics"));
  EXPECT_EQ(errorOf(first), ErrorCode::None);
  EXPECT_EQ(errorOf(second), ErrorCode::None);

  INJECT("hold-responses CreateTopics", holdResponses("CreateTopics"));
  const auto third = create("c");
  cluster().awaitHeld("CreateTopics");
  EXPECT_TRUE(exists("c", 30s));
  EXPECT_TRUE(third.isStalled());
  INJECT("heal", heal());
  EXPECT_EQ(errorOf(third), ErrorCode::None);
}

TEST_P(EveryWay, SelectsNodesAndCountsRequestsAcrossTheCluster) {
  start(3);
  INJECT("fail-requests ApiVersions INVALID_REQUEST count=4",
         failRequests("ApiVersions", ErrorCode::InvalidRequest, {.count = 4}));
  EXPECT_EQ(ping(1, "node-2").get().errorCode, ErrorCode::None);
  std::vector<Call<ApiVersionsRequest>> calls;
  for (int i = 0; i < 12; ++i) calls.push_back(ping(1 + i % 3));
  EXPECT_EQ(
      std::count_if(calls.begin(), calls.end(), [](auto& call) { return call.get().errorCode != ErrorCode::None; }), 4);

  create("t", {1, 2}).get();
  produce("100");
  INJECT("cut 1 2", cut(1, 2));
  auto unreplicated = std::async(std::launch::async, [&] { produce("100"); });
  EXPECT_EQ(unreplicated.wait_for(50ms), std::future_status::timeout);
  EXPECT_FALSE(ping(1).isDisconnected());
  EXPECT_FALSE(ping(1, "node-3").isDisconnected());
  INJECT("heal-link 1 2", healLink(1, 2));
  unreplicated.get();

  INJECT("hold-requests ApiVersions node=3", holdRequests("ApiVersions", {.node = 3}));
  ping(1).get();
  const auto held = ping(3);
  EXPECT_EQ(INJECT("await-held ApiVersions", awaitHeld("ApiVersions")), 3);
  INJECT("kill 3", kill(3));
  EXPECT_TRUE(held.isDisconnected());
  EXPECT_THROW(cluster().awaitHeld("ApiVersions", 1, 0ms), TimeoutException);
}

TEST_P(EveryWay, SelectsATopicOrGroupAndSkipsTheFirstMatches) {
  start(1);
  constexpr ErrorCode kError = ErrorCode::PolicyViolation;
  create("t").get();
  INJECT("fail-requests Produce POLICY_VIOLATION topic=other", failRequests("Produce", kError, {.topic = "other"}));
  INJECT("fail-requests Produce POLICY_VIOLATION skip=1 topic=t",
         failRequests("Produce", kError, {.skip = 1, .topic = "t"}));
  EXPECT_EQ(produce(), 0);
  EXPECT_THROW(produce(), PolicyViolationException);
  EXPECT_EQ(produce(), 1);

  INJECT("fail-requests Heartbeat POLICY_VIOLATION count=all skip=2 group=a",
         failRequests("Heartbeat", kError, {.count = kAllRequests, .skip = 2, .group = "a"}));
  cluster().failRequests("Heartbeat", kError, {.group = "a"});  // gets the first request that the older fault skips
  std::string outcomes;
  for (const char* group : {"b", "a", "a", "b", "a", "a", "b"})
    outcomes += send(1, HeartbeatRequest{.groupId = group}).get().errorCode == kError ? 'x' : '-';
  EXPECT_EQ(outcomes, "-x--xx-");
}

TEST_P(EveryWay, DropsTheSelectedConnections) {
  start(2);
  cluster().holdResponses("ApiVersions", {.count = 3});
  cluster().holdResponses("ListGroups", {.clientId = "node-2"});
  const auto selected = ping(1, "a"), otherClient = ping(1, "b"), otherNode = ping(2, "a");
  const auto betweenNodes = send(1, ListGroupsRequest(), "node-2");
  cluster().awaitHeld("ApiVersions", 3);
  cluster().awaitHeld("ListGroups");
  INJECT("drop-connections node=1 client=a", dropConnections({.node = 1, .clientId = "a"}));
  EXPECT_TRUE(selected.isDisconnected());
  EXPECT_TRUE(otherClient.isStalled() && otherNode.isStalled());
  INJECT("drop-connections", dropConnections());
  EXPECT_TRUE(otherClient.isDisconnected() && otherNode.isDisconnected());
  EXPECT_TRUE(betweenNodes.isStalled());
  EXPECT_FALSE(ping(1, "a").isDisconnected());
  cluster().pause(2);
  INJECT("drop-connections", dropConnections());
  EXPECT_THROW(INJECT("drop-connections node=2", dropConnections({.node = 2})), IllegalStateException);
}

TEST_P(EveryWay, DropsOneRequestOrResponseAndRecordsItDespiteAKill) {
  start(1);
  cluster().holdResponses("ApiVersions");
  const auto bystander = ping(1);
  cluster().awaitHeld("ApiVersions");
  INJECT("drop-requests CreateTopics", dropRequests("CreateTopics"));
  INJECT("drop-responses CreateTopics", dropResponses("CreateTopics"));
  cluster().holdRequests("CreateTopics");
  EXPECT_TRUE(create("lost").isDisconnected());
  EXPECT_TRUE(create("stored").isDisconnected());
  const auto held = create("lost");
  cluster().awaitHeld("CreateTopics");
  INJECT("drop-held CreateTopics", dropHeld("CreateTopics"));
  EXPECT_TRUE(held.isDisconnected());
  EXPECT_TRUE(bystander.isStalled());
  EXPECT_EQ(errorOf(create("lost")), ErrorCode::None);
  EXPECT_EQ(errorOf(create("stored", {1}, "a \"b\"\n")), ErrorCode::TopicAlreadyExists);
  EXPECT_TRUE(exists("stored", 30s));
  cluster().kill(1);
  std::string journal;
  for (const RecordedRequest& request : cluster().requests({}, 1))
    journal += formatted("{} {} {} {}{};", request.number, request.clientId, request.topics.at(0), request.fault,
                         request.error);
  EXPECT_EQ(journal,
            "2 test lost drop-request;3 test stored drop-response;4 test lost hold-request;5 test lost ;"
            "6 a \"b\"\n stored TOPIC_ALREADY_EXISTS;");
  EXPECT_EQ(cluster().requests("ApiVersions").size(), 1U);
}

TEST(Journal, NeedsAFaultPort) { EXPECT_THROW((void)Embedded::start().requests(), IllegalStateException); }

TEST(Journal, ReportsAnOverflowAndLeavesOutTopicsThatDoNotFit) {
  const auto journal = std::make_unique<faults::Journal>();
  for (std::uint64_t i = 0; i <= faults::Journal::kCapacity; ++i) journal->add({.api = ApiKey::Fetch, .node = 1});
  EXPECT_EQ(journal->print(0, ApiKey::Produce), "{\"lost\":1}\n");
  EXPECT_EQ(journal->print(1, ApiKey::Produce), "");
  const std::string huge(30000, 'x');
  journal->add(
      {.api = ApiKey::Produce, .node = 1, .clientId = huge, .group = huge, .detail = huge, .topics = {"short", huge}});
  journal->setError(2, ErrorCode::NotCoordinator);  // its entry has been reused
  EXPECT_TRUE(journal->print(2, ApiKey::Produce).ends_with("[\"short\"],\"error\":\"\"}\n"));
}

TEST_F(FaultTest, FindsCoordinatorsAndTheControllerAgainAfterAKill) {
  startCluster(3);
  for (const std::string group : {"a", "b", "c", "d"}) {
    const int node = cluster().coordinator(group);
    int named = -1;  // until the node knows the offsets topic; each request waits a second for that
    for (int i = 0; i < 30 && named < 0; ++i)
      named = send(node, FindCoordinatorRequest{.coordinatorKeys = {group}}).get().coordinators.at(0).nodeId;
    EXPECT_EQ(named, node);
  }
  const int first = cluster().coordinator("a");
  cluster().kill(first);
  EXPECT_NE(cluster().coordinator("a"), first);
  EXPECT_NE(cluster().controller(), first);
  cluster().kill(cluster().controller());
  EXPECT_THROW((void)cluster().controller(100ms), TimeoutException);
}

TEST_P(EveryWay, MovesALeaderToAnyInSyncReplica) {
  start(3);
  create("t", {1, 2, 3}).get();
  for (const int target : {3, 2, 2, 1}) {
    INJECT(formatted("move-leader t 0 {}", target), moveLeader("t", 0, target));
    for (int node = 1; node <= 3; ++node) EXPECT_EQ(describe(node, "t").topics.at(0).partitions.at(0).leaderId, target);
    EXPECT_EQ(INJECT("leader t 0", leader("t", 0)), target);
    produce();
  }
  create("single").get();
  EXPECT_THROW(INJECT("move-leader single 0 2", moveLeader("single", 0, 2)), IllegalStateException);
  cluster().kill(2);
  EXPECT_THROW(INJECT("move-leader t 0 2", moveLeader("t", 0, 2)), IllegalStateException);
}

TEST_P(EveryWay, ASlowStopDoesNotDelayCommandsForOtherNodes) {
  start(2);
  cluster().pause(2);  // node 1 then waits a second for a controller
  auto stopped = std::async(std::launch::async, [&] { INJECT("stop 1", stop(1)); });
  int commands = 0;
  for (; stopped.wait_for(20ms) == std::future_status::timeout; ++commands) cluster().pause(2);
  stopped.get();
  EXPECT_GE(commands, 4);
}

TEST_P(EveryWay, RejectsBadArguments) {
  start(1);
  using Invalid = IllegalArgumentException;
  EXPECT_THROW(INJECT("kill 2", kill(2)), Invalid);
  EXPECT_THROW(INJECT("start 2", start(2)), Invalid);
  EXPECT_THROW(INJECT("restart 0", restart(0)), Invalid);
  EXPECT_THROW(INJECT("pause clients", pause(kClients)), Invalid);
  EXPECT_THROW(INJECT("cut 1 1", cut(1, 1)), Invalid);
  EXPECT_THROW(INJECT("slow-disk 1 -1ms", slowDisk(1, -1ms)), Invalid);
  EXPECT_THROW(INJECT("move-leader t -1 1", moveLeader("t", -1, 1)), Invalid);
  EXPECT_THROW(INJECT("fail-requests Produce WAKEUP", failRequests("Produce", ErrorCode::Wakeup)), Invalid);
  EXPECT_THROW(INJECT("hold-requests Produce count=0", holdRequests("Produce", {.count = 0})), Invalid);
  EXPECT_THROW(INJECT("kill 1\nrelease Nothing", release("Produce\nkill 1")), Invalid);
  EXPECT_THROW(INJECT("move-leader absent 0 1 timeout=0s", moveLeader("absent", 0, 1, 0s)), TimeoutException);
  EXPECT_FALSE(ping(1).isDisconnected());
}

TEST_F(FaultTest, CreatesATopicThatEveryReachableBrokerKnows) {
  startCluster(3);
  cluster().runScenario("create-topic t partitions=4 replicas=2");
  for (const int node : {1, 2, 3}) {
    const auto partitions = describe(node, "t").topics.at(0).partitions;
    ASSERT_EQ(partitions.size(), 4U);
    EXPECT_EQ(partitions.back().replicaNodes.size(), 2U);
  }
  EXPECT_NO_THROW(cluster().runScenario("create-topic t"));
  EXPECT_THROW(cluster().runScenario("create-topic t partitions=5"), TopicExistsException);
  EXPECT_THROW(cluster().runScenario("create-topic a/b"), InvalidTopicException);

  const int isolated = cluster().controller() == 3 ? 2 : 3;
  for (const int node : {1, 2, 3})
    if (node != isolated) cluster().cut(isolated, node);
  cluster().runScenario("create-topic u");
  EXPECT_TRUE(exists("u"));
}

TEST_F(FaultTest, WithoutShortcutsFirstRequestsFailAndADeadNodeStillLeads) {
  startCluster(3, /*asProcesses=*/false, {{"broker.session.timeout.ms", "600000"}}, /*shortcuts=*/false);
  MetadataRequest creating;
  creating.topics.emplace().push_back({.name = "t"});
  EXPECT_EQ(send(1, creating).get().topics.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(send(1, FindCoordinatorRequest{.coordinatorKeys = {"g"}}).get().coordinators.at(0).errorCode,
            ErrorCode::CoordinatorNotAvailable);
  EXPECT_EQ(send(1, InitProducerIdRequest{.transactionalId = std::nullopt}).get().errorCode,
            ErrorCode::CoordinatorLoadInProgress);

  cluster().kill(cluster().leader("t", 0));
  EXPECT_THROW((void)cluster().leader("t", 0, 1s), TimeoutException);
}

TEST_F(FaultTest, OnlyStopMarksTheShutdownAsClean) {
  startCluster(1);
  const std::string marker = embedded->dataDirectory() + "/.kafka_cleanshutdown";
  cluster().kill(1);
  EXPECT_FALSE(std::filesystem::exists(marker));
  cluster().restart(1);
  cluster().stop(1);
  EXPECT_TRUE(std::filesystem::exists(marker));
}

TEST_F(FaultTest, AScenarioRecoversFromTheLossOfAllNodes) {
  startCluster(3);
  cluster().runScenario("kill 1\nkill 2\nkill 3\nstart 1\nstart 2\nrestart 3");
  EXPECT_FALSE(ping(3).isDisconnected());
}

TEST_F(FaultTest, ACleanStopDeliversDelayedResponses) {
  startCluster(1);
  cluster().holdResponses("ApiVersions");
  cluster().delayOneWay(1, kClients, 600s);
  const auto delayed = ping(1);
  cluster().runScenario("await-held ApiVersions\nrelease ApiVersions\nstop 1");
  EXPECT_FALSE(delayed.isDisconnected());
}

TEST_F(FaultTest, ASingleNodeIsTheControllerWhateverItsId) {
  EXPECT_EQ(Embedded::start({.config = {{"node.id", "1000"}}}).controller(), 1000);
}

TEST_F(FaultTest, AFetchErrorReachesAConsumerThatHasASession) {
  startCluster(1);
  create("t").get();
  produce();
  Consumer<std::string, std::string> consumer(
      {{"bootstrap.servers", servers}, {"auto.offset.reset", "earliest"}, {"fetch.max.wait.ms", "10"}});
  consumer.assign({{"t", 0}});
  ASSERT_FALSE(consumer.poll(30s).empty());
  ASSERT_TRUE(consumer.poll(50ms).empty());
  cluster().holdRequests("Fetch", {.count = kAllRequests, .topic = "other"});
  cluster().failRequests("Fetch", ErrorCode::TopicAuthorizationFailed, {.skip = 2, .topic = "t"});
  EXPECT_THROW((void)consumer.poll(30s), TopicAuthorizationException);
}

TEST_F(FaultTest, AMetadataErrorResponseStillListsTheBrokers) {
  startCluster(1);
  cluster().failRequests("Metadata", ErrorCode::TopicAuthorizationFailed);
  const auto response = describe(1, "t");
  EXPECT_EQ(response.errorCode, ErrorCode::None);
  EXPECT_EQ(response.topics.at(0).errorCode, ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(response.brokers, describe(1, "t").brokers);
}

TEST_F(FaultTest, AnErrorWithoutAResponseClosesTheConnection) {
  startCluster(1);
  cluster().runScenario("fail-requests Produce CORRUPT_MESSAGE\nfail-requests CreateTopics POLICY_VIOLATION");
  EXPECT_TRUE(send(1, ProduceRequest{.acks = 0, .topicData = {{.partitionData = {{.index = 0}}}}}).isDisconnected());
  EXPECT_TRUE(send(1, CreateTopicsRequest()).isDisconnected());
}

TEST_F(FaultTest, RequestsToTheControllerCanBeHeld) {
  startCluster(3);
  const int follower = embedded->controller() % 3 + 1;
  cluster().holdRequests("BrokerRegistration", {.count = kAllRequests});
  cluster().kill(follower);
  EXPECT_THROW(cluster().restart(follower, 50ms), TimeoutException);
  EXPECT_NE(cluster().awaitHeld("BrokerRegistration"), follower);
}

TEST_F(FaultTest, OnlyActiveRequestFaultsCountTowardsTheLimit) {
  startCluster(1);
  cluster().failRequests("ApiVersions", ErrorCode::InvalidRequest);
  for (int i = 1; i < 64; ++i) cluster().holdRequests("Produce");
  EXPECT_THROW(cluster().holdRequests("Produce"), IllegalStateException);
  ping(1).get();
  cluster().holdRequests("Produce");
}

TEST_F(FaultTest, DestructionEndsWaitsHoldsAndDelays) {
  startCluster(1);
  cluster().holdRequests("ApiVersions");
  const auto held = ping(1);
  cluster().awaitHeld("ApiVersions");
  auto waiting = std::async(std::launch::async, [&] {
    remote->runScenario("slow-disk 1 600s\nfail-requests Metadata INVALID_REQUEST\nsleep 600s");
  });
  while (describe(1, "t").topics.at(0).errorCode != ErrorCode::InvalidRequest)
    ASSERT_EQ(waiting.wait_for(10ms), std::future_status::timeout);
  EXPECT_TRUE(create("t").isStalled());
  embedded.reset();
  EXPECT_THROW(waiting.get(), KafkaException);
  EXPECT_TRUE(held.isDisconnected());
  EXPECT_THROW(remote->heal(), NetworkException);
}

TEST_F(FaultTest, TheEndpointIsOptionalOwnsItsPortAndLeavesSigpipeAlone) {
  EXPECT_EQ(Embedded::start().faultUrl(), "");
  const auto before = std::signal(SIGPIPE, SIG_DFL);
  startCluster(1);
  remote->heal();
  EXPECT_EQ(std::signal(SIGPIPE, before), SIG_DFL);
  EXPECT_THROW((void)Embedded::start({.faultPort = portOf(embedded->faultUrl())}), KafkaException);
  for (const char* url : {"", "ftp://host", "http://", "http://host:99999999999", "http://host:9000"})
    EXPECT_THROW(RemoteFaults(url).heal(), IllegalArgumentException) << url;
}

}  // namespace
}  // namespace klamm::broker
