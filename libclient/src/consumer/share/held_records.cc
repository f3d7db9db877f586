#include "consumer/share/held_records.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"

namespace klamm::consumer {
namespace {

/// A poll decompresses no further batch after this many bytes.
constexpr std::size_t kMaxSharePollBytes = std::size_t{64} * 1024 * 1024;

}  // namespace

void HeldRecords::add(std::vector<AcquiredPartition>& arrived) {
  partitions_.insert(partitions_.end(), std::move_iterator(arrived.begin()), std::move_iterator(arrived.end()));
  arrived.clear();
}

std::size_t HeldRecords::count(State state) const noexcept {
  std::size_t records = 0;
  for (const AcquiredPartition& partition : partitions_) records += partition.count(state);
  return records;
}

bool HeldRecords::canTake() const noexcept {
  return count(State::Returning) > 0 ||
         (count(State::Renewing) == 0 && std::ranges::any_of(partitions_, &AcquiredPartition::hasUnread));
}

Error HeldRecords::take(std::size_t limit, detail::FetchedRecords& out, detail::RecordDecoder* decoder) {
  KLAMM_CHECK(count(State::Delivered) == 0);  // the last poll's records are acknowledged or returned
  const State state = count(State::Returning) > 0 ? State::Returning : State::Unread;
  std::size_t bytes = 0;
  for (AcquiredPartition& partition : partitions_) {
    if (state == State::Unread) {
      // After a leader change, two brokers may have sent a partition. A poll's result lists each partition once.
      const auto isSame = [&](const detail::PartitionRun& run) {
        return *run.partition == partition.acquisition().name;
      };
      if (out.count >= limit || bytes >= kMaxSharePollBytes || std::ranges::any_of(out.partitions, isSame)) break;
      bytes += partition.open(limit - out.count, kMaxSharePollBytes - bytes);
    }
    if (!partition.offer(state, out, decoder)) {
      if (out.count > 0) break;
      if (decoder->isRecordBad) partition.releaseFirst(state);
      return {ErrorCode::SerializationFailed, "cannot deserialize a record"};
    }
    if (out.count > 0) continue;
    if (Error damage = partition.takeDamage()) return damage;
  }
  deliver(state, out);
  return {};
}

void HeldRecords::deliver(State state, const detail::FetchedRecords& offered) noexcept {
  auto partition = partitions_.begin();
  for (const detail::PartitionRun& run : offered.partitions) {
    while (&partition->acquisition().name != run.partition.get()) ++partition;
    bytesTaken_ += partition->deliver(state, run.count);
    lockTimeout_ = partition->lockTimeout();
  }
}

bool HeldRecords::acknowledge(std::string_view topic, std::int32_t partition, std::int64_t offset,
                              AcknowledgeType type) noexcept {
  for (std::size_t tried = 0; tried < partitions_.size(); ++tried) {
    if (lastAcknowledged_ >= partitions_.size()) lastAcknowledged_ = 0;
    AcquiredPartition& candidate = partitions_[lastAcknowledged_];
    const TopicPartition& name = candidate.acquisition().name;
    if (name.partition == partition && name.topic == topic) {
      if (candidate.acknowledge(offset, type)) return true;
    }
    ++lastAcknowledged_;
  }
  return false;
}

void HeldRecords::acceptDelivered() noexcept {
  for (AcquiredPartition& partition : partitions_) partition.acceptDelivered();
}

void HeldRecords::returnDelivered() noexcept {
  for (AcquiredPartition& partition : partitions_) partition.returnDelivered();
}

void HeldRecords::takeAcknowledgements(std::vector<Acknowledgements>& out) {
  for (AcquiredPartition& partition : partitions_) partition.takeAcknowledgements(out);
  std::erase_if(partitions_, [](const AcquiredPartition& partition) { return partition.isFinished(); });
}

void HeldRecords::onResult(const Acknowledgements& result) noexcept {
  if (!result.renews()) return;
  for (AcquiredPartition& partition : partitions_) {
    if (&partition.acquisition() == result.acquisition.get()) partition.onResult(result);
  }
}

}  // namespace klamm::consumer
