#include "controller/quorum_controller.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>

#include "controller/scram_control.h"
#include "image/features.h"
#include "image/image_writer.h"
#include "protocol/records/begin_transaction_record.h"
#include "protocol/records/topic_record.h"
#include "raft/format.h"
#include "raft/scram_record.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::broker::controller {
namespace {

/// A clock that only the test advances.
class TestClock final : public Clock {
 public:
  TimePoint now() const noexcept override { return now_; }
  std::int64_t wallMillis() const noexcept override { return 1'700'000'000'000; }
  TimePoint now_{std::chrono::seconds(1000)};
};

/// Runs or fails its jobs when the test says so.
class TestWorker final : public Executor {
 public:
  void run(Job job, Done done) override { queue_.push_back({std::move(job), std::move(done)}); }
  void runOne() {
    auto item = std::move(queue_.front());
    queue_.pop_front();
    Status status = item.job();
    if (broken_) status = fail(ErrorCode::KafkaStorageError, "no space left on device");
    item.done(std::move(status));
  }
  void runAll() {
    while (!queue_.empty()) runOne();
  }
  struct Item {
    Job job;
    Done done;
  };
  std::deque<Item> queue_;
  bool broken_ = false;
};

class QuorumControllerTest : public testing::Test {
 protected:
  QuorumControllerTest() {
    std::string name = (std::filesystem::temp_directory_path() / "klamm-test-XXXXXX").string();
    directory_ = ::mkdtemp(name.data());
    open();
  }
  ~QuorumControllerTest() override { std::filesystem::remove_all(directory_); }

  void open() {
    raft::MetadataLog::Options how;
    how.disk = &log::systemDisk();
    how.directory = directory_ + "/__cluster_metadata-0";
    how.nodeId = 1;
    how.voters = {{.id = 1}};
    how.retentionBytes = 0;
    how.clock = &clock_;
    how.worker = &worker_;
    metadata_ = raft::MetadataLog::open(how).value();
    raft_ = raft::RaftDriver::open(raftOptions(1), *metadata_).value();
    controller_ = std::make_unique<QuorumController>(
        QuorumController::Options{
            .nodeId = 1, .config = &config_, .clock = &clock_, .random = random_.get(), .log = {}},
        *metadata_, *raft_);
    BrokerRegistration broker;
    broker.id = 1;
    broker.logDirs = {Uuid{5, 1}};
    ASSERT_TRUE(controller_->start(std::move(broker)));
    controller_->images().onPublished([this](const auto& image, const auto& delta, auto applied) {
      published_ = image;
      changed_ += delta.changedTopics.size();
      if (holdApplied_)
        held_.push_back(std::move(applied));
      else
        applied();
    });
  }
  [[nodiscard]] raft::RaftDriver::Options raftOptions(std::int32_t id) {
    raft::RaftDriver::Options options;
    options.core.self.id = id;
    options.loop = &loop_;
    options.worker = &worker_;
    options.random = random_.get();
    return options;
  }
  /// Reopens without closing anything, as after a crash.
  void reopen() {
    worker_.queue_.clear();
    controller_.reset();
    raft_.reset();
    metadata_.reset();
    open();
  }
  void create(const std::string& name, std::int32_t timeoutMs = 1000) {
    protocol::CreateTopicsRequest request;
    request.topics.emplace_back();
    request.topics[0].name = name;
    request.topics[0].numPartitions = 2;
    request.topics[0].replicationFactor = 1;
    request.timeoutMs = timeoutMs;
    controller_->createTopics(std::move(request), [this](protocol::CreateTopicsResponse response) {
      results_.push_back(response.topics[0].errorCode);
    });
  }

  std::string directory_;
  TestClock clock_;
  TestWorker worker_;
  config::BrokerConfig config_;
  std::unique_ptr<Random> random_ = seededRandom(3);
  test::VirtualLoop loop_;
  std::unique_ptr<raft::MetadataLog> metadata_;
  std::unique_ptr<raft::RaftDriver> raft_;
  std::unique_ptr<QuorumController> controller_;
  std::shared_ptr<const image::ClusterImage> published_;
  std::size_t changed_ = 0;
  std::vector<ErrorCode> results_;
  bool holdApplied_ = false;
  std::vector<InlineFunction<void(), 64>> held_;
};

TEST_F(QuorumControllerTest, WaitsUntilAnImageIsAppliedToRespondAndPublishTheNext) {
  holdApplied_ = true;
  create("orders");
  create("payments");
  worker_.runAll();
  EXPECT_NE(published_->topic("orders"), nullptr);
  EXPECT_EQ(published_->topic("payments"), nullptr) << "should publish one image at a time";
  EXPECT_TRUE(results_.empty());
  held_[0]();
  EXPECT_EQ(results_.size(), 1U);
  EXPECT_NE(published_->topic("payments"), nullptr);
  held_[1]();
  EXPECT_EQ(results_.size(), 2U);
}

TEST_F(QuorumControllerTest, RespondsOnceRecordsAreDurableAndInTheImage) {
  create("orders");
  EXPECT_TRUE(results_.empty());
  EXPECT_EQ(published_, nullptr);
  worker_.runAll();
  EXPECT_EQ(results_, std::vector<ErrorCode>{ErrorCode::None});
  EXPECT_NE(published_->topic("orders"), nullptr);
  EXPECT_EQ(controller_->image(), published_);
}

TEST_F(QuorumControllerTest, DoesNotAcknowledgeAChangeWhenOnlyEarlierRecordsAreSynced) {
  create("orders");
  worker_.runAll();
  create("payments");
  protocol::DeleteTopicsRequest removal;  // a single record, right after those being synced
  removal.topicNames = {"orders"};
  removal.timeoutMs = 1000;
  controller_->deleteTopics(std::move(removal), [this](const protocol::DeleteTopicsResponse& response) {
    results_.push_back(response.responses[0].errorCode);
  });
  worker_.runOne();
  EXPECT_EQ(results_.size(), 2U);
  EXPECT_NE(published_->topic("orders"), nullptr) << "a power loss could still undo the deletion";
  worker_.runAll();
  EXPECT_EQ(results_.size(), 3U);
  EXPECT_EQ(published_->topic("orders"), nullptr);
}

TEST_F(QuorumControllerTest, ValidatesAgainstUncommittedChanges) {
  create("orders");
  create("orders");
  worker_.runAll();
  EXPECT_EQ(results_, (std::vector<ErrorCode>{ErrorCode::None, ErrorCode::TopicAlreadyExists}));
}

TEST_F(QuorumControllerTest, RecoversItsStateAndStartsANewEpochAfterACrash) {
  create("orders");
  worker_.runAll();
  const Uuid id = published_->topic("orders")->id;
  const std::int32_t epoch = raft_->core().epoch();
  reopen();
  EXPECT_EQ(raft_->core().epoch(), epoch + 1);
  const auto& image = controller_->image();
  ASSERT_NE(image->topic("orders"), nullptr);
  EXPECT_EQ(image->topic("orders")->id, id);
  EXPECT_EQ(image->partition("orders", 1)->leaderEpoch, 1) << "each start should begin a new leader epoch";
  EXPECT_EQ(image->partition("orders", 1)->leader, 1);
  EXPECT_EQ(image->features().at("metadata.version"), 33);
  EXPECT_FALSE(image->broker(1)->fenced);
  EXPECT_EQ(image->broker(1)->epoch, controller_->brokerEpoch());
}

TEST_F(QuorumControllerTest, CommitsTheFormattedUsersOnlyOnce) {
  directory_ += "/formatted";
  const raft::InitialMetadata initial{.users = {raft::scramRecord("ann", security::Hash::Sha512, "secret")}};
  ASSERT_TRUE(raft::formatDirectory(log::systemDisk(), directory_, {{"cluster", 1, Uuid{5, 1}}, initial}, 0));
  reopen();
  EXPECT_EQ(controller_->image()->featureLevel(image::kMetadataVersion), image::kMetadataLevel);
  for (const auto& image : {imageOnDisk(*metadata_).value(), controller_->image()}) {
    EXPECT_EQ(image->scramCredential(1, "ann"), nullptr);
    const image::ScramCredential* stored = image->scramCredential(2, "ann");
    ASSERT_NE(stored, nullptr);
    const std::string salted =
        security::saltedPassword(security::Hash::Sha512, "secret", stored->salt, stored->iterations);
    EXPECT_EQ(stored->serverKey, security::hmac(security::Hash::Sha512, salted, "Server Key"));
  }
  controller_->alterUserScramCredentials({.deletions = {{"ann", 2}}}, [](const auto&) {});
  worker_.runAll();
  reopen();
  EXPECT_TRUE(controller_->image()->scramUsers().empty());
  directory_ = std::filesystem::path(directory_).parent_path();
}

TEST_F(QuorumControllerTest, DoesNotReuseProducerIdsAfterACrash) {
  const auto allocate = [this] {
    std::int64_t start = -1;
    protocol::AllocateProducerIdsRequest request;
    request.brokerId = 1;
    request.brokerEpoch = controller_->brokerEpoch();
    controller_->allocateProducerIds(
        request, [&start](protocol::AllocateProducerIdsResponse response) { start = response.producerIdStart; });
    worker_.runAll();
    return start;
  };
  EXPECT_EQ(allocate(), 0);
  EXPECT_EQ(allocate(), 1000);
  reopen();
  EXPECT_EQ(allocate(), 2000);
}

TEST_F(QuorumControllerTest, TimesOutAtTheDeadlineButStillCommits) {
  create("orders", 50);
  EXPECT_EQ(controller_->nextDeadline(), clock_.now() + std::chrono::milliseconds(50));
  clock_.now_ += std::chrono::milliseconds(50);
  controller_->expire(clock_.now());
  EXPECT_EQ(results_, std::vector<ErrorCode>{ErrorCode::RequestTimedOut});
  EXPECT_EQ(controller_->nextDeadline(), std::nullopt);
  worker_.runAll();
  EXPECT_EQ(results_.size(), 1U);
  EXPECT_NE(published_->topic("orders"), nullptr);
}

TEST_F(QuorumControllerTest, SyncsABurstWithOneOrTwoJobs) {
  for (int i = 0; i < 100; ++i) create("topic" + std::to_string(i));
  EXPECT_EQ(worker_.queue_.size(), 1U);
  worker_.runAll();
  EXPECT_EQ(results_.size(), 100U);
  EXPECT_EQ(changed_, 100U);
}

TEST_F(QuorumControllerTest, FailsPendingRequestsAndStopsWhenTheDiskFails) {
  std::optional<Error> failure;
  controller_->onFailed([&failure](const Error& error) { failure = error; });
  create("orders");
  worker_.broken_ = true;
  metadata_->partitionLog().takeOffline(Error(ErrorCode::KafkaStorageError, "the disk fails"));  // as the node does
  worker_.runAll();
  EXPECT_EQ(results_, std::vector<ErrorCode>{ErrorCode::KafkaStorageError});
  ASSERT_TRUE(failure);
  EXPECT_EQ(published_, nullptr);
  EXPECT_EQ(controller_->image()->topic("orders"), nullptr);
  create("payments");
  EXPECT_EQ(results_.back(), ErrorCode::NotController);
}

/// Returns a registration for broker 2 on `port`. Each port represents a separate process.
protocol::BrokerRegistrationRequest processOn(std::uint16_t port) {
  protocol::BrokerRegistrationRequest request;
  request.brokerId = 2;
  request.incarnationId = Uuid{7, port};
  auto& listener = request.listeners.emplace_back();
  listener.name = "PLAINTEXT";
  listener.host = "localhost";
  listener.port = port;
  image::addSupportedFeatures(request.features);
  return request;
}

TEST_F(QuorumControllerTest, ANewProcessCanReuseABrokerIdOnceTheOldSessionExpires) {
  ErrorCode result = ErrorCode::None;
  std::int64_t epoch = -1;
  const auto registerOn = [&](std::uint16_t port) {
    controller_->registerBroker(processOn(port), [&](const protocol::BrokerRegistrationResponse& response) {
      result = response.errorCode;
      epoch = response.brokerEpoch;
    });
    worker_.runAll();
  };
  registerOn(9092);
  ASSERT_EQ(result, ErrorCode::None);
  protocol::BrokerHeartbeatRequest heartbeat;
  heartbeat.brokerId = 2;
  heartbeat.brokerEpoch = epoch;
  heartbeat.currentMetadataOffset = epoch;
  controller_->heartbeat(heartbeat, [](const protocol::BrokerHeartbeatResponse&) {});
  worker_.runAll();
  ASSERT_FALSE(controller_->image()->broker(2)->fenced);
  // The process is killed, and its successor tries to register every two seconds.
  for (int seconds = 0; seconds < 12; seconds += 2) {
    registerOn(9093);
    if (seconds < 8) {
      ASSERT_EQ(result, ErrorCode::DuplicateBrokerRegistration) << seconds;
    }
    clock_.now_ += std::chrono::seconds(2);
    controller_->expire(clock_.now());
    worker_.runAll();
  }
  EXPECT_EQ(result, ErrorCode::None);
}

TEST_F(QuorumControllerTest, ANoOpSucceedsOnlyAfterEarlierChangesAreCommitted) {
  create("orders");
  worker_.runAll();
  const auto setRetention = [this] {
    protocol::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resourceType = static_cast<std::int8_t>(image::ConfigResourceType::Topic);
    resource.resourceName = "orders";
    auto& config = resource.configs.emplace_back();
    config.name = "retention.ms";
    config.value = "1000";
    controller_->incrementalAlterConfigs(std::move(request),
                                         [this](const protocol::IncrementalAlterConfigsResponse& response) {
                                           results_.push_back(response.responses[0].errorCode);
                                         });
  };
  results_.clear();
  setRetention();
  setRetention();  // there is nothing left to change
  EXPECT_TRUE(results_.empty());
  worker_.broken_ = true;
  metadata_->partitionLog().takeOffline(Error(ErrorCode::KafkaStorageError, "the disk fails"));
  worker_.runAll();
  EXPECT_EQ(results_, (std::vector<ErrorCode>{ErrorCode::KafkaStorageError, ErrorCode::KafkaStorageError}));
}

TEST_F(QuorumControllerTest, RejectsABrokerThatDoesNotSupportAFinalizedFeatureLevel) {
  auto request = processOn(9092);
  request.features = {{"metadata.version", 7, 30}};
  controller_->registerBroker(request, [&](const auto& response) { results_.push_back(response.errorCode); });
  EXPECT_EQ(results_, std::vector{ErrorCode::UnsupportedVersion});
}

TEST_F(QuorumControllerTest, AbortsATransactionThatAnEarlierLeaderLeftOpen) {
  RecordList open;
  ASSERT_TRUE(open.add(protocol::BeginTransactionRecord(), /*version=*/0) &&
              open.add(protocol::TopicRecord{"half", Uuid{1, 1}}, /*version=*/0));
  ASSERT_TRUE(raft_->append(open.values()));
  reopen();
  create("orders");
  worker_.runAll();
  reopen();
  EXPECT_EQ(controller_->image()->topic("half"), nullptr);
  EXPECT_NE(controller_->image()->topic("orders"), nullptr);
}

TEST_F(QuorumControllerTest, StartsFromThePreviousSnapshotWhenTheNewestIsDamaged) {
  for (const char* name : {"a", "b", "c", "d"}) {
    create(name);
    worker_.runAll();
    metadata_->takeSnapshot(controller_->images().committedEnd(),
                            [this] { return image::recordsOf(*controller_->image()); });
    worker_.runAll();
  }
  const std::string directory = metadata_->partitionLog().directory();
  EXPECT_EQ(raft::listSnapshots(log::systemDisk(), directory)->size(), 2U);
  EXPECT_GT(metadata_->partitionLog().firstSegmentOffset(), 0);
  reopen();  // forgets the epochs below the newest snapshot
  std::filesystem::resize_file(raft::snapshotPath(directory, metadata_->snapshot()), 100);
  reopen();
  EXPECT_EQ(controller_->image()->topics().size(), 4U);
}

TEST_F(QuorumControllerTest, RejectsTheStateOfAnotherQuorum) {
  controller_.reset();
  raft_.reset();
  metadata_.reset();
  raft::MetadataLog::Options how;
  how.disk = &log::systemDisk();
  how.directory = directory_ + "/__cluster_metadata-0";
  how.voters = {{.id = 2}};
  how.clock = &clock_;
  how.worker = &worker_;
  metadata_ = raft::MetadataLog::open(how).value();
  EXPECT_FALSE(raft::RaftDriver::open(raftOptions(2), *metadata_));
}

}  // namespace
}  // namespace klamm::broker::controller
