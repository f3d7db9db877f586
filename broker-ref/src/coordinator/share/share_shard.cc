#include "coordinator/share/share_shard.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace klamm::broker::coordinator {
namespace {

void applyUpdate(const ShareState& update, ShareState& state) {
  if (update.startOffset != -1) state.startOffset = update.startOffset;
  state.leaderEpoch = std::max(state.leaderEpoch, update.leaderEpoch);
  state.deliveryCompleteCount = update.deliveryCompleteCount;
  appendBatches(update.stateBatches, state.stateBatches);
  state.stateBatches = combineBatches(state.stateBatches, state.startOffset);
}

ShareStateRecord nextSnapshot(const ShareKey& key, ShareState state, Moment now) {
  state.snapshotEpoch = state.snapshotEpoch % INT32_MAX + 1;
  state.createTimestamp = now.wallMillis;
  state.writeTimestamp = now.wallMillis;
  return {.key = key, .value = std::move(state)};
}

ShareStateRecord tombstoneFor(const ShareKey& key) { return {.key = key, .value = std::nullopt}; }

bool hasLessProgress(const ShareState& a, const ShareState& b) {
  return std::pair(a.startOffset, a.deliveryCompleteCount) < std::pair(b.startOffset, b.deliveryCompleteCount);
}

}  // namespace

ErrorCode ShareShard::check(const ShareKey& key, std::int32_t stateEpoch,
                            std::optional<std::int32_t> leaderEpoch) const {
  if (key.partition.index < 0 || stateEpoch < 0) return ErrorCode::InvalidRequest;
  const auto found = entries_.find(key);
  const bool exists = found != entries_.end();
  if (leaderEpoch) {
    if (*leaderEpoch < 0 || !exists) return ErrorCode::InvalidRequest;
    if (*leaderEpoch < found->second.state.leaderEpoch) return ErrorCode::FencedLeaderEpoch;
  }
  if (exists && stateEpoch < found->second.state.stateEpoch) return ErrorCode::FencedStateEpoch;
  const image::TopicImage* topic = config_.image->topic(key.partition.topic);
  const bool isKnown = topic != nullptr && key.partition.index < std::ssize(topic->partitions);
  return isKnown ? ErrorCode::None : ErrorCode::UnknownTopicOrPartition;
}

StateResult<InitializeState> ShareShard::handle(const ShareKey& key, const InitializeState::PartitionData& data,
                                                Moment now, Step& step) const {
  if (const ErrorCode error = check(key, data.stateEpoch); error != ErrorCode::None) return {.errorCode = error};
  ShareState state = entries_.contains(key) ? entries_.at(key).state : ShareState{.snapshotEpoch = -1};
  state.stateEpoch = data.stateEpoch;
  state.startOffset = data.startOffset;
  state.deliveryCompleteCount = data.startOffset == -1 ? -1 : 0;
  state.stateBatches.clear();
  step.records.push_back(nextSnapshot(key, std::move(state), now));
  return {};
}

StateResult<ReadState> ShareShard::handle(const ShareKey& key, const ReadState::PartitionData& data, Moment now,
                                          Step& step) const {
  const ErrorCode error = check(key, kAnyStateEpoch, data.leaderEpoch);
  if (error != ErrorCode::None) return {.errorCode = error};
  const ShareState& state = entries_.at(key).state;
  if (data.leaderEpoch != state.leaderEpoch)
    write(key, {.leaderEpoch = data.leaderEpoch, .startOffset = state.startOffset}, now, step);
  StateResult<ReadState> result{.stateEpoch = state.stateEpoch, .startOffset = state.startOffset};
  appendBatches(state.stateBatches, result.stateBatches);
  return result;
}

StateResult<WriteState> ShareShard::handle(const ShareKey& key, const WriteState::PartitionData& data, Moment now,
                                           Step& step) const {
  constexpr std::size_t kMaxBatches = 50'000;  // more would not fit into a snapshot
  const ErrorCode error = check(key, data.stateEpoch, data.leaderEpoch);
  if (error != ErrorCode::None) return {.errorCode = error};
  if (data.stateBatches.size() > kMaxBatches) return {.errorCode = ErrorCode::InvalidRequest};
  ShareState update{.leaderEpoch = entries_.at(key).state.leaderEpoch,
                    .startOffset = data.startOffset,
                    .deliveryCompleteCount = data.deliveryCompleteCount};
  appendBatches(data.stateBatches, update.stateBatches);
  write(key, std::move(update), now, step);
  return {};
}

StateResult<DeleteState> ShareShard::handle(const ShareKey& key, const DeleteState::PartitionData&, Moment,
                                            Step& step) const {
  const ErrorCode error = check(key);
  if (error == ErrorCode::None && entries_.contains(key)) step.records.push_back(tombstoneFor(key));
  return {.errorCode = error};
}

StateResult<SummarizeState> ShareShard::handle(const ShareKey& key, const SummarizeState::PartitionData&, Moment,
                                               Step&) const {
  if (const ErrorCode error = check(key); error != ErrorCode::None) return {.errorCode = error};
  if (!entries_.contains(key)) return {.startOffset = -1};
  const ShareState& state = entries_.at(key).state;
  return {.stateEpoch = state.stateEpoch,
          .leaderEpoch = state.leaderEpoch,
          .startOffset = state.startOffset,
          .deliveryCompleteCount = state.deliveryCompleteCount};
}

void ShareShard::write(const ShareKey& key, ShareState update, Moment now, Step& step) const {
  const auto& [state, updates] = entries_.at(key);
  KLAMM_CHECK(update.leaderEpoch >= state.leaderEpoch);  // check() has fenced older leaders
  if (hasLessProgress(update, state)) {                  // a late write must not take any back
    update.startOffset = state.startOffset;
    update.deliveryCompleteCount = state.deliveryCompleteCount;
  }
  update.snapshotEpoch = state.snapshotEpoch;
  update.stateBatches = combineBatches(update.stateBatches, update.startOffset);
  if (updates < config_.updatesPerSnapshot) {
    step.records.push_back({.key = key, .value = std::move(update), .isUpdate = true});
    return;
  }
  ShareStateRecord snapshot = nextSnapshot(key, state, now);
  applyUpdate(update, *snapshot.value);
  step.records.push_back(std::move(snapshot));
}

ShareShard::Step ShareShard::prune(std::int64_t logEndOffset, Moment now) {
  Step step{.atomic = false, .effects = {logEndOffset}};
  for (const auto& [key, entry] : entries_) {
    const bool exists = config_.image->topic(key.partition.topic) != nullptr;
    step.records.push_back(exists ? nextSnapshot(key, entry.state, now) : tombstoneFor(key));
  }
  replayed_ = 0;
  return step;
}

ShareKey ShareShard::withKnownGroupId(ShareKey key) const {
  const auto first = entries_.lower_bound({.group = key.group});
  if (first != entries_.end() && first->first.group == key.group) key.group = first->first.group;
  return key;
}

void ShareShard::replay(const ShareStateRecord& record, std::int64_t) {
  ++replayed_;
  if (!record.value) {
    entries_.erase(record.key);
  } else if (!record.isUpdate) {
    entries_[withKnownGroupId(record.key)] = {.state = *record.value};
  } else if (const auto found = entries_.find(record.key); found != entries_.end()) {  // else a snapshot follows
    applyUpdate(*record.value, found->second.state);
    ++found->second.updates;
  }
}

ShareShard::Step ShareShard::unload(ErrorCode) {
  entries_.clear();
  replayed_ = 0;
  return {};
}

}  // namespace klamm::broker::coordinator
