#include "node/directory_reporter.h"

#include <utility>

#include "base/check.h"
#include "controller/replication_control.h"

namespace klamm::broker {
namespace {

constexpr Millis kRetryDelay{100};

}  // namespace

void DirectoryReporter::add(const Uuid& topicId, std::int32_t partition, const Uuid& directory) {
  waiting_[{topicId, partition}] = directory;
  if (inFlight_.empty() && !timer_.isSet()) timer_.setAfter({});
}

void DirectoryReporter::close() {
  lifetime_.end();
  timer_.cancel();
}

void DirectoryReporter::send() {
  KLAMM_CHECK(inFlight_.empty());
  if (brokerEpoch_ < 0) {
    timer_.setAfter(kRetryDelay);
    return;
  }
  while (!waiting_.empty() && inFlight_.size() < controller::DirectoryAssignment::kMaxReplicas)
    inFlight_.insert(waiting_.extract(waiting_.begin()));
  protocol::AssignReplicasToDirsRequest request{brokerId_, brokerEpoch_};
  std::map<Uuid, std::size_t> positions;
  for (const auto& [key, directory] : inFlight_) {
    const auto [position, isNew] = positions.try_emplace(directory, positions.size());
    if (isNew) request.directories.emplace_back().id = directory;
    auto& topics = request.directories[position->second].topics;
    if (topics.empty() || topics.back().topicId != key.topicId) topics.emplace_back().topicId = key.topicId;
    topics.back().partitions.emplace_back().partitionIndex = key.partition;
  }
  controller_.assignReplicasToDirs(std::move(request),
                                   lifetime_.guard([this](const auto& response) { onResponse(response.errorCode); }));
}

/// An error for one partition means that it has been deleted or moved away. UnsupportedVersion means that the cluster
/// does not track directories.
void DirectoryReporter::onResponse(ErrorCode error) {
  const bool isDone = error == ErrorCode::None || error == ErrorCode::UnsupportedVersion;
  if (!isDone) waiting_.merge(inFlight_);  // keeps the newer entries
  inFlight_.clear();
  if (!waiting_.empty()) timer_.setAfter(isDone ? Millis() : kRetryDelay);
}

}  // namespace klamm::broker
