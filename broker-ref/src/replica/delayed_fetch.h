#pragma once
// A fetch that waits for enough bytes.

#include <cstdint>
#include <vector>

#include "replica/purgatory.h"
#include "replica/replica_manager.h"

namespace klamm::broker {

/// Reads one partition at a time. If it finds too little, it waits, counts the arriving bytes, and reads again when
/// they could be enough. A fetch with minBytes 1 is thus read twice: the first read finds nothing, the second returns
/// the data.
///
///     ReplicaManager::read(): readNext() ... readNext() --> respondIfEnough() --no--> purgatory --> tryComplete()
///
/// A fetch of many partitions leaves the purgatory to be read again in slices. Threading: the ReplicaManager's loop.
class DelayedFetch final : public DelayedOperation {
 public:
  DelayedFetch(ReplicaManager& manager, Purgatory::Id id, const FetchParams& params, std::vector<FetchPartition> wanted,
               FetchCallback done, LatePartitions* late);

  [[nodiscard]] Purgatory::Id id() const noexcept { return id_; }
  [[nodiscard]] TimePoint deadline() const noexcept { return deadline_; }
  /// Reads the next partition. Returns false if it was the last one.
  bool readNext();
  /// Call after the last partition. Responds and returns true if there is enough data, an error or a timeout.
  bool respondIfEnough();
  /// Returns the partitions to watch. Bytes appended since they were read count as arrived.
  [[nodiscard]] std::vector<Purgatory::Key> keys();
  /// Returns whether another read could find enough.
  [[nodiscard]] bool mayBeEnough() const noexcept;
  [[nodiscard]] bool hasArrivals() const noexcept { return arrived_ != 0; }
  /// Makes the next read the last one.
  void endWait() noexcept { deadline_ = TimePoint::min(); }

  void onBytesArrived(std::uint64_t bytes) override { arrived_ += bytes; }
  bool tryComplete() override;
  void expire() override;
  void onRemoved(std::unique_ptr<DelayedOperation> self) override;

 private:
  void read(FetchedPartition& partition);
  void readAll();
  void add(std::vector<FetchPartition> wanted);
  void addLate();

  ReplicaManager& manager_;
  Purgatory::Id id_;
  FetchParams params_;
  TimePoint deadline_;
  std::vector<FetchedPartition> partitions_;
  FetchCallback done_;
  LatePartitions* late_;  ///< may be null

  // State of the current or most recent read.
  std::size_t next_ = 0;
  std::uint64_t budget_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t totalAppended_ = 0;  ///< total bytes ever appended to the partitions, as of the read
  bool mustRespond_ = false;         ///< the read hit an error or a diverging epoch
  bool isLimited_ = false;
  bool isUncommitted_ = false;  ///< a partition's high watermark was below its end

  bool hasReadable_ = false;
  bool isFirstRead_ = true;    ///< only the first read shows that a follower is alive
  std::uint64_t arrived_ = 0;  ///< bytes appended since the last read
  bool isRereading_ = false;   ///< has left the purgatory to read again
};

}  // namespace klamm::broker
