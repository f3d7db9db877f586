#include "producer/sender/request_limit.h"

#include <algorithm>

namespace klamm::producer {
namespace {

constexpr std::size_t kRequestGrowth = 4;
/// Five requests of four times the size must still take less than request.timeout.ms.
constexpr double kPromptShare = 1.0 / 32;
/// After a slower response, the next request of that size might time out.
constexpr double kSlowShare = 1.0 / 4;

}  // namespace

std::size_t RequestLimit::allowed() const noexcept { return std::min(ceiling_, kRequestGrowth * prompt_); }

void RequestLimit::onResponse(std::size_t size, double share, TimePoint now) noexcept {
  if (share <= kPromptShare) prompt_ = std::max(prompt_, size);
  if (share > kSlowShare) prompt_ = 0;
  if (now >= forgetAt_) ceiling_ = SIZE_MAX;
}

void RequestLimit::onLost(std::size_t size, TimePoint now) noexcept {
  if (size <= 2 * prompt_) return;  // requests of about this size get through
  ceiling_ = std::min(ceiling_, std::max(prompt_, size / kRequestGrowth));
  forgetAt_ = now + kForgetAfter;
}

}  // namespace klamm::producer
