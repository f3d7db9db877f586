// Chooses the records of each poll from all that a share consumer has acquired, like Java's ShareFetch and
// ShareFetchCollector. It runs on the application's thread.
//
// - partitions_ has one element for each partition of each response, so a partition may occur twice.
// - A poll returns either Unread records, or Returning ones: those whose lock was renewed, or that the last loop did
//   not reach. Returning ones go first, and all at once, because they were one poll's result before.
// - Records are first offered, which runs the deserializers and may fail. They count as delivered only afterwards.
// - A poll cannot return both records and an error. So the records come first, and the next poll finds the error.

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
  if (arrived.empty()) return;
  partitions_.insert(partitions_.end(), std::move_iterator(arrived.begin()), std::move_iterator(arrived.end()));
  arrived.clear();
  // Only paced records are renewed, so those of other brokers would expire behind them.
  std::stable_partition(partitions_.begin(), partitions_.end(),
                        [](const AcquiredPartition& one) { return !one.acquisition().pacedAt; });
}

std::size_t HeldRecords::count(State state) const noexcept {
  std::size_t records = 0;
  for (const AcquiredPartition& partition : partitions_) records += partition.count(state);
  return records;
}

bool HeldRecords::canTake() const noexcept {
  // As in Java, new records wait for all renewals. The application is still busy with the renewed ones.
  return count(State::Returning) > 0 ||
         (count(State::Renewing) == 0 && std::ranges::any_of(partitions_, &AcquiredPartition::hasUnread));
}

Status HeldRecords::take(std::size_t limit, detail::FetchedRecords& out, detail::RecordDecoder* decoder) {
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

    const bool isLimited = state == State::Unread && partition.acquisition().pacedAt;
    if (!partition.offer(state, isLimited ? limit : SIZE_MAX, out, decoder)) {
      if (out.count > 0) break;
      // A bad or mismatched record is released, or every poll would fail on it. After a wakeup or an outage of the
      // schema registry, it stays, because releasing would use up the deliveries of a good record.
      if (decoder->blamesRecord) partition.releaseFirst(state);
      return fail(ErrorCode::SerializationFailed, "cannot deserialize a record");
    }
    if (out.count > 0) continue;
    KLAMM_TRY(toStatus(partition.takeDamage()));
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
  // Applications usually acknowledge in order, so start where the last call succeeded. If the partition occurs twice,
  // the record may be in the other element.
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

void HeldRecords::acceptDelivered(const detail::PartitionRun& run, std::int64_t end) noexcept {
  for (AcquiredPartition& partition : partitions_) {
    if (&partition.acquisition().name == run.partition.get()) partition.acceptDelivered(end);
  }
}

void HeldRecords::returnDelivered() noexcept {
  for (AcquiredPartition& partition : partitions_) partition.returnDelivered();
}

void HeldRecords::takeAcknowledgements(std::vector<Acknowledgements>& out) {
  for (AcquiredPartition& partition : partitions_) partition.takeAcknowledgements(out);
  std::erase_if(partitions_, [](const AcquiredPartition& partition) { return partition.isFinished(); });
}

void HeldRecords::renewUnread(TimePoint now, std::vector<Acknowledgements>& out) {
  for (AcquiredPartition& partition : partitions_) partition.renewUnread(now, out);
}

void HeldRecords::onResult(const Acknowledgements& result) noexcept {
  // Other records were finished when their outcome was sent.
  if (!result.renews()) return;
  for (AcquiredPartition& partition : partitions_) {
    if (&partition.acquisition() == result.acquisition.get()) partition.onResult(result);
  }
}

}  // namespace klamm::consumer
