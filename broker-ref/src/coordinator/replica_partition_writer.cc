#include "coordinator/replica_partition_writer.h"

#include <limits>

namespace klamm::broker::coordinator {
/// Forwards a partition's events to the coordinator while one is attached. Threading: the partition's loop.
class ReplicaPartitionWriter::Forwarder final : public PartitionListener {
 public:
  explicit Forwarder(CommitListener* target) : target_(target) {}
  void onHighWatermarkUpdated(const TopicPartition&, std::int64_t offset) override {
    if (target_ != nullptr) target_->onCommitted(offset);
  }
  void onMarker(const log::TransactionMarker& marker, std::int64_t offset) override {
    if (target_ != nullptr) target_->onMarker(marker, offset);
  }
  void onResigned(const TopicPartition&) override {
    if (target_ != nullptr) target_->onLost();
  }
  void detach() { target_ = nullptr; }

 private:
  CommitListener* target_;
};

ReplicaPartitionWriter::~ReplicaPartitionWriter() {
  for (const auto& [partition, forwarder] : forwarders_) forwarder->detach();
}

Result<Partition*> ReplicaPartitionWriter::find(std::int32_t partition) const {
  Partition* found = replicas_.find(TopicPartition{topic_, partition});
  if (found == nullptr)
    return fail(ErrorCode::NotLeaderOrFollower, formatted("{}-{} has no replica here", topic_, partition));
  return found;
}

Result<std::int64_t> ReplicaPartitionWriter::append(std::int32_t partition, const Buffer& batch, std::uint64_t guard) {
  KLAMM_TRY_ASSIGN(Partition* const found, find(partition));
  if (found->isLeader() && found->assignment().isr.size() < found->minInSyncReplicas())
    return fail(ErrorCode::NotEnoughReplicas, found->log().name());
  // A coordinator's append with acks=0 completes synchronously. The coordinator itself waits for the high watermark,
  // which also covers any flush.
  log::AppendResult result;
  replicas_.append(TopicPartition{topic_, partition}, batch,
                   {.requiredAcks = 0, .origin = log::AppendOrigin::Coordinator, .guard = guard},
                   [&result](log::AppendResult appended) { result = std::move(appended); });
  if (result.error) return fail(result.error);
  return result.lastOffset + 1;
}

void ReplicaPartitionWriter::listen(std::int32_t partition, CommitListener* listener) {
  const auto found = find(partition);
  if (found) (*found)->compaction().isHeld = false;
  if (const auto it = forwarders_.find(partition); it != forwarders_.end()) {
    it->second->detach();
    if (found) (*found)->removeListener(it->second.get());
    forwarders_.erase(it);
  }
  if (listener == nullptr || !found) return;
  const auto forwarder = std::make_shared<Forwarder>(listener);
  forwarders_[partition] = forwarder;
  (*found)->addListener(forwarder);
  listener->onCommitted((*found)->highWatermark());
}

Result<std::int64_t> ReplicaPartitionWriter::read(std::int32_t partition, std::int64_t offset, std::size_t maxBytes,
                                                  const BatchVisitor& visit) {
  KLAMM_TRY_ASSIGN(Partition* const found, find(partition));
  std::int64_t next = offset;
  std::size_t bytes = 0;
  bool isFull = false;
  const Status status = found->log().forEachBatch(offset, [&](const record::RecordBatchView& batch) -> Status {
    if (bytes >= maxBytes) {
      isFull = true;
      return fail(ErrorCode::Cancelled);
    }
    KLAMM_TRY(visit(batch));
    bytes += batch.sizeInBytes();
    next = batch.header().lastOffset() + 1;
    return {};
  });
  if (!status && !isFull) return fail(status.error());
  found->compaction().isHeld = next != offset;  // until the load ends, or listen() abandons it
  return next;
}

Result<std::int64_t> ReplicaPartitionWriter::logStartOffset(std::int32_t partition) {
  KLAMM_TRY_ASSIGN(Partition* const found, find(partition));
  // Check leadership here, because the partition learns of a new leader before the coordinator does.
  if (!found->isLeader()) return fail(ErrorCode::NotLeaderOrFollower, found->log().name());
  return found->logStartOffset();
}

std::size_t ReplicaPartitionWriter::maxBatchBytes(std::int32_t partition) const {
  const auto found = find(partition);
  // If there is no replica, let append() report that instead of a size error.
  return found ? static_cast<std::size_t>((*found)->log().config().maxMessageBytes)
               : std::numeric_limits<std::size_t>::max();
}

}  // namespace klamm::broker::coordinator
