#pragma once
// Parses and formats comma-separated lists.

#include <klamm/record.h>

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/text.h"
#include "common/arguments.h"

namespace klamm::tools {

/// Returns the ids in an option, or an empty list if it is absent. `noun` is "broker" or "partition". Throws
/// UsageError.
[[nodiscard]] inline std::vector<std::int32_t> idsOf(const Arguments& arguments, const std::string& option,
                                                     const std::string& noun) {
  const std::string text = arguments.textOr(option, "");
  std::vector<std::int32_t> ids;
  for (const std::string& entry : splitList(text)) {
    const auto id = parseDecimal<std::int32_t>(entry);
    if (!id)
      throw UsageError("--" + option + " expects a comma separated list of numeric " + noun +
                       " ids, but received: " + text);
    ids.push_back(*id);
  }
  return ids;
}

/// Joins numbers, strings or partitions.
template <class Items>
[[nodiscard]] std::string joinList(const Items& items, std::string_view separator = ",") {
  using Item = typename Items::value_type;
  std::string text;
  for (const Item& item : items) {
    if (!text.empty()) text += separator;
    if constexpr (std::is_integral_v<Item>)
      text += std::to_string(item);
    else if constexpr (std::is_same_v<Item, TopicPartition>)
      text += item.toString();
    else
      text += item;
  }
  return text;
}

template <class Items>
[[nodiscard]] const char* pluralSuffix(const Items& items) {
  return items.size() == 1 ? "" : "s";
}

template <class Item>
[[nodiscard]] std::set<Item> duplicatesIn(const std::vector<Item>& items) {
  std::set<Item> seen;
  std::set<Item> duplicates;
  for (const Item& item : items)
    if (!seen.insert(item).second) duplicates.insert(item);
  return duplicates;
}

template <class Map>
[[nodiscard]] std::vector<typename Map::key_type> keyList(const Map& map) {
  std::vector<typename Map::key_type> keys;
  for (const auto& entry : map) keys.push_back(entry.first);
  return keys;
}

}  // namespace klamm::tools
