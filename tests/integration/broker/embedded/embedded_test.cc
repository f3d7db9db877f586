#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/exceptions.h>
#include <klamm/producer.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace klamm::broker {
namespace {

using namespace std::chrono_literals;

class EmbeddedTest : public testing::Test {
 protected:
  EmbeddedTest() {
    std::string name = (std::filesystem::temp_directory_path() / "klamm-embedded-XXXXXX").string();
    directory_ = ::mkdtemp(name.data());
  }
  ~EmbeddedTest() override { std::filesystem::remove_all(directory_); }

  static Admin admin(const Embedded& broker) { return Admin(Config{{"bootstrap.servers", broker.bootstrapServers()}}); }
  static void createTopic(const Embedded& broker, const std::string& name, int partitions = 1) {
    admin(broker).createTopics({{.name = name, .partitions = partitions, .replicationFactor = 1}}).all.get();
  }
  static std::set<std::string> topics(const Embedded& broker) {
    std::set<std::string> names;
    for (const auto& [name, listing] : admin(broker).listTopics().get()) names.insert(name);
    return names;
  }
  /// Returns the error of starting with these options, or "started".
  static std::string refusal(EmbeddedOptions options) {
    try {
      (void)Embedded::start(std::move(options));
      return "started";
    } catch (const KafkaException& error) {
      return error.what();
    }
  }
  LogSink lines() {
    return [this](LogLevel, std::string_view line) {
      const std::lock_guard lock(mutex_);
      lines_.emplace_back(line);
    };
  }
  bool logged(const std::string& part) {
    const std::lock_guard lock(mutex_);
    return std::any_of(lines_.begin(), lines_.end(),
                       [&](const std::string& line) { return line.find(part) != std::string::npos; });
  }

  std::string directory_;
  std::mutex mutex_;
  std::vector<std::string> lines_;
};

TEST_F(EmbeddedTest, PicksAFreePortAndRemovesItsTemporaryDirectory) {
  std::string directory;
  {
    const Embedded broker = Embedded::start();
    EXPECT_TRUE(broker.isRunning());
    EXPECT_NE(broker.port(), 0);
    EXPECT_EQ(broker.bootstrapServers(), "127.0.0.1:" + std::to_string(broker.port()));
    directory = broker.dataDirectory();
    EXPECT_TRUE(std::filesystem::exists(directory + "/meta.properties"));
  }
  EXPECT_FALSE(std::filesystem::exists(directory));
}

TEST_F(EmbeddedTest, AdvertisesLocalhostOnlyIfAListenerNamesIt) {
  const auto host = [](EmbeddedOptions options) {
    const Embedded broker = Embedded::start(std::move(options));
    return admin(broker).describeCluster().get().nodes.at(0).host;
  };
  EXPECT_EQ(host({.config = {{"listeners", "PLAINTEXT://localhost:0"}}}), "localhost");
  EXPECT_EQ(host({.config = {{"listeners", "PLAINTEXT://0.0.0.0:0"}}}), "127.0.0.1");
  EXPECT_EQ(host({.nodes = 1}), "127.0.0.1");
  EXPECT_EQ(host({.nodes = 2}), "127.0.0.1");
}

/// Number of fdatasync() calls in this process.
std::atomic<int> syncs = 0;

TEST_F(EmbeddedTest, SyncsPersistentDirectoriesButNotTemporaryOnes) {
#ifndef __linux__
  GTEST_SKIP() << "only Linux has fdatasync()";
#endif
  syncs = 0;
  (void)Embedded::start();
  EXPECT_EQ(syncs, 0) << "a temporary directory should not be synced";
  (void)Embedded::start({.config = {{"log.dirs", directory_}}});
  EXPECT_GT(syncs, 0);
}

TEST_F(EmbeddedTest, OnlyATemporaryClusterStartsItsProducerIdsAtRandom) {
  const auto firstProducerId = [](EmbeddedOptions options) {
    const Embedded broker = Embedded::start(std::move(options));
    Producer<std::string, std::string> producer(Config{{"bootstrap.servers", broker.bootstrapServers()}});
    producer.send({.topic = "t", .value = "v"}).get();
    return admin(broker).describeProducers({{"t", 0}}).values.at({"t", 0}).get().at(0).producerId;
  };
  EXPECT_NE(firstProducerId({}), firstProducerId({}));
  EXPECT_EQ(firstProducerId({.dataDirectory = directory_}), 0);
}

TEST_F(EmbeddedTest, RejectsInvalidClusterOptions) {
  EXPECT_NE(refusal({.nodes = 10}).find("10 nodes"), std::string::npos);
  EXPECT_NE(refusal({.nodes = 0}), "started");
  EXPECT_NE(refusal({.nodes = 3, .port = 9092}), "started");
}

TEST_F(EmbeddedTest, RunsTwoIndependentBrokersInOneProcess) {
  const Embedded first = Embedded::start({.nodes = 1});
  const Embedded second = Embedded::start({.nodes = 1});
  EXPECT_NE(first.port(), second.port());
  createTopic(first, "here");
  createTopic(second, "there");
  EXPECT_EQ(topics(first), std::set<std::string>{"here"});
  EXPECT_EQ(topics(second), std::set<std::string>{"there"});
  EXPECT_NE(admin(first).describeCluster().get().clusterId, admin(second).describeCluster().get().clusterId);
}

TEST_F(EmbeddedTest, KeepsTopicsPortAndClusterIdAcrossStopAndKill) {
  Embedded broker = Embedded::start({.dataDirectory = directory_});
  const auto port = broker.port();
  const auto cluster = admin(broker).describeCluster().get().clusterId;
  createTopic(broker, "orders", 3);
  const auto id = admin(broker).describeTopics({"orders"}).values.at("orders").get().topicId;
  broker.stop();
  EXPECT_FALSE(broker.isRunning());
  broker.restart();
  createTopic(broker, "payments");
  broker.kill();
  broker.restart();
  EXPECT_EQ(broker.port(), port);
  EXPECT_EQ(admin(broker).describeCluster().get().clusterId, cluster);
  EXPECT_EQ(topics(broker), (std::set<std::string>{"orders", "payments"}));
  const auto described = admin(broker).describeTopics({"orders"}).values.at("orders").get();
  EXPECT_EQ(described.topicId, id);
  EXPECT_EQ(described.partitions.size(), 3U);
}

TEST_F(EmbeddedTest, AForkedChildDoesNotAffectItsParent) {
  auto broker = std::make_unique<Embedded>(Embedded::start());
  auto client = std::make_unique<Admin>(admin(*broker));
  (void)client->listTopics().get();
  const Config config{{"bootstrap.servers", broker->bootstrapServers()}};
  auto producer = std::make_unique<Producer<std::string, std::string>>(config);
  auto consumer = std::make_unique<Consumer<std::string, std::string>>(config);
  (void)consumer->listTopics();
  const pid_t child = ::fork();
  if (child == 0) {  // imitates exit() destroying static objects
    producer.reset();
    consumer.reset();
    client.reset();
    broker.reset();
    ::_exit(0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_TRUE(std::filesystem::exists(broker->dataDirectory()));
  createTopic(*broker, "orders");
  EXPECT_EQ(client->listTopics().get().size(), 1U) << "the client's existing connection should still work";
  EXPECT_EQ(consumer->listTopics().size(), 1U);
  EXPECT_EQ(producer->send({.topic = "orders", .value = "v"}).get().offset, 0);
}

TEST_F(EmbeddedTest, AForkedChildCannotStopItsParentsBroker) {
  Embedded broker = Embedded::start();
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(20);
    EXPECT_THROW(broker.stop(), IllegalStateException);
    EXPECT_THROW(broker.kill(), IllegalStateException);
    EXPECT_THROW(broker.kill(1), IllegalStateException);
    EXPECT_THROW(broker.restart(), IllegalStateException);
    ::_exit(HasFailure() ? 1 : 0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  ASSERT_EQ(status, 0);
  createTopic(broker, "orders");
}

TEST_F(EmbeddedTest, RelativeDirectoriesDoNotFollowTheWorkingDirectory) {
  const auto before = std::filesystem::current_path();
  const auto elsewhere = std::filesystem::path(directory_) / "else,where";
  std::filesystem::create_directories(elsewhere);
  for (const auto& options : {EmbeddedOptions{.dataDirectory = "data"},
                              EmbeddedOptions{.config = {{"log.dirs", "a, b"}, {"metadata.log.dir", "m"}}}}) {
    std::filesystem::current_path(directory_);
    Embedded broker = Embedded::start(options);
    std::filesystem::current_path(elsewhere);
    broker.produce("orders", {"tea"});
    broker.restart();
    broker.stop();
    EXPECT_NE(refusal(options).find("contains a comma"), std::string::npos);
    EXPECT_TRUE(std::filesystem::is_empty(elsewhere));
    std::filesystem::current_path(directory_);
    EXPECT_EQ(Embedded::start(options).values("orders"), Values{"tea"});
  }
  std::filesystem::current_path(before);
}

TEST_F(EmbeddedTest, ARelativeDirectoryOutlivesTheWorkingDirectory) {
  const auto before = std::filesystem::current_path();
  std::filesystem::create_directories(directory_ + "/work");
  std::filesystem::current_path(directory_ + "/work");
  Embedded broker = Embedded::start({.dataDirectory = "../data"});
  std::filesystem::current_path(before);
  std::filesystem::remove(directory_ + "/work");
  broker.produce("orders", {"tea"});
  broker.restart();
  EXPECT_EQ(broker.values("orders"), Values{"tea"});
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/work"));
}

TEST_F(EmbeddedTest, RejectsAnAbsoluteDirectoryWithAComma) {
  EXPECT_NE(refusal({.dataDirectory = directory_ + "/a," + directory_ + "/b"}).find("contains a comma"),
            std::string::npos);
}

TEST_F(EmbeddedTest, RejectsADirectoryThatIsInUse) {
  const Embedded broker = Embedded::start({.dataDirectory = directory_});
  EXPECT_NE(refusal({.dataDirectory = directory_}).find(directory_), std::string::npos);
  EXPECT_EQ(topics(broker), std::set<std::string>());
}

TEST_F(EmbeddedTest, RejectsADirectoryOfAnotherNodeAndLeavesItAlone) {
  {
    const Embedded broker = Embedded::start({.dataDirectory = directory_});
  }
  EXPECT_NE(
      refusal({.config = {{"node.id", "2"}}, .dataDirectory = directory_}).find("belongs to node 1, not to node 2"),
      std::string::npos);
  EXPECT_EQ(refusal({.dataDirectory = directory_}), "started");
}

TEST_F(EmbeddedTest, RejectsDirectoriesOfTwoClusters) {
  {
    const Embedded broker = Embedded::start({.dataDirectory = directory_ + "/a"});
  }
  {
    const Embedded broker = Embedded::start({.dataDirectory = directory_ + "/b"});
  }
  EXPECT_NE(
      refusal({.config = {{"log.dirs", directory_ + "/a," + directory_ + "/b"}}, .dataDirectory = directory_ + "/a"})
          .find("belongs to cluster"),
      std::string::npos);
}

TEST_F(EmbeddedTest, RejectsADirectoryWithUnrelatedFiles) {
  std::ofstream(directory_ + "/letters.txt") << "dear all";
  EXPECT_NE(refusal({.dataDirectory = directory_}).find("it is not a Kafka data directory"), std::string::npos);
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(directory_), {}), 1) << "no files should be added";
}

TEST_F(EmbeddedTest, FailsOnAPortInUseWithoutCreatingFiles) {
  const Embedded broker = Embedded::start();
  EXPECT_NE(
      refusal({.dataDirectory = directory_, .port = broker.port()}).find("127.0.0.1:" + std::to_string(broker.port())),
      std::string::npos);
  EXPECT_TRUE(std::filesystem::is_empty(directory_));
}

TEST_F(EmbeddedTest, RejectsBadSettingsAndWarnsAboutUnknownOnes) {
  EXPECT_NE(refusal({.config = {{"num.partitions", "many"}}}).find("num.partitions=many is invalid"),
            std::string::npos);
  EXPECT_NE(refusal({.config = {{"controller.quorum.voters", "a:1,b:1"}}}).find("controller.quorum.voters"),
            std::string::npos);
  EXPECT_NE(refusal({.config = {{"authorizer.class.name", "a.B"}}}).find("is not supported"), std::string::npos);
  const Embedded broker = Embedded::start({.config = {{"num.partitons", "3"}}, .log = lines()});
  EXPECT_TRUE(logged("did you mean num.partitions?"));
}

TEST_F(EmbeddedTest, SpreadsPartitionsOverSeveralDirectories) {
  const std::string directories = directory_ + "/a," + directory_ + "/b";
  Embedded broker = Embedded::start({.config = {{"log.dirs", directories}}, .dataDirectory = directory_ + "/a"});
  createTopic(broker, "orders", 4);
  int found = 0;
  for (const char* directory : {"/a", "/b"}) {
    for (int p = 0; p < 4; ++p)
      found += std::filesystem::exists(directory_ + directory + "/orders-" + std::to_string(p)) ? 1 : 0;
    EXPECT_TRUE(std::filesystem::exists(directory_ + directory + "/meta.properties"));
  }
  EXPECT_EQ(found, 4);
  broker.kill();
  broker.restart();
  EXPECT_EQ(topics(broker), std::set<std::string>{"orders"});
}

TEST_F(EmbeddedTest, LogsEachRequestIfEnabled) {
  Embedded broker = Embedded::start({.log = lines(), .logRequests = true});
  (void)topics(broker);
  broker.stop();
  EXPECT_TRUE(logged("request Metadata(3) v13"));
}

TEST_F(EmbeddedTest, AStuckLogSinkDoesNotBlockTheBroker) {
  std::mutex stuck;
  std::unique_lock held(stuck);
  Embedded broker = Embedded::start(
      {.log = [&stuck](LogLevel, std::string_view) { const std::lock_guard wait(stuck); }, .logRequests = true});
  createTopic(broker, "orders");
  EXPECT_EQ(topics(broker), std::set<std::string>{"orders"});
  held.unlock();
}

TEST_F(EmbeddedTest, DeletesATopicWithItsDirectory) {
  const Embedded broker = Embedded::start({.dataDirectory = directory_});
  createTopic(broker, "orders");
  EXPECT_TRUE(std::filesystem::exists(directory_ + "/orders-0"));
  admin(broker).deleteTopics({"orders"}).all.get();
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/orders-0"));
  EXPECT_TRUE(topics(broker).empty());
  createTopic(broker, "orders", 2);
  EXPECT_TRUE(std::filesystem::exists(directory_ + "/orders-1"));
}

}  // namespace
}  // namespace klamm::broker

#ifdef __linux__
#include <sys/syscall.h>

/// Overrides the system's function, because syncs cannot be observed in any other way.
extern "C" int fdatasync(int descriptor) {
  ++klamm::broker::syncs;
  return static_cast<int>(::syscall(SYS_fdatasync, descriptor));
}
#endif
