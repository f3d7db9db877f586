#include "replica/follower_session.h"

#include <utility>

#include "base/check.h"
#include "replica/fetch_session.h"

namespace klamm::broker {

std::vector<FollowerSession::Key> FollowerSession::takeChanged(const Key& last) {
  if (isFull()) {
    members_.clear();
    forgotten_.clear();
  }
  const auto first = changed_.upper_bound(last);
  std::vector<Key> keys(first, changed_.end());
  keys.insert(keys.end(), changed_.begin(), first);
  changed_.clear();
  return keys;
}

bool FollowerSession::list(const Key& key) {
  if (forgotten_.contains(key)) return false;
  members_.insert(key);
  return true;
}

void FollowerSession::remove(const Key& key) {
  if (members_.erase(key) > 0) forgotten_.insert(key);
}

void FollowerSession::fill(protocol::FetchRequest& request) {
  KLAMM_CHECK(isFull() || id_ != 0);
  request.sessionId = id_;
  request.sessionEpoch = epoch_;
  if (isFull()) return;  // a full request cannot forget a partition that was removed after it was listed
  auto& topics = request.forgottenTopicsData;
  for (const Key& key : std::exchange(forgotten_, {})) {
    KLAMM_CHECK(!members_.contains(key));
    if (topics.empty() || topics.back().topicId != key.topicId) topics.emplace_back().topicId = key.topicId;
    topics.back().partitions.push_back(key.partition);
  }
}

bool FollowerSession::onResponse(const protocol::FetchResponse& response) {
  const bool succeeded = response.errorCode == ErrorCode::None;
  if (succeeded || response.errorCode == ErrorCode::FetchSessionIdNotFound) id_ = response.sessionId;
  epoch_ = succeeded && id_ != 0 ? nextSessionEpoch(epoch_) : 0;
  return succeeded;
}

}  // namespace klamm::broker
