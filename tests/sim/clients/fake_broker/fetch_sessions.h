#pragma once
// The fetch sessions that a broker keeps between requests (KIP-227).

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "protocol/01_fetch.h"

namespace klamm::sim {

/// Threading: value type.
struct FetchSession {
  struct Partition {
    std::string topic = {};
    Uuid topicId = {};
    protocol::FetchRequest::FetchPartition requested = {};
    std::int64_t lastHighWatermark = -1;
  };
  std::int32_t id = 0;  ///< 0 for a sessionless fetch
  std::int32_t epoch = 0;
  std::vector<Partition> partitions = {};

  /// Adds partitions or updates their fetch parameters.
  void take(const std::vector<protocol::FetchRequest::FetchTopic>& topics);
  void forget(const std::vector<protocol::FetchRequest::ForgottenTopic>& topics);
};

/// Threading: only the simulation's thread.
class FetchSessions {
 public:
  /// Kafka's ids are random, so a client whose brokers trade addresses never finds its id in the other one.
  explicit FetchSessions(int broker) : lastId_(broker << 24) {}

  struct Opened {
    ErrorCode error = ErrorCode::None;
    std::shared_ptr<FetchSession> session = {};
    bool isFull = true;  ///< if false, the response lists only changed partitions
  };
  /// Like FetchManager.newContext(). If `remembers` is false, no session is created.
  [[nodiscard]] Opened open(const protocol::FetchRequest& request, bool remembers);
  /// Ids are never reused, because the old owner would read the new owner's partitions.
  void clear() noexcept { sessions_.clear(); }

 private:
  std::map<std::int32_t, std::shared_ptr<FetchSession>> sessions_;
  std::int32_t lastId_;
};

}  // namespace klamm::sim
