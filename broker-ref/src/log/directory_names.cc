#include "log/directory_names.h"

#include <cstdint>
#include <string>
#include <string_view>

#include "base/format.h"
#include "base/text.h"
#include "json/json_text.h"
#include "log/checkpoint.h"

namespace klamm::broker::log {

std::optional<TopicPartition> partitionOfDirectory(std::string_view name) {
  const std::size_t dash = name.rfind('-');
  if (dash == std::string_view::npos || dash == 0) return std::nullopt;
  const auto partition = parseNumber(name.substr(dash + 1));
  if (!partition || *partition < 0 || *partition > INT32_MAX) return std::nullopt;
  if (formatted("{}", *partition) != name.substr(dash + 1)) return std::nullopt;
  return TopicPartition{std::string(name.substr(0, dash)), static_cast<std::int32_t>(*partition)};
}

bool isDeleted(std::string_view directory) noexcept {
  constexpr std::string_view kSuffix = "-delete";
  constexpr std::size_t kDigits = 32;
  if (directory.size() <= 1 + kDigits + kSuffix.size() || !directory.ends_with(kSuffix)) return false;
  directory.remove_suffix(kSuffix.size());
  const std::string_view unique = directory.substr(directory.size() - kDigits);
  return directory[directory.size() - kDigits - 1] == '.' &&
         unique.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
}

std::string cleanMark(std::int64_t brokerEpoch) {
  return JsonText::object({{"version", 0}, {"brokerEpoch", brokerEpoch}}).text();
}

std::int64_t cleanMarkEpoch(std::string_view mark) {
  const auto json = JsonTree::parse(mark);
  const JsonTree* epoch = json ? json->find("brokerEpoch") : nullptr;
  return epoch != nullptr ? parseDecimal<std::int64_t>(epoch->text).value_or(-1) : -1;
}

}  // namespace klamm::broker::log
