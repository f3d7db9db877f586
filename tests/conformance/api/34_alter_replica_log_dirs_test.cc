// AlterReplicaLogDirs, key 34.

#include "protocol/34_alter_replica_log_dirs.h"

#include "conformance/api/topics.h"
#include "protocol/35_describe_log_dirs.h"

namespace klamm::conformance {
namespace {

class AlterReplicaLogDirs : public Topics {
 protected:
  ErrorCode moveTo(const std::string& path, std::int32_t partition, std::int16_t version) {
    protocol::AlterReplicaLogDirsRequest request;
    request.dirs.push_back({path, {{topic_, {partition}}}});
    return client_.call(request, version).results.at(0).partitions.at(0).errorCode;
  }
};

TEST_F(AlterReplicaLogDirs, AcceptsOnlyKnownDirectoriesAndReplicas) {
  const std::string current = client_.call(protocol::DescribeLogDirsRequest(), /*version=*/4).results.at(0).logDir;
  for (std::int16_t version = 1; version <= 2; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(moveTo(current, 0, version), ErrorCode::None);
    EXPECT_EQ(moveTo("/missing", 0, version), ErrorCode::LogDirNotFound);
    EXPECT_EQ(moveTo(current, 2, version), ErrorCode::UnknownTopicOrPartition);
  }
}

}  // namespace
}  // namespace klamm::conformance
