#include "protocol/api_table.h"

#include <algorithm>

namespace klamm::protocol {

std::span<const ApiInfo> allApis() noexcept { return detail::kApiRows; }
std::span<const MessageInfo* const> allMessages() noexcept { return detail::kMessageRows; }

const ApiInfo* findApi(std::int16_t key) noexcept {
  const auto rows = allApis();
  if (key < 0) return nullptr;
  // A row's index is its key minus the number of retired keys before it. This runs for every request, and a short
  // backward scan touches less memory than a search.
  std::size_t at = std::min(static_cast<std::size_t>(key), rows.size() - 1);
  while (at > 0 && rows[at].key > static_cast<ApiKey>(key)) --at;
  return rows[at].key == static_cast<ApiKey>(key) ? &rows[at] : nullptr;
}

const ApiInfo& apiInfo(ApiKey key) noexcept {
  static constexpr ApiInfo kRetired{.name = "(retired)"};
  static constexpr ApiInfo kPrivate{
      .key = kPrivateApiKey, .name = "(private)", .versions = {0, 0}, .stableVersions = {0, 0}};
  const ApiInfo* row = findApi(static_cast<std::int16_t>(key));
  if (row != nullptr) return *row;
  return key == kPrivateApiKey ? kPrivate : kRetired;
}

}  // namespace klamm::protocol
