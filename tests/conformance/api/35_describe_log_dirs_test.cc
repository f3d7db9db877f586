// DescribeLogDirs, key 35.

#include "protocol/35_describe_log_dirs.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class DescribeLogDirs : public Topics {};

TEST_F(DescribeLogDirs, ReturnsTheSizeOfKnownReplicasInEveryVersion) {
  append();
  protocol::DescribeLogDirsRequest request;
  request.topics.emplace().push_back({topic_, {0, 2}});
  for (std::int16_t version = 1; version <= 5; ++version) {
    SCOPED_TRACE(version);
    const auto directory = client_.call(request, version).results.at(0);
    EXPECT_EQ(directory.totalBytes > 0, version >= 4);
    ASSERT_EQ(directory.topics.at(0).partitions.size(), 1U);
    EXPECT_EQ(directory.topics[0].partitions[0].partitionSize, static_cast<std::int64_t>(batch().size()));
  }
}

}  // namespace
}  // namespace klamm::conformance
