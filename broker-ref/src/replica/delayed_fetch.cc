#include "replica/delayed_fetch.h"

#include <algorithm>

#include "base/check.h"

namespace klamm::broker {
namespace {

/// Up to this many partitions are read in one go, which takes well under a millisecond.
constexpr std::size_t kReadInPlace = 100;

}  // namespace

DelayedFetch::DelayedFetch(ReplicaManager& manager, Purgatory::Id id, const FetchParams& params,
                           std::vector<FetchPartition> wanted, FetchCallback done, LatePartitions* late)
    : manager_(manager),
      id_(id),
      params_(params),
      deadline_(params.maxWait <= Millis(0) ? TimePoint::min() : manager.loop_.now() + params.maxWait),
      done_(std::move(done)),
      late_(late),
      hasReadable_(late != nullptr) {
  if (late_ != nullptr) late_->fetch = id;
  partitions_.reserve(wanted.size());
  add(std::move(wanted));
}

void DelayedFetch::add(std::vector<FetchPartition> wanted) {
  for (FetchPartition& partition : wanted)
    partitions_.push_back({.error = partition.rejection, .wanted = std::move(partition)});
}

void DelayedFetch::addLate() {
  if (late_ != nullptr) add(std::exchange(late_->wanted, {}));
}

bool DelayedFetch::readNext() {
  if (next_ == 0) {
    budget_ = static_cast<std::uint64_t>(std::max(0, params_.maxBytes));
    bytes_ = 0;
    totalAppended_ = 0;
    arrived_ = 0;
    mustRespond_ = false;
    isLimited_ = false;
    isUncommitted_ = false;
  }
  if (next_ < partitions_.size()) {
    read(partitions_[next_]);
    ++next_;
  }
  addLate();
  return next_ < partitions_.size();
}

void DelayedFetch::read(FetchedPartition& partition) {
  if (partition.wanted.rejection != ErrorCode::None) return;
  hasReadable_ = true;
  // The first batch found is returned in full, regardless of the limits (KIP-74). Otherwise a consumer with a small
  // limit would never get past a large batch.
  FetchedPartition found = manager_.readPartition(params_, partition.wanted, budget_, bytes_ == 0, isFirstRead_);
  const std::uint64_t size = found.records.size();
  budget_ -= std::min(budget_, size);
  bytes_ += size;
  totalAppended_ += found.totalAppended;
  mustRespond_ |= found.error != ErrorCode::None || found.divergingEpoch.has_value() || found.isUrgent;
  isLimited_ |= found.isLimited;
  isUncommitted_ |= found.isUncommitted;
  found.wanted = std::move(partition.wanted);
  partition = std::move(found);
}

void DelayedFetch::readAll() {
  while (readNext()) {
  }
}

bool DelayedFetch::respondIfEnough() {
  KLAMM_CHECK(next_ == partitions_.size());
  isFirstRead_ = false;
  const auto enough = static_cast<std::uint64_t>(std::max(0, params_.minBytes));
  const bool waitingHelps = hasReadable_ && !mustRespond_ && !(isLimited_ && bytes_ > 0);
  const bool responds = !waitingHelps || bytes_ >= enough || deadline_ <= manager_.loop_.now();
  next_ = 0;
  if (responds) {
    done_(std::exchange(partitions_, {}));
  } else if (bytes_ > 0) {
    for (FetchedPartition& partition : partitions_) partition.records = {};  // they hold files open
  }
  return responds;
}

bool DelayedFetch::mayBeEnough() const noexcept {
  // Bytes that were uncommitted at the last read can become readable without a new append.
  return isUncommitted_ || bytes_ + arrived_ >= static_cast<std::uint64_t>(std::max(0, params_.minBytes));
}

bool DelayedFetch::tryComplete() {
  if (!mayBeEnough()) return false;
  addLate();
  isRereading_ = partitions_.size() > kReadInPlace;
  if (isRereading_) return true;
  readAll();
  return respondIfEnough();
}

void DelayedFetch::expire() {
  endWait();
  addLate();
  isRereading_ = partitions_.size() > kReadInPlace;
  if (isRereading_) return;
  readAll();
  (void)respondIfEnough();
}

void DelayedFetch::onRemoved(std::unique_ptr<DelayedOperation> self) {
  if (!std::exchange(isRereading_, false)) return;
  manager_.read(std::unique_ptr<DelayedFetch>(static_cast<DelayedFetch*>(self.release())));
}

std::vector<Purgatory::Key> DelayedFetch::keys() {
  std::vector<Purgatory::Key> keys;
  keys.reserve(partitions_.size());
  std::uint64_t totalAppended = 0;
  for (const FetchedPartition& fetched : partitions_) {
    const Partition* partition = manager_.find(fetched.wanted.partition);
    if (partition == nullptr || fetched.wanted.rejection != ErrorCode::None) continue;
    keys.push_back(partition);
    totalAppended += partition->log().bytesAppended();
  }
  arrived_ += totalAppended - std::min(totalAppended, totalAppended_);
  return keys;
}

}  // namespace klamm::broker
