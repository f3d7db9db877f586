#pragma once
// A broker's expected state: topics, logs and group offsets.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/uuid.h"
#include "image/cluster_image.h"
#include "sim/disk/expected_log.h"
#include "sim/disk/expected_offsets.h"

namespace klamm::disk_sim {

/// An idempotent producer that writes to one partition. Threading: value type.
struct ExpectedProducer {
  std::int64_t id = -1;
  std::int32_t nextSequence = 0;
  std::vector<std::pair<std::int64_t, SentBatch>> stored = {};  ///< by base offset; brokers recognize the last five
};

struct ExpectedPartition {
  ExpectedLog log = {};
  ExpectedProducer producer = {};
};

struct ExpectedTopic {
  Uuid id = {};
  std::vector<ExpectedPartition> partitions = {};
  bool mayBeGone = false;  ///< deletion was requested but not acknowledged
};

/// Threading: one thread.
class ExpectedBroker {
 public:
  std::map<std::string, ExpectedTopic> topics = {};
  std::set<std::string> requested = {};  ///< topics whose creation got no response
  std::set<std::string> uncertain = {};  ///< topics whose creation failed; they may exist after a restart
  ExpectedOffsets offsets = {};

  void processEnded();
  /// `recoveryPoints` holds the on-disk checkpoint of each partition ("orders-0").
  void powerLost(const std::map<std::string, std::int64_t>& recoveryPoints);
  /// Compares the topics after a restart. Returns a description of any mismatch.
  [[nodiscard]] std::optional<std::string> compareTopics(const broker::image::ClusterImage& image);
};

}  // namespace klamm::disk_sim
