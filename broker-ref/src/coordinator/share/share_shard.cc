#include "coordinator/share/share_shard.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace klamm::broker::coordinator {
namespace {

constexpr std::int32_t kAnyStateEpoch = INT32_MAX;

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

template <class State>
bool hasLessProgress(const State& a, const State& b) {
  return std::pair(a.startOffset, a.deliveryCompleteCount) < std::pair(b.startOffset, b.deliveryCompleteCount);
}

}  // namespace

/// Decides which entries a share partition accepts. Threading: value type.
struct ShareShard::EntryValidator {
  bool isIndexValid = false;
  bool isPartitionKnown = false;
  bool hasState = false;
  std::int32_t minStateEpoch = 0;
  std::int32_t minLeaderEpoch = 0;

  /// Only a leader passes a `leaderEpoch`, and the state must then exist.
  [[nodiscard]] ErrorCode check(std::int32_t stateEpoch = kAnyStateEpoch,
                                std::optional<std::int32_t> leaderEpoch = {}) const {
    if (!isIndexValid || stateEpoch < 0) return ErrorCode::InvalidRequest;
    if (leaderEpoch) {
      if (*leaderEpoch < 0 || !hasState) return ErrorCode::InvalidRequest;
      if (*leaderEpoch < minLeaderEpoch) return ErrorCode::FencedLeaderEpoch;
    }
    if (stateEpoch < minStateEpoch) return ErrorCode::FencedStateEpoch;
    return isPartitionKnown ? ErrorCode::None : ErrorCode::UnknownTopicOrPartition;
  }
};

ShareShard::EntryValidator ShareShard::validatorFor(const ShareKey& key) const {
  const image::TopicImage* topic = config_.image->topic(key.partition.topic);
  EntryValidator validator{.isIndexValid = key.partition.index >= 0,
                           .isPartitionKnown = topic != nullptr && key.partition.index < std::ssize(topic->partitions)};
  if (const auto found = entries_.find(key); found != entries_.end()) {
    validator.hasState = true;
    validator.minStateEpoch = found->second.state.stateEpoch;
    validator.minLeaderEpoch = found->second.state.leaderEpoch;
  }
  return validator;
}

StateResults<InitializeState> ShareShard::handle(const ShareKey& key, StateEntries<InitializeState> entries, Moment now,
                                                 ShardResult& result) const {
  StateResults<InitializeState> response;
  EntryValidator validator = validatorFor(key);
  const InitializeState::PartitionData* lastAccepted = nullptr;
  for (const auto& data : entries) {
    response.errors.push_back(validator.check(data.stateEpoch));
    if (response.errors.back() != ErrorCode::None) continue;
    validator.minStateEpoch = data.stateEpoch;
    lastAccepted = &data;
  }
  if (lastAccepted == nullptr) return response;
  ShareState state = validator.hasState ? entries_.at(key).state : ShareState{.snapshotEpoch = -1};
  state.stateEpoch = lastAccepted->stateEpoch;
  state.startOffset = lastAccepted->startOffset;
  state.deliveryCompleteCount = state.startOffset == -1 ? -1 : 0;
  state.stateBatches.clear();
  result.records.push_back(nextSnapshot(key, std::move(state), now));
  return response;
}

StateResults<ReadState> ShareShard::handle(const ShareKey& key, StateEntries<ReadState> entries, Moment now,
                                           ShardResult& result) const {
  StateResults<ReadState> response;
  EntryValidator validator = validatorFor(key);
  bool isAnyAccepted = false;
  for (const auto& data : entries) {
    response.errors.push_back(validator.check(kAnyStateEpoch, data.leaderEpoch));
    if (response.errors.back() != ErrorCode::None) continue;
    validator.minLeaderEpoch = data.leaderEpoch;
    isAnyAccepted = true;
  }
  if (!isAnyAccepted) return response;
  const ShareState& state = entries_.at(key).state;
  if (validator.minLeaderEpoch != state.leaderEpoch)
    write(key, {.leaderEpoch = validator.minLeaderEpoch, .startOffset = state.startOffset}, now, result);
  response.success = {.stateEpoch = state.stateEpoch, .startOffset = state.startOffset};
  appendBatches(state.stateBatches, response.success.stateBatches);
  return response;
}

StateResults<WriteState> ShareShard::handle(const ShareKey& key, StateEntries<WriteState> entries, Moment now,
                                            ShardResult& result) const {
  constexpr std::size_t kMaxBatches = 50'000;  // more would not fit into a snapshot
  StateResults<WriteState> response;
  const EntryValidator validator = validatorFor(key);
  ShareState update{.leaderEpoch = validator.minLeaderEpoch};
  const WriteState::PartitionData* furthest = nullptr;
  for (const auto& data : entries) {
    ErrorCode error = validator.check(data.stateEpoch, data.leaderEpoch);
    if (error == ErrorCode::None && data.stateBatches.size() > kMaxBatches) error = ErrorCode::InvalidRequest;
    response.errors.push_back(error);
    if (error != ErrorCode::None) continue;
    if (furthest == nullptr || hasLessProgress(*furthest, data)) furthest = &data;
    appendBatches(data.stateBatches, update.stateBatches);
  }
  if (furthest == nullptr) return response;
  update.startOffset = furthest->startOffset;
  update.deliveryCompleteCount = furthest->deliveryCompleteCount;
  write(key, std::move(update), now, result);
  return response;
}

StateResults<DeleteState> ShareShard::handle(const ShareKey& key, StateEntries<DeleteState> entries, Moment,
                                             ShardResult& result) const {
  const EntryValidator validator = validatorFor(key);
  const ErrorCode error = validator.check();
  if (error == ErrorCode::None && validator.hasState) result.records.push_back(tombstoneFor(key));
  return {.errors = std::vector(entries.size(), error)};
}

StateResults<SummarizeState> ShareShard::handle(const ShareKey& key, StateEntries<SummarizeState> entries, Moment,
                                                ShardResult&) const {
  const EntryValidator validator = validatorFor(key);
  StateResults<SummarizeState> response{.errors = std::vector(entries.size(), validator.check()),
                                        .success = {.startOffset = -1}};
  if (!validator.hasState) return response;
  const ShareState& state = entries_.at(key).state;
  response.success = {.stateEpoch = state.stateEpoch,
                      .leaderEpoch = state.leaderEpoch,
                      .startOffset = state.startOffset,
                      .deliveryCompleteCount = state.deliveryCompleteCount};
  return response;
}

void ShareShard::write(const ShareKey& key, ShareState update, Moment now, ShardResult& result) const {
  const auto& [state, updates] = entries_.at(key);
  KLAMM_CHECK(update.leaderEpoch >= state.leaderEpoch);  // the validator rejects older leaders
  if (hasLessProgress(update, state)) {                  // a late write must not take any back
    update.startOffset = state.startOffset;
    update.deliveryCompleteCount = state.deliveryCompleteCount;
  }
  update.snapshotEpoch = state.snapshotEpoch;
  update.stateBatches = combineBatches(update.stateBatches, update.startOffset);
  if (updates < config_.updatesPerSnapshot) {
    result.records.push_back({.key = key, .value = std::move(update), .isUpdate = true});
    return;
  }
  ShareStateRecord snapshot = nextSnapshot(key, state, now);
  applyUpdate(update, *snapshot.value);
  result.records.push_back(std::move(snapshot));
}

ShareShard::ShardResult ShareShard::prune(std::int64_t logEndOffset, Moment now) {
  ShardResult result{.atomic = false, .effects = {logEndOffset}};
  for (const auto& [key, entry] : entries_) {
    const bool exists = config_.image->topic(key.partition.topic) != nullptr;
    result.records.push_back(exists ? nextSnapshot(key, entry.state, now) : tombstoneFor(key));
  }
  replayed_ = 0;
  return result;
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

ShareShard::ShardResult ShareShard::unload(ErrorCode) {
  entries_.clear();
  replayed_ = 0;
  return {};
}

}  // namespace klamm::broker::coordinator
