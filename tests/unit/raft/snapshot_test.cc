// Tests metadata logs that start after a snapshot, like those that Apache Kafka writes.

#include "raft/snapshot.h"

#include <gmock/gmock.h>

#include "raft/metadata_log.h"
#include "record/batch_builder.h"
#include "record/control_record.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/manual_clock.h"
#include "support/fakes/memory_disk.h"

namespace klamm::broker::raft {
namespace {

using klamm::test::InlineExecutor;
using klamm::test::ManualClock;
using klamm::test::MemoryDisk;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr const char* kDirectory = "/data/__cluster_metadata-0";

std::string path(const char* file) { return std::string(kDirectory) + "/" + file; }

/// Returns a snapshot with a header, two records and a footer.
std::string snapshotOf(const char* first, const char* second) {
  const auto control = [](record::ControlRecordType type) {
    return std::string(
        asText(record::controlBatch(type, Buffer::copyOf(asBytes("v")), 1000, {.control = true}).view()));
  };
  record::BatchBuilder builder;
  for (const char* value : {first, second}) EXPECT_TRUE(builder.append(1000, std::nullopt, asBytes(value)));
  return control(record::ControlRecordType::SnapshotHeader) + std::string(asText(builder.close({})->view())) +
         control(record::ControlRecordType::SnapshotFooter);
}

class MetadataAfterASnapshot : public testing::Test {
 protected:
  MetadataAfterASnapshot() {
    EXPECT_TRUE(disk_.createDirectory(kDirectory));
    disk_.put(path("00000000000000000010.log"), "");
  }
  std::vector<std::string> replayed() {
    std::vector<std::string> values;
    auto log = MetadataLog::open({.disk = &disk_,
                                  .directory = kDirectory,
                                  .voters = {{.id = 1}},
                                  .cleanShutdown = true,
                                  .clock = &clock_,
                                  .worker = &worker_});
    if (!log) return {log.error().context()};
    const Status read = (*log)->replay([&](const Buffer& value, std::int64_t, std::int32_t) -> Status {
      values.emplace_back(asText(value.view()));
      return {};
    });
    return read ? values : std::vector<std::string>{read.error().context()};
  }
  MemoryDisk disk_;
  ManualClock clock_;
  InlineExecutor worker_;
};

TEST_F(MetadataAfterASnapshot, ReplaysTheNewestCompleteSnapshot) {
  disk_.put(path("00000000000000000010-0000000002.checkpoint"), snapshotOf("a", "b"));
  EXPECT_THAT(replayed(), ElementsAre("a", "b"));
}

TEST_F(MetadataAfterASnapshot, FailsWithoutAUsableSnapshot) {
  const auto refused = testing::ElementsAre(HasSubstr("begins at offset 10, and there is no readable snapshot"));
  EXPECT_THAT(replayed(), refused);
  disk_.put(path("00000000000000000009-0000000002.checkpoint"), snapshotOf("a", "b"));
  EXPECT_THAT(replayed(), refused) << "the snapshot ends too early";
  const std::string whole = snapshotOf("a", "b");
  const std::string name = path("00000000000000000010-0000000002.checkpoint");
  for (std::size_t size = 0; size < whole.size(); size += 7) {
    disk_.put(name, whole.substr(0, size));
    EXPECT_THAT(replayed(), refused) << size;
  }
  for (std::size_t byte = 21; byte < 61; ++byte) {
    disk_.put(name, whole);
    disk_.flipBit(name, 8 * byte);
    EXPECT_THAT(replayed(), refused) << byte;
  }
}

}  // namespace
}  // namespace klamm::broker::raft
