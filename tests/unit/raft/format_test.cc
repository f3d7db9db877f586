// Checks that directories match those of kafka-storage format. system.tools.quorum_tools runs Apache Kafka on them.

#include "raft/format.h"

#include <gtest/gtest.h>

#include "protocol/records/feature_level_record.h"
#include "protocol/stored_record.h"
#include "raft/metadata_log.h"
#include "raft/snapshot.h"
#include "record/batch.h"
#include "record/control_record.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/memory_disk.h"

namespace klamm::broker::raft {
namespace {

using klamm::test::MemoryDisk;

constexpr const char* kLogDirectory = "/data";

InitialMetadata metadataWithVoter() {
  InitialMetadata metadata;
  metadata.levels = {{"group.version", 1}, {"kraft.version", 1}, {"metadata.version", 33}, {"share.version", 0}};
  metadata.voters.emplace().voters.emplace_back().voterId = 5;
  return metadata;
}

std::vector<std::string> recordsIn(const Snapshot& snapshot) {
  std::vector<std::string> records;
  for (const Buffer& value : snapshot.records) {
    const auto level = protocol::decodeMetadata<protocol::FeatureLevelRecord>(*protocol::parseMetadataFrame(value));
    records.push_back(level->name + "=" + std::to_string(level->featureLevel));
  }
  return records;
}

/// Returns each batch's offset, record count and control record types.
std::string layoutOf(const std::string& snapshot) {
  const Buffer bytes = Buffer::copyOf(asBytes(snapshot));
  record::BatchReader batches(bytes);
  std::string layout;
  for (auto batch = batches.next(); batch && *batch; batch = batches.next()) {
    EXPECT_TRUE((*batch)->checkCrc());
    layout += std::to_string((*batch)->header().baseOffset) + ":";
    auto records = (*batch)->records(1 << 20);
    record::RecordView record;
    while (records->next(record)) {
      const auto key = record.key ? record::ControlRecordKey::parse(*record.key) : std::nullopt;
      layout += key ? std::to_string(static_cast<int>(key->type)) : "r";
    }
    layout += " ";
  }
  return layout;
}

TEST(InitialSnapshot, HasItsRecordsInKafkasOrder) {
  InitialMetadata metadata = metadataWithVoter();
  EXPECT_EQ(layoutOf(*initialSnapshot(metadata, 1000)), "0:356 3:rr 5:4 ");
  metadata.voters.reset();
  EXPECT_EQ(layoutOf(*initialSnapshot(metadata, 1000)), "0:35 2:rr 4:4 ");
  metadata.levels["kraft.version"] = 0;
  EXPECT_EQ(layoutOf(*initialSnapshot(metadata, 1000)), "0:3 1:rr 3:4 ");
}

TEST(FormatDirectory, WritesADirectoryThatCanBeReadBack) {
  MemoryDisk disk;
  const Uuid directory = *Uuid::parse("JEXY6aqzQY-32P5TStzaFg");
  ASSERT_TRUE(formatDirectory(disk, kLogDirectory, {{"cluster", 5, directory}, metadataWithVoter()}, 1000));
  const auto directories = readDirectories(disk, {kLogDirectory, "/other"}, "cluster", 5);
  ASSERT_TRUE(directories);
  EXPECT_EQ((*directories)[0].owner->directoryId, directory);
  EXPECT_FALSE((*directories)[1].owner);
  const auto snapshot = loadSnapshot(disk, snapshotPath("/data/__cluster_metadata-0", {}), {});
  ASSERT_TRUE(snapshot && *snapshot);
  EXPECT_EQ(recordsIn(**snapshot), (std::vector<std::string>{"metadata.version=33", "group.version=1"}));
}

TEST(FormatDirectory, WritesADataDirectoryWithoutMetadata) {
  MemoryDisk disk;
  ASSERT_TRUE(formatDirectory(disk, kLogDirectory, {{"cluster", 5, {}}, {}}, 1000));
  EXPECT_EQ(disk.list(kLogDirectory)->size(), 1U);
}

TEST(ReadDirectories, RejectsDirectoriesOfAnotherClusterOrNode) {
  MemoryDisk disk;
  ASSERT_TRUE(formatDirectory(disk, kLogDirectory, {{"cluster", 5, {}}, {}}, 1000));
  EXPECT_EQ(readDirectories(disk, {kLogDirectory}, "other", 5).error().context(),
            "Invalid cluster.id in: /data/meta.properties. Expected other, but read cluster");
  EXPECT_EQ(readDirectories(disk, {kLogDirectory}, "cluster", 6).error().context(),
            "Stored node id 5 doesn't match previous node id 6 in /data/meta.properties");
}

TEST(Format, TheFounderOfADynamicQuorumAbstainsAfterLosingRecords) {
  MemoryDisk disk;
  ASSERT_TRUE(
      formatDirectory(disk, kLogDirectory, {.owner = {"cluster", 5, Uuid{1, 1}}, .metadata = metadataWithVoter()}, 0));
  klamm::test::InlineExecutor worker;
  MetadataLog::Options options;
  options.disk = &disk;
  options.directory = "/data/__cluster_metadata-0";
  options.nodeId = 5;
  options.isController = true;
  options.clock = &systemClock();
  options.worker = &worker;
  EXPECT_FALSE(MetadataLog::open(options).value()->mustAbstain());
  options.recoveryPoint = 9;  // the lost records may have added voters
  EXPECT_TRUE(MetadataLog::open(options).value()->mustAbstain());
}

}  // namespace
}  // namespace klamm::broker::raft
