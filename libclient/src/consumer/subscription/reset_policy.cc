#include "consumer/subscription/reset_policy.h"

#include <string>

#include "base/text.h"
#include "base/time_text.h"
#include "protocol/special_timestamps.h"

namespace klamm::consumer {

Result<ResetPolicy> ResetPolicy::parse(std::string_view text) {
  const std::string word = lowerCase(text);
  if (word == "earliest") return ResetPolicy{Kind::Earliest, {}};
  if (word == "latest") return ResetPolicy{Kind::Latest, {}};
  if (word == "none") return ResetPolicy{Kind::None, {}};
  constexpr std::string_view prefix = "by_duration:";
  if (word.rfind(prefix, 0) == 0) {
    KLAMM_TRY_ASSIGN(const Millis ago, parseIsoDuration(text.substr(prefix.size())));
    if (ago < Millis(0))
      return klamm::fail(ErrorCode::InvalidClientConfig, "auto.offset.reset: the duration must not be negative");
    return ResetPolicy{Kind::ByDuration, ago};
  }
  return klamm::fail(ErrorCode::InvalidClientConfig,
                     "auto.offset.reset = '" + std::string(text) +
                         "': valid values are earliest, latest, none and by_duration:DURATION");
}

std::int64_t ResetPolicy::timestamp(std::int64_t wallMillis) const noexcept {
  if (kind == Kind::Earliest) return protocol::kEarliestTimestamp;
  if (kind == Kind::ByDuration) return wallMillis - ago.count();
  return protocol::kLatestTimestamp;
}

}  // namespace klamm::consumer
