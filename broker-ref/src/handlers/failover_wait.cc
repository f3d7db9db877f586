#include "handlers/failover_wait.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace klamm::broker {

void FailoverWait::onConnectionLost(std::int32_t broker) {
  const image::BrokerImage* lost = image_->broker(broker);
  if (lost == nullptr || lost->fenced) return;
  const Failure failure{lost->epoch, loop_.now()};
  const Failure previous = std::exchange(lastFailures_[broker], failure);
  if (previous.epoch == failure.epoch && failure.at - previous.at < kQuiet) return;
  suspicions_[broker].first = failure;
  update();
}

void FailoverWait::update() {
  std::vector<Done> released;
  TimePoint next = TimePoint::max();
  for (auto at = suspicions_.begin(); at != suspicions_.end();) {
    auto& [first, waiters] = at->second;
    const image::BrokerImage* broker = image_->broker(at->first);
    if (broker != nullptr && !broker->fenced && broker->epoch == first.epoch && loop_.now() < first.at + kLongest) {
      next = std::min<TimePoint>(next, first.at + kLongest);
      ++at;
      continue;
    }
    std::move(waiters.begin(), waiters.end(), std::back_inserter(released));
    at = suspicions_.erase(at);
  }
  if (next != TimePoint::max()) timer_.setAt(next);
  for (Done& done : released) done();
}

}  // namespace klamm::broker
