#include "replica/purgatory.h"

#include "base/check.h"

namespace klamm::broker {

void Purgatory::add(Id id, std::unique_ptr<DelayedOperation> operation, std::vector<Key> keys, TimePoint deadline,
                    std::int64_t rank) {
  for (const Key key : keys) watchers_[key].insert({rank, id});
  byDeadline_.insert({deadline, id});
  WaitingOperation waiting{
      .operation = std::move(operation), .keys = std::move(keys), .deadline = deadline, .rank = rank};
  const bool isNew = waiting_.emplace(id, std::move(waiting)).second;
  KLAMM_CHECK(isNew);  // otherwise the operation would never respond
}

void Purgatory::watch(Id id, Key key) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end()) return;
  const bool isNew = watchers_[key].insert({found->second.rank, id}).second;
  if (isNew) found->second.keys.push_back(key);
}

std::vector<Purgatory::Id> Purgatory::watching(Key key) const {
  const auto found = watchers_.find(key);
  if (found == watchers_.end()) return {};
  std::vector<Id> ids;
  ids.reserve(found->second.size());
  for (const auto& [rank, id] : found->second) ids.push_back(id);
  return ids;
}

void Purgatory::tryOne(Id id, std::uint64_t bytes) {
  for (;;) {
    auto found = waiting_.find(id);
    if (found == waiting_.end()) return;
    if (!found->second.operation) {
      found->second.wokenAgain = true;
      found->second.bytesDuringTry += bytes;
      return;
    }
    auto operation = std::move(found->second.operation);
    found->second.wokenAgain = false;
    operation->onBytesArrived(bytes);
    const bool done = operation->tryComplete();
    found = waiting_.find(id);
    if (found == waiting_.end()) return;
    found->second.operation = std::move(operation);
    if (done) {
      notifyRemoved(take(id));
      return;
    }
    if (!found->second.wokenAgain) return;
    bytes = std::exchange(found->second.bytesDuringTry, 0);
  }
}

bool Purgatory::tryFirst(Key key) {
  const auto found = watchers_.find(key);
  if (found == watchers_.end()) return false;
  const Id id = found->second.begin()->id;
  tryOne(id, 0);
  return !waiting_.contains(id) && watchers_.contains(key);
}

std::unique_ptr<DelayedOperation> Purgatory::take(Id id) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end() || !found->second.operation) return nullptr;  // already finished, or responding right now
  for (const Key key : found->second.keys) {
    const auto watched = watchers_.find(key);
    if (watched == watchers_.end()) continue;
    watched->second.erase({found->second.rank, id});
    if (watched->second.empty()) watchers_.erase(watched);
  }
  byDeadline_.erase({found->second.deadline, id});
  auto operation = std::move(found->second.operation);
  waiting_.erase(found);
  return operation;
}

void Purgatory::notifyRemoved(std::unique_ptr<DelayedOperation> operation) {
  DelayedOperation& removed = *operation;
  removed.onRemoved(std::move(operation));
}

bool Purgatory::expireOne(Id id) {
  auto operation = take(id);
  if (!operation) return false;
  operation->expire();
  notifyRemoved(std::move(operation));
  return true;
}

bool Purgatory::expireNext(TimePoint now) {
  for (const auto& [deadline, id] : byDeadline_) {
    if (deadline > now) return false;
    if (waiting_.at(id).operation) return expireOne(id);  // otherwise it is already responding
  }
  return false;
}

void Purgatory::expireAll() {
  std::vector<Id> ids;
  for (const auto& [deadline, id] : byDeadline_) ids.push_back(id);
  for (const Id id : ids) (void)expireOne(id);
}

std::optional<TimePoint> Purgatory::nextDeadline() const {
  if (byDeadline_.empty()) return std::nullopt;
  return byDeadline_.begin()->deadline;
}

}  // namespace klamm::broker
