#include "replica/producer_ids.h"

#include <utility>

#include "base/check.h"

namespace klamm::broker {

void ProducerIds::take(const RequestBlock& requestBlock, IdCallback done) {
  if (next_ < end_) {
    const std::int64_t id = next_++;
    done(id);
    return;
  }
  if (waiting_.size() >= kMaxBacklog) {
    done(fail(ErrorCode::CoordinatorLoadInProgress, "too many requests are waiting for producer ids"));
    return;
  }
  waiting_.push_back(std::move(done));
  requestOnce(requestBlock);
}

std::optional<std::int64_t> ProducerIds::tryTake(const RequestBlock& requestBlock) {
  if (next_ < end_) return next_++;
  requestOnce(requestBlock);
  return std::nullopt;
}

void ProducerIds::onBlockArrived(std::int64_t first, std::int32_t count, const RequestBlock& requestBlock) {
  if (first < 0 || count <= 0 || first > INT64_MAX - count) {
    onBlockRejected({ErrorCode::UnknownServerError, "the controller returned invalid producer ids"});
    return;
  }
  isRequested_ = false;
  next_ = first;
  end_ = first + count;
  while (!waiting_.empty() && next_ < end_) {
    IdCallback done = std::move(waiting_.front());
    waiting_.pop_front();
    const std::int64_t id = next_++;
    done(id);
  }
  if (!waiting_.empty()) requestOnce(requestBlock);
}

void ProducerIds::requestOnce(const RequestBlock& requestBlock) {
  KLAMM_CHECK(next_ == end_);
  if (isRequested_) return;
  isRequested_ = true;
  requestBlock();
  KLAMM_CHECK(waiting_.empty() || isRequested_);  // also if the response came at once
}

void ProducerIds::onBlockRejected(const Error& error) {
  isRequested_ = false;
  for (IdCallback& done : std::exchange(waiting_, {})) done(fail(error));
}

}  // namespace klamm::broker
