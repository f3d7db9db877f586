#include "producer/accumulator/batch_limit.h"

#include <algorithm>

namespace klamm::producer {
namespace {

constexpr std::size_t kBatchGrowth = 4;

}  // namespace

std::size_t BatchLimit::allowed() const noexcept {
  return std::min(ceiling(), kBatchGrowth * std::max(kBase, accepted_));
}

void BatchLimit::onAccepted(std::size_t size, TimePoint now) noexcept {
  accepted_ = std::max(accepted_, size);
  if (now < forgetAt_) return;
  ceiling_.store(SIZE_MAX, std::memory_order_relaxed);
  forgetAt_ = TimePoint::max();
}

void BatchLimit::onRejected(std::size_t size, TimePoint now) noexcept {
  if (isProven(size)) accepted_ = 0;  // the limit was lowered
  const std::size_t safe = std::max(accepted_, size > kBase ? kBase : size / 2);
  ceiling_.store(std::min(ceiling(), safe), std::memory_order_relaxed);
  forgetAt_ = now + kForgetAfter;
}

}  // namespace klamm::producer
