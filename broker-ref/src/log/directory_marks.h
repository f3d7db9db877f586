#pragma once
// The marks that a broker leaves in a log directory for its next start.

#include <fmt/format.h>

#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

namespace klamm::broker::log {

/// "NAME.<32 hex digits>-delete": nobody but a broker gives such names.
[[nodiscard]] inline bool isDeleted(std::string_view folder) noexcept {
  constexpr std::string_view kSuffix = "-delete";
  constexpr std::size_t kDigits = 32;
  if (folder.size() <= 1 + kDigits + kSuffix.size() || !folder.ends_with(kSuffix)) return false;
  folder.remove_suffix(kSuffix.size());
  const std::string_view unique = folder.substr(folder.size() - kDigits);
  return folder[folder.size() - kDigits - 1] == '.' &&
         unique.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
}

/// Returns the content of .kafka_cleanshutdown.
[[nodiscard]] inline std::string cleanMark(std::int64_t brokerEpoch) {
  return fmt::format(R"({{"version":0,"brokerEpoch":{}}})", brokerEpoch);
}

/// Returns -1 if the mark names no broker epoch.
[[nodiscard]] inline std::int64_t epochOfCleanMark(std::string_view mark) noexcept {
  constexpr std::string_view kField = "\"brokerEpoch\":";
  std::int64_t epoch = -1;
  if (const std::size_t at = mark.find(kField); at != std::string_view::npos)
    std::from_chars(mark.data() + at + kField.size(), mark.data() + mark.size(), epoch);
  return epoch;
}

}  // namespace klamm::broker::log
