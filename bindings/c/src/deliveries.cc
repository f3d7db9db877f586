#include "deliveries.h"

#include <utility>

#include "base/check.h"
#include "sized.h"

using namespace klamm;

void klamm_deliveries::add(klamm_delivery_t row, std::string_view topic, const Error& error) {
  // Consecutive records usually share a topic, so reuse the previous row's string.
  if (!rows.empty() && rows.back().topic == topic)
    row.topic = rows.back().topic;
  else
    row.topic = topics.emplace(topic).first->c_str();
  if (error) row.error = &errors.emplace_back(c::describe(error));
  rows.push_back(row);
}

namespace klamm::c {

bool DeliveryQueue::reserveSlot() noexcept {
  if (reserved_.fetch_add(1, std::memory_order_relaxed) < limit_) return true;
  releaseSlot();
  return false;
}

void DeliveryQueue::releaseSlot() noexcept {
  const MutexLock lock(mutex_);
  release(1);
}

void DeliveryQueue::release(std::size_t count) noexcept {
  const std::size_t before = reserved_.fetch_sub(count, std::memory_order_relaxed);
  KLAMM_CHECK(count <= before);  // each slot is released once
  if (isFinished()) arrived_.notifyAll();
}

void DeliveryQueue::push(const RecordMetadata& sent, const Error& error, void* user) noexcept {
  const MutexLock lock(mutex_);
  const bool first = isEmpty();  // one wakeup is enough, because the woken thread takes everything
  try {
    filling_->add(deliveryOf(sent, error, user), sent.topic, error);
  } catch (...) {
    ++lost_;
  }
  if (first) updateReady();
  if (first && waiting_ > 0) arrived_.notifyOne();
}

std::unique_ptr<klamm_deliveries> DeliveryQueue::take(TimePoint deadline) {
  auto next = std::make_unique<klamm_deliveries>();
  const MutexLock lock(mutex_);
  ++waiting_;
  arrived_.waitUntil(mutex_, deadline, [this]() KLAMM_REQUIRES(mutex_) { return isFinished() || !isEmpty(); });
  --waiting_;
  if (const std::size_t lost = std::exchange(lost_, 0); lost > 0) {
    release(lost);
    if (!isEmpty()) arrived_.notifyOne();
    updateReady();
    throw std::bad_alloc();
  }
  if (isFinished()) {
    KLAMM_CHECK(isEmpty());  // a report keeps its slot until it is taken
    return nullptr;
  }
  release(filling_->rows.size());
  filling_.swap(next);
  updateReady();
  return next;
}

int DeliveryQueue::readyDescriptor() {
  const MutexLock lock(mutex_);
  if (!ready_) ready_.emplace();
  updateReady();
  return ready_->descriptor();
}

void DeliveryQueue::updateReady() noexcept {
  if (ready_) ready_->setReadyAt(isEmpty() ? ReadySignal::kNever : ReadySignal::kNow);
}

void DeliveryQueue::close() noexcept {
  const MutexLock lock(mutex_);
  closed_ = true;
  arrived_.notifyAll();
}

bool DeliveryQueue::isClosed() noexcept {
  const MutexLock lock(mutex_);
  return closed_;
}

}  // namespace klamm::c

size_t klamm_deliveries_count(const klamm_deliveries_t* deliveries) {
  return c::isA(deliveries) ? deliveries->rows.size() : 0;
}

int32_t klamm_deliveries_read(klamm_deliveries_t* deliveries, klamm_delivery_t* rows, size_t capacity, size_t* count,
                              klamm_error_t** error) {
  return c::guarded(deliveries, error, [&] -> Status {
    const auto hasNext = [&] { return deliveries->read < deliveries->rows.size(); };
    const auto next = [&] {
      const std::size_t index = deliveries->read++;
      return deliveries->rows[index];
    };
    return c::fillRows(rows, capacity, count, hasNext, next);
  });
}

void klamm_deliveries_free(klamm_deliveries_t* deliveries) {
  if (c::isA(deliveries)) delete deliveries;
}
