#pragma once
// A fetch that waits for enough bytes.

#include <cstdint>
#include <vector>

#include "replica/purgatory.h"
#include "replica/replica_manager.h"

namespace klamm::broker {

/// Reads partition by partition; while what it found is too little, it waits and counts the bytes that arrive, and
/// reads again when those could be enough. A fetch with minBytes 1 is thus read twice: the first read finds nothing,
/// the second returns the data.
///
///     ReplicaManager::read(): readNext() ... readNext() --> answerIfEnough() --no--> purgatory --> tryComplete()
///
/// A fetch of many partitions leaves the purgatory to be read again in slices. Threading: the manager's.
class DelayedFetch final : public DelayedOperation {
 public:
  DelayedFetch(ReplicaManager& manager, Purgatory::Id id, const FetchParams& params, std::vector<FetchPartition> wanted,
               FetchCallback done);

  [[nodiscard]] Purgatory::Id id() const noexcept { return id_; }
  [[nodiscard]] TimePoint deadline() const noexcept { return deadline_; }
  /// Reads the next partition; false when that was the last.
  bool readNext();
  /// After the last partition: answers and returns true if that is enough, if there is an error, or if time is up.
  bool answerIfEnough();
  /// The partitions to watch. What came to them since they were read counts as arrived.
  [[nodiscard]] std::vector<Purgatory::Key> keys();
  /// A new read could find enough.
  [[nodiscard]] bool mayBeEnough() const noexcept;
  [[nodiscard]] bool hasArrivals() const noexcept { return arrived_ != 0; }
  /// The next read is the last: there is no point in waiting on.
  void endWait() noexcept { deadline_ = TimePoint::min(); }

  void arrived(std::uint64_t bytes) override { arrived_ += bytes; }
  bool tryComplete() override;
  void expire() override;
  void left(std::unique_ptr<DelayedOperation> self) override;

 private:
  void readAll();

  ReplicaManager& manager_;
  Purgatory::Id id_;
  FetchParams params_;
  TimePoint deadline_;
  std::vector<FetchPartition> wanted_;
  FetchCallback done_;

  // The read that is under way, or the last one.
  std::vector<FetchedPartition> found_;
  std::uint64_t budget_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t takenIn_ = 0;  ///< by the partitions, ever, when they were read
  bool mustAnswer_ = false;    ///< an error or a diverging epoch
  bool isLimited_ = false;
  bool isUncommitted_ = false;  ///< a partition's high watermark was below its end

  bool isFirstRead_ = true;    ///< a later read is no sign of life of a follower
  std::uint64_t arrived_ = 0;  ///< since the last read
  bool readsAgain_ = false;    ///< has left the purgatory for that
};

}  // namespace klamm::broker
