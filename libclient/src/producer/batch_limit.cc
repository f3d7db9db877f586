#include "producer/batch_limit.h"

#include <algorithm>

namespace klamm::producer {
namespace {

constexpr std::size_t kStep = 4;
/// Five requests of four times the size must still take less than request.timeout.ms.
constexpr double kPromptShare = 1.0 / 32;
/// A slower acknowledgement counts as a timeout.
constexpr double kSlowShare = 1.0 / 4;

}  // namespace

std::size_t BatchLimit::allowed() const noexcept { return std::min(ceiling(), std::max(kBase, kStep * prompt_)); }

void BatchLimit::onAccepted(std::size_t size, double share, TimePoint now) noexcept {
  accepted_ = std::max(accepted_, size);
  if (share <= kPromptShare) prompt_ = std::max(prompt_, size);
  if (share > kSlowShare) onTimeout();
  if (now < forgetAt_) return;
  ceiling_.store(SIZE_MAX, std::memory_order_relaxed);
  forgetAt_ = TimePoint::max();
}

void BatchLimit::onRejected(std::size_t size, TimePoint now) noexcept {
  if (isProven(size)) accepted_ = 0;  // the limit was lowered
  prompt_ = std::min(prompt_, accepted_);
  const std::size_t safe = std::max(accepted_, size > kBase ? kBase : size / 2);
  ceiling_.store(std::min(ceiling(), safe), std::memory_order_relaxed);
  forgetAt_ = now + kMemory;
}

}  // namespace klamm::producer
