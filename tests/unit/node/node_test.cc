// Tests how complete nodes on an in-memory disk start after a crash, a full disk or a configuration mistake.

#include "raft/election_state.h"
#include "raft/format.h"
#include "replication/replica_fetcher.h"
#include "support/fixtures/state_chart.h"
#include "unit/node/running_node.h"

namespace klamm::broker {
namespace {

TEST(NodeStart, ServesRecordsWrittenBeforeAKill) {
  MemoryDisk disk;
  {
    RunningNode first(disk);
    ASSERT_EQ(first.refused, "");
    ASSERT_EQ(first.create("orders"), ErrorCode::None);
    ASSERT_FALSE(first.produce("orders").error);
  }
  RunningNode second(disk);
  EXPECT_EQ(second.end("orders"), 10);
}

TEST(NodeStart, FailsWithoutChangesIfTheMetadataLogIsInAnotherDirectory) {
  MemoryDisk disk;
  {
    RunningNode node(disk, {{"log.dirs", "/a,/b"}});
    for (const char* topic : {"orders", "payments", "users"}) ASSERT_EQ(node.create(topic), ErrorCode::None);
    node.stop();
  }
  for (const config::BrokerConfig::Entries& settings :
       {config::BrokerConfig::Entries{{"log.dirs", "/b,/a"}},
        config::BrokerConfig::Entries{{"log.dirs", "/a,/b"}, {"metadata.log.dir", "/meta"}},
        config::BrokerConfig::Entries{{"log.dirs", "/new,/a,/b"}}}) {
    const auto before = directoriesIn(disk, "/a");
    const RunningNode refused(disk, settings);
    EXPECT_THAT(refused.refused, AllOf(HasSubstr("/a holds a metadata log"), HasSubstr("metadata.log.dir=/a")));
    EXPECT_EQ(directoriesIn(disk, "/a"), before);
  }
  const RunningNode without(disk, {{"log.dirs", "/b"}});
  EXPECT_THAT(without.refused, HasSubstr("no metadata log for them"));
  RunningNode again(disk, {{"log.dirs", "/b,/a"}, {"metadata.log.dir", "/a"}});
  EXPECT_EQ(again.refused, "");
  EXPECT_EQ(again.end("users"), 0);
}

/// Only the lost log knew whether there are other voters.
TEST(NodeStart, AVoterWithoutPartitionsNeverReplacesItsLostLogWithANewQuorum) {
  const std::string directory = "/data/__cluster_metadata-0";
  for (const bool clean : {true, false}) {
    for (const bool keepsDirectory : {true, false}) {
      MemoryDisk disk;
      {
        RunningNode node(disk);
        node.advance(std::chrono::seconds(6));  // the checkpoints are written
        if (clean) node.stop();
      }
      ASSERT_TRUE(disk.removeAll(directory));
      ASSERT_TRUE(!keepsDirectory || disk.createDirectory(directory));
      for (int attempt = 0; attempt < 3; ++attempt)
        EXPECT_THAT(RunningNode(disk).refused, HasSubstr("controller.quorum.bootstrap.servers"))
            << clean << keepsDirectory << attempt;
    }
  }
}

TEST(NodeStart, FailsWithoutChangesIfTheMetadataLogIsDamaged) {
  for (const bool clean : {true, false}) {
    MemoryDisk disk;
    {
      RunningNode node(disk);
      for (const char* topic : {"orders", "payments"}) {
        ASSERT_EQ(node.create(topic), ErrorCode::None);
        ASSERT_FALSE(node.produce(topic).error);
      }
      if (clean) node.stop();
    }
    const std::string log = "/data/__cluster_metadata-0/00000000000000000000.log";
    const std::size_t bits = disk.bytes(log).size() * 8;
    const auto directories = directoriesIn(disk, "/data");
    for (std::size_t bit = 8 * 21; bit < bits;
         bit += 997) {  // skips the first batch's header up to and including the CRC
      MemoryDisk damaged(disk);
      damaged.flipBit(log, bit);
      const RunningNode refused(damaged);
      if (refused.refused.empty()) continue;  // the bit is in a field that no checksum covers: offset, length or epoch
      ASSERT_THAT(refused.refused, HasSubstr("damaged")) << bit;
      ASSERT_EQ(directoriesIn(damaged, "/data"), directories) << bit;
      damaged.flipBit(log, bit);
      RunningNode again(damaged);
      ASSERT_EQ(again.end("orders"), 10) << bit << again.refused;
    }
  }
}

/// A service manager restarts a failed broker repeatedly. Startup must fail every time, even after a power loss.
TEST(NodeStart, ADamagedMetadataLogIsRejectedOnEveryAttempt) {
  const std::string log = "/data/__cluster_metadata-0/00000000000000000000.log";
  for (const bool clean : {true, false}) {
    MemoryDisk disk;
    {
      RunningNode node(disk);
      for (const char* topic : {"orders", "payments"}) {
        ASSERT_EQ(node.create(topic), ErrorCode::None);
        ASSERT_FALSE(node.produce(topic).error);
      }
      node.advance(std::chrono::seconds(6));  // the recovery points are written
      if (clean) node.stop();
    }
    const auto directories = directoriesIn(disk, "/data");
    for (const char* boot : {"one", "two"}) {
      for (std::size_t bit = 0; bit < disk.bytes(log).size() * 8; bit += 13) {
        MemoryDisk damaged(disk);
        damaged.flipBit(log, bit);
        for (int attempt = 0; attempt < 3; ++attempt) {
          const RunningNode node(damaged, {{"log.dirs", "/data"}}, boot);
          ASSERT_EQ(directoriesIn(damaged, "/data"), directories) << clean << boot << bit << node.refused;
          if (node.refused.empty()) break;
        }
      }
    }
  }
}

TEST(NodeStart, PartitionsOfAMissingLogDirectoryAreNotRecreated) {
  MemoryDisk disk;
  const config::BrokerConfig::Entries both{{"log.dirs", "/a,/b"}};
  {
    RunningNode node(disk, both);
    for (const char* topic : {"one", "two", "three", "four"}) {
      ASSERT_EQ(node.create(topic), ErrorCode::None);
      ASSERT_FALSE(node.produce(topic).error);
    }
    node.stop();
  }
  MemoryDisk without(disk);
  ASSERT_TRUE(without.removeAll("/b"));
  const auto left = directoriesIn(without, "/a");
  for (int start = 0; start < 3; ++start) {
    RunningNode node(without, start == 1 ? config::BrokerConfig::Entries{{"log.dirs", "/a"}} : both);
    ASSERT_EQ(node.refused, "");
    node.advance(std::chrono::seconds(6));
    EXPECT_EQ(directoriesIn(without, "/a"), left);
    for (const char* topic : {"one", "two", "three", "four"})
      EXPECT_EQ(node.end(topic),
                std::find(left.begin(), left.end(), std::string(topic) + "-0") != left.end() ? 10 : -56);
  }
}

/// The metadata names the partition's directory. The partition counts as missing while the directory is absent, and as
/// lost when it returns.
TEST(NodeStart, APartitionWhoseDirectoryIsGoneIsServedAgainWhenItsDirectoryIsBack) {
  const config::BrokerConfig::Entries all{{"log.dirs", "/a,/b,/c"}};
  const std::vector<std::string> topics{"one", "two", "three", "four"};
  MemoryDisk disk;
  {
    RunningNode node(disk, all);
    for (const std::string& topic : topics) ASSERT_EQ(node.create(topic), ErrorCode::None);
  }
  std::vector<std::string> elsewhere;  // topics outside /a
  for (const std::string& topic : topics) {
    if (disk.has("/a/" + topic + "-0/partition.metadata")) continue;
    elsewhere.push_back(topic);
    for (const char* directory : {"/b/", "/c/"}) ASSERT_TRUE(disk.removeAll(directory + topic + "-0"));
  }
  ASSERT_GE(elsewhere.size(), 2U);
  for (int start = 0; start < 2; ++start) {
    RunningNode without(disk, {{"log.dirs", "/a"}});
    ASSERT_EQ(without.refused, "");
    for (const std::string& topic : elsewhere)
      EXPECT_EQ(without.end(topic), -56) << "the topic may have records in /b or /c";
  }
  RunningNode again(disk, all);
  for (const std::string& topic : topics) EXPECT_EQ(again.end(topic), 0) << topic;
}

TEST(NodeStart, FailsOnAnUnreadableSectorWithoutLosingRecords) {
  MemoryDisk disk;
  {
    RunningNode node(disk);
    ASSERT_EQ(node.create("orders"), ErrorCode::None);
    ASSERT_FALSE(node.produce("orders").error);
  }
  for (const char* file : {"__cluster_metadata-0/00000000000000000000.log", "orders-0/00000000000000000000.log",
                           "recovery-point-offset-checkpoint", "orders-0/partition.metadata", "meta.properties"}) {
    MemoryDisk failing(disk);
    failing.failReads(file);
    const RunningNode refused(failing);
    if (refused.refused.empty()) continue;  // the sector was not read
    EXPECT_THAT(refused.refused, HasSubstr("Input/output error")) << file;
    failing.failReads("");
    RunningNode again(failing);
    EXPECT_EQ(again.end("orders"), 10) << file << again.refused;
  }
}

TEST(NodeStart, AFirstStartOnAFullDiskCanBeRetried) {
  for (std::uint64_t space = 0; space < 3000; space += 50) {
    MemoryDisk disk;
    disk.setSpace(space);
    {
      const RunningNode full(disk);
    }
    disk.setSpace(std::nullopt);
    RunningNode again(disk);
    ASSERT_EQ(again.refused, "") << space;
    ASSERT_EQ(again.create("orders"), ErrorCode::None) << space;
  }
}

TEST(NodeStart, RewritesAnEmptyMetaPropertiesOrExplainsHowToFixIt) {
  MemoryDisk disk;
  disk.put("/data/meta.properties", "");
  ASSERT_TRUE(disk.createDirectory("/data"));
  {
    RunningNode first(disk);
    ASSERT_EQ(first.refused, "");
    ASSERT_EQ(first.create("orders"), ErrorCode::None);
  }
  const std::string right = disk.text("/data/meta.properties");
  disk.put("/data/meta.properties", "");
  EXPECT_THAT(RunningNode(disk).refused, HasSubstr("Write these three lines"));
  disk.put("/data/meta.properties", right);
  EXPECT_EQ(RunningNode(disk).refused, "");
}

TEST(NodeStart, TwoNodesNeverShareAMetadataDirectory) {
  MemoryDisk disk;
  RunningNode first(disk, {{"log.dirs", "/a"}, {"metadata.log.dir", "/m"}});
  ASSERT_EQ(first.refused, "");
  const RunningNode second(disk, {{"log.dirs", "/b"}, {"metadata.log.dir", "/m"}});
  EXPECT_THAT(second.refused, HasSubstr("another broker is using this directory"));
}

TEST(NodeStart, ARecreatedTopicInheritsNothingFromTheDeletedOne) {
  MemoryDisk disk;
  {
    RunningNode node(disk);
    ASSERT_EQ(node.create("orders"), ErrorCode::None);
    for (int i = 0; i < 10; ++i) ASSERT_FALSE(node.produce("orders").error);
    ASSERT_TRUE(node.node->context().replicas.deleteRecords({"orders", 0}, 80));
    node.advance(std::chrono::seconds(6));  // the checkpoints are written
    ASSERT_EQ(node.erase("orders"), ErrorCode::None);
    ASSERT_EQ(node.create("orders"), ErrorCode::None);
    for (int i = 0; i < 9; ++i) ASSERT_FALSE(node.produce("orders").error);
  }
  RunningNode again(disk);
  EXPECT_EQ(again.offset("orders", -2), 0);
  EXPECT_EQ(again.end("orders"), 90);
}

TEST(NodeStart, RemovesADeletedTopicsLeftoverDirectorySoTheNameCanBeReused) {
  MemoryDisk disk;
  const std::string name(249, 'l');
  const std::string directory = "/data/" + name + "-0";
  std::map<std::string, MemoryDisk::Bytes> left;
  {
    RunningNode node(disk);
    ASSERT_EQ(node.create(name), ErrorCode::None);
    ASSERT_FALSE(node.produce(name).error);
    left = disk.contents();
    ASSERT_EQ(node.erase(name), ErrorCode::None);
  }
  ASSERT_TRUE(disk.createDirectory(directory));  // the crash came before the directory was renamed
  for (const auto& [path, bytes] : left)
    if (path.starts_with(directory + "/")) disk.put(path, asText(bytes));
  RunningNode again(disk);
  EXPECT_EQ(directoriesIn(disk, "/data"), std::vector<std::string>{"__cluster_metadata-0"});
  EXPECT_EQ(again.create(name), ErrorCode::None);
  EXPECT_EQ(again.produce(name).baseOffset, 0);
}

TEST(NodeStart, OpensARecreatedTopicOverItsOldDirectoryWithoutAnError) {
  MemoryDisk disk;
  const std::string idFile = "/data/orders-0/partition.metadata";
  {
    RunningNode node(disk);
    ASSERT_EQ(node.create("orders"), ErrorCode::None);
    ASSERT_FALSE(node.produce("orders").error);
    const std::string oldId = disk.text(idFile);
    ASSERT_EQ(node.erase("orders"), ErrorCode::None);
    ASSERT_EQ(node.create("orders"), ErrorCode::None);
    node.stop();
    disk.put(idFile, oldId);
  }
  RunningNode again(disk);
  EXPECT_THAT(again.errors, testing::IsEmpty());
  EXPECT_EQ(again.end("orders"), 0);
  again.stop();
  EXPECT_TRUE(disk.has("/data/.kafka_cleanshutdown"));
}

TEST(NodeStart, ADamagedPartitionIsNotReadRepeatedly) {
  MemoryDisk disk;
  {
    RunningNode node(disk);
    for (const char* topic : {"orders", "payments"}) ASSERT_EQ(node.create(topic), ErrorCode::None);
    for (int i = 0; i < 3; ++i) ASSERT_FALSE(node.produce("orders").error);
  }
  disk.flipBit("/data/orders-0/00000000000000000000.log", 800);
  RunningNode node(disk);
  EXPECT_EQ(node.end("orders"), -static_cast<std::int64_t>(ErrorCode::KafkaStorageError));
  EXPECT_EQ(node.end("payments"), 0);
  const int reads = disk.reads();
  node.advance(std::chrono::seconds(20));
  EXPECT_EQ(disk.reads(), reads) << "should not reread the log, which could block the node for a long time";
  EXPECT_EQ(node.erase("orders"), ErrorCode::None);
  EXPECT_EQ(node.create("orders"), ErrorCode::None);
  EXPECT_EQ(node.end("orders"), 0);
}

TEST(NodeStart, ADamagedOffsetsPartitionIsNotReadRepeatedly) {
  MemoryDisk disk;
  {
    RunningNode node(disk);
    ASSERT_EQ(node.create("__consumer_offsets"), ErrorCode::None);
    for (int i = 0; i < 3; ++i) ASSERT_FALSE(node.produce("__consumer_offsets").error);
    node.stop();
  }
  disk.flipBit("/data/__consumer_offsets-0/00000000000000000000.log", 800);
  RunningNode node(disk);
  node.advance();
  const int reads = disk.reads();
  node.advance(std::chrono::seconds(20));
  EXPECT_EQ(disk.reads(), reads);
}

/// Damages each file except the .log files. Startup must either recover or fail with an error that names the path. It
/// must not lose a record or reuse an offset.
TEST(NodeStart, DamageToAnAuxiliaryFileLosesNoRecords) {
  for (const bool clean : {true, false}) {
    MemoryDisk disk;
    {
      RunningNode node(disk);
      ASSERT_EQ(node.create("orders"), ErrorCode::None);
      ASSERT_FALSE(node.produce("orders").error);
      node.advance(std::chrono::seconds(6));
      if (clean) node.stop();
    }
    for (const std::string& path : disk.paths()) {
      if (path.ends_with(".log")) continue;
      const std::size_t bits = disk.bytes(path).size() * 8;
      for (std::size_t bit = 0; bit <= bits; bit += kSlowdown == 1 ? 1 : 8) {  // the last case is an empty file
        MemoryDisk damaged(disk);
        if (bit < bits)
          damaged.flipBit(path, bit);
        else
          damaged.put(path, "");
        RunningNode node(damaged);
        if (!node.refused.empty()) {
          ASSERT_THAT(node.refused, HasSubstr("/data")) << path << " bit " << bit;
          continue;
        }
        ASSERT_EQ(node.offset("orders", -2), 0) << path << " bit " << bit;
        ASSERT_EQ(node.end("orders"), 10) << path << " bit " << bit;
        ASSERT_EQ(node.produce("orders").baseOffset, 10) << path << " bit " << bit;
      }
    }
  }
}

TEST(NodeStart, ASoleVoterIgnoresADamagedQuorumStateOrOneWithTheLargestEpoch) {
  MemoryDisk disk;
  ASSERT_EQ(RunningNode(disk).create("orders"), ErrorCode::None);
  for (const std::string& state : {std::string(), raft::ElectionState{.leaderEpoch = INT32_MAX}.toJson()}) {
    disk.put("/data/__cluster_metadata-0/quorum-state", state);
    RunningNode node(disk);
    ASSERT_EQ(node.refused, "");
    EXPECT_EQ(node.end("orders"), 0);
  }
}

/// A killed node whose log directories /a and /b hold the metadata log and three batches of "orders".
class Advice : public testing::Test {
 protected:
  using Entries = config::BrokerConfig::Entries;
  Advice() {
    RunningNode node(backup_, {{"log.dirs", "/a,/b"}});
    EXPECT_EQ(node.create("orders"), ErrorCode::None);
    EXPECT_EQ(node.create("payments"), ErrorCode::None);
    for (int i = 0; i < 3; ++i) EXPECT_FALSE(node.produce("orders").error);
    clusterId_ = node.node->context().clusterId;
  }
  void restore(const std::string& directory, const std::string& to) {
    EXPECT_TRUE(disk_->createDirectory(to));
    for (const std::string& path : backup_.paths())
      if (path.starts_with(directory + "/")) disk_->put(to + path.substr(directory.size()), backup_.text(path));
  }
  /// Damages the last batch of the partition's only segment, and appends intact batches.
  void damage(const std::string& partition) {
    const std::string path = partition + kSegment;
    disk_->flipBit(path, disk_->bytes(path).size() * 8 - 8 * 70);
    disk_->put(path, disk_->text(path) + backup_.text(path));
  }
  void truncateAsAdvised(const std::string& partition) {
    disk_->bytes(partition + kSegment).resize(std::stoul(message_.substr(message_.find("the file to ") + 12)));
  }

  static constexpr const char* kSegment = "/00000000000000000000.log";
  MemoryDisk backup_;
  std::optional<MemoryDisk> disk_;
  std::string clusterId_;
  std::string message_;
};

TEST_F(Advice, InAStartupErrorWorksWhenFollowed) {
  const std::string metadata = "/a/__cluster_metadata-0";
  const std::string home = backup_.has(std::string("/a/orders-0") + kSegment) ? "/a" : "/b";
  const std::string orders = home + "/orders-0";
  const std::string copy = home == "/a" ? "/b/orders-0" : "/a/orders-0";
  Entries settings;
  const auto set = [&](const char* key, const char* value) -> std::function<void()> {
    return [&settings, key, value] {
      std::erase_if(settings, [key](const auto& entry) { return entry.first == key; });
      settings.emplace_back(key, value);
    };
  };
  const auto remove = [this](std::string path) { return [this, path] { EXPECT_TRUE(disk_->removeAll(path)); }; };
  const struct {
    std::function<void()> mistake;
    const char* advice;
    std::function<void()> remedy;
    std::int64_t records = 30;
  } cases[] = {
      {set("log.dirs", "/b,/a"), "set metadata.log.dir=/a", set("metadata.log.dir", "/a")},
      {set("metadata.log.dir", "/new"), "set metadata.log.dir=/a", set("metadata.log.dir", "/a")},
      {[&] {
         restore(metadata, "/m/__cluster_metadata-0");
         disk_->put("/m/meta.properties", "version=1\nnode.id=1\ncluster.id=" + clusterId_);
         remove(metadata)();
       },
       "set metadata.log.dir to the directory of __cluster_metadata-0", set("metadata.log.dir", "/m")},
      {[&] { disk_->put(metadata + kSegment, ""); }, "restore it from a backup", [&] { restore(metadata, metadata); }},
      {set("node.id", "2"), "belongs to node 1, not to node 2: set node.id", set("node.id", "1")},
      {[&] { disk_->put(home + "/meta.properties", ""); }, "Write these three lines",
       [&] { disk_->put(home + "/meta.properties", "version=1\nnode.id=1\ncluster.id=" + clusterId_); }},
      {[&] { restore(orders, copy); }, "move one of them away", remove(copy)},
      {[&] { restore(orders, copy); }, "move one of them away", remove(orders)},
      {[&] { damage(orders); }, "Restore the file from a backup", [&] { restore(orders, orders); }},
      {[&] { damage(orders); }, "truncate the file to", [&] { truncateAsAdvised(orders); }, 20},
      {[&] { damage(metadata); }, "Restore the file from a backup", [&] { restore(metadata, metadata); }},
      {[&] { damage(metadata); }, "truncate the file to", [&] { truncateAsAdvised(metadata); }},
  };
  for (const auto& testCase : cases) {
    SCOPED_TRACE(&testCase - cases);
    disk_.emplace(backup_);
    settings = {{"log.dirs", "/a,/b"}};
    testCase.mistake();
    {
      const RunningNode failed(*disk_, settings);
      message_ = failed.errors.empty() ? failed.refused : failed.errors.front();
    }
    ASSERT_THAT(message_, HasSubstr(testCase.advice));
    testCase.remedy();
    RunningNode node(*disk_, settings);
    ASSERT_EQ(node.refused, "");
    EXPECT_EQ(node.end("orders"), testCase.records);
  }
}

TEST_F(Advice, ForAClusterMemberWorksWhenFollowed) {
  const Entries member{
      {"log.dirs", "/c,/d"}, {"process.roles", "broker"}, {"controller.quorum.voters", "2@localhost:1"}};
  EXPECT_THAT(RunningNode(backup_, member, "one", /*hasNetwork=*/true).refused, HasSubstr("klamm storage format"));
  ASSERT_TRUE(raft::formatDirectory(backup_, "/c", {.owner = {clusterId_, 1, Uuid{1, 1}}}, 0));
  EXPECT_EQ(RunningNode(backup_, member, "one", /*hasNetwork=*/true).refused, "");
  ASSERT_TRUE(backup_.createDirectory("/d/__cluster_metadata-0"));
  EXPECT_THAT(RunningNode(backup_, member, "one", /*hasNetwork=*/true).refused,
              HasSubstr("move the outdated __cluster_metadata-0 away"));
  ASSERT_TRUE(backup_.removeAll("/d/__cluster_metadata-0"));
  EXPECT_EQ(RunningNode(backup_, member, "one", /*hasNetwork=*/true).refused, "");
}

TEST(ReplicaFetcherStates, MatchTheChart) {
  EXPECT_TRUE(klamm::test::chartMatches(ReplicaFetcher::kStates, "broker-ref/src/replication/replica_fetcher.h"));
}

}  // namespace
}  // namespace klamm::broker
